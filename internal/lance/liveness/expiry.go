package liveness

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Expiry is what a cleanup would remove.
type Expiry struct {
	Versions int64 `json:"versions"`
	Bytes    int64 `json:"bytes" doc:"an estimate for a long history"`
	Spared
}

// Expiring says what a cleanup at some time would remove, if it keeps versions for so long.
func Expiring(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, at time.Time, keep time.Duration, spared job.Spared) (Expiry, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) (Expiry, error) {
		terms := Terms{At: at, Retention: keep, JobsFrom: max(spared.From, 1), HandlesFrom: spared.HandlesFrom, Lent: spared.Versions, sample: previewSample}
		p, space, err := preview(ctx, in, terms)
		if err != nil {
			return Expiry{}, err
		}
		return Expiry{Versions: space.ExpiredVersions, Bytes: space.Removable(), Spared: p.Spared()}, nil
	})
}
