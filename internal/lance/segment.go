package lance

import "context"

// SegmentBytes lists the files of an index segment and adds up their sizes, which old writers drop from the manifest.
func (r *Reader) SegmentBytes(ctx context.Context, locator string, options map[string]string, uuid string) (int64, error) {
	return inTime(ctx, storeTime, locator, func(ctx context.Context) (int64, error) {
		src, err := r.source(ctx, locator, options)
		if err != nil {
			return 0, err
		}
		return storedBytes(ctx, src.in("_indices").in(uuid))
	})
}
