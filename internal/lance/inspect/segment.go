package inspect

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// SegmentBytes lists the files of an index segment and adds up their sizes, which old writers drop from the manifest.
func (r *Reader) SegmentBytes(ctx context.Context, locator string, options map[string]string, uuid string) (int64, error) {
	return tablefs.InTime(ctx, tablefs.StoreTime, locator, func(ctx context.Context) (int64, error) {
		src, err := r.FS.Open(ctx, locator, options)
		if err != nil {
			return 0, err
		}
		return tablefs.StoredBytes(ctx, src.In("_indices").In(uuid))
	})
}
