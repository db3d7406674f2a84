package inspect

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Reader reads datasets on local disks, and in the stores of Amazon, Google and Azure. The zero value is ready for use, also by several at once.
type Reader struct {
	// Whole also keeps the fragments and what the indexes cover, which only upkeep needs.
	Whole bool
	// FS opens the folders of the tables.
	FS tablefs.FS

	blobs blobSizes
}

// Open reads the latest version of the dataset at a normalized locator: a local one, or one that [storage.Parse] takes.
// The options are Lance's storage options. Any other locator is refused with code NotLocal.
//
// The error is an [*lance.Error], or the context's own when ctx ended.
func (r *Reader) Open(ctx context.Context, locator string, options map[string]string) (*lance.Dataset, error) {
	return r.open(ctx, locator, options, tablefs.StoreTime)
}

func (r *Reader) open(ctx context.Context, locator string, options map[string]string, limit time.Duration) (*lance.Dataset, error) {
	d, err := tablefs.InTime(ctx, limit, locator, func(ctx context.Context) (*lance.Dataset, error) {
		src, err := r.FS.Open(ctx, locator, options)
		if err != nil {
			return nil, err
		}
		return OpenSource(ctx, src, r.Whole)
	})
	if err != nil || d.BlobFolders == nil {
		return d, err
	}
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (*lance.Dataset, error) { return r.WithBlobs(ctx, in, d) })
}

// Committed returns the time in a version's manifest, or the zero time if that is missing or cannot be decoded. A copy of the
// table keeps that time, and a cleanup goes by it.
func (r *Reader) Committed(ctx context.Context, locator string, options map[string]string, version int64, scheme lance.NamingScheme) (time.Time, error) {
	return tablefs.InDataset(ctx, &r.FS, locator, options, func(ctx context.Context, in tablefs.Folder) (time.Time, error) {
		file, err := tablefs.WithSize(ctx, in, manifestOf(scheme, version).Entry)
		if err != nil {
			return time.Time{}, err
		}
		o, err := ReadOutline(ctx, in, file, false)
		switch {
		case o != nil:
			return o.Millis().Time(), nil
		case slices.Contains([]lance.Code{lance.ManifestDamaged, lance.Unsupported, lance.TooNew}, lance.CodeOf(err)):
			return time.Time{}, nil
		}
		return time.Time{}, err
	})
}

// Written returns when a version of a dataset was written, or the zero time if there is no such version. That is one small
// request, so it is a cheap way to see a change: the next version has a known name. A cleanup can remove it before anybody
// asks, so open the dataset now and then anyway.
func (r *Reader) Written(ctx context.Context, locator string, options map[string]string, version int64, scheme lance.NamingScheme) (time.Time, error) {
	return tablefs.InTime(ctx, tablefs.StoreTime, locator, func(ctx context.Context) (time.Time, error) {
		src, err := r.FS.Open(ctx, locator, options)
		if err != nil {
			return time.Time{}, err
		}
		at, err := src.Written(ctx, scheme.Manifest(version))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return time.Time{}, nil
		case err != nil && !lance.EndedBy(ctx, err) && lance.CodeOf(err) == "":
			err = &lance.Error{Code: lance.Unreadable, Reason: "cannot look for a version", Err: lance.WithoutPath(err)}
		}
		return at, err
	})
}
