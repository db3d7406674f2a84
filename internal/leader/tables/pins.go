package tables

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Pins returns those of a table; see [pins.List].
func (r *Reader) Pins(ctx context.Context, table job.Target, now time.Time) ([]pins.Pin, error) {
	return inFolder(ctx, r, table, func(ctx context.Context, in tablefs.Folder) ([]pins.Pin, error) { return pins.List(ctx, in, now) })
}

// PinExpiry says when the pins of a table lapse; see [pins.ReadExpiry].
func (r *Reader) PinExpiry(ctx context.Context, table job.Target, now time.Time) (pins.Expiry, error) {
	return inFolder(ctx, r, table, func(ctx context.Context, in tablefs.Folder) (pins.Expiry, error) {
		return pins.ReadExpiry(ctx, in, now)
	})
}

func inFolder[T any](ctx context.Context, r *Reader, table job.Target, work func(context.Context, tablefs.Folder) (T, error)) (T, error) {
	return read(ctx, r, table, func(options storage.Options) (T, error) {
		return tablefs.InDataset(ctx, &r.whole.FS, table.Locator, options, work)
	})
}
