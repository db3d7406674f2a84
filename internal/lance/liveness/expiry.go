package liveness

import (
	"cmp"
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Expiry is what a cleanup would remove.
type Expiry struct {
	Versions int64 `json:"versions"`
	Bytes    int64 `json:"bytes" doc:"an estimate if there are more than 500 versions"`
	Spared   int64 `json:"spared_versions,omitzero" doc:"old enough, but needed by a tag, a branch, a clone, a job or an open handle"`
}

const (
	// expirySamples is how many of the versions that go are read, and how many of those that stay.
	expirySamples = 500
	// wholeHistory bounds the bytes of the manifests on a local disk that are all read, however many they are.
	wholeHistory = 128 << 20
	// OrphanAge is when a cleanup removes a file that no version has.
	OrphanAge = 7 * 24 * time.Hour
)

// Expiring says what a cleanup at some time would remove, if it keeps versions for so long.
func Expiring(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, at time.Time, keep time.Duration, spared job.Spared) (Expiry, error) {
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) (Expiry, error) {
		a, err := count(ctx, in, locator, Keep{At: at, Keep: keep, FreshHandles: true, JobsFrom: max(spared.From, 1), lent: spared.Versions})
		if err != nil {
			return Expiry{}, err
		}
		return Expiry{Versions: a.space.ExpiredVersions, Bytes: a.space.Removable(), Spared: a.old - a.space.ExpiredVersions}, nil
	})
}

// sample returns the versions of a list that are read. Only those tell for certain which files go.
func (s *inventory) sample(list []inspect.Manifest) []inspect.Manifest {
	var bytes int64
	for _, m := range list {
		bytes += m.Size
	}
	if _, onDisk := s.Folder.(tablefs.Dir); onDisk && bytes <= wholeHistory {
		return list
	}
	return inspect.Sample(list, expirySamples)
}

// unitsOf returns what a sample of each list of versions refers to.
func (s *inventory) unitsOf(ctx context.Context, lists ...[]inspect.Manifest) (map[string]bool, error) {
	var some []inspect.Manifest
	for _, list := range lists {
		some = append(some, s.sample(list)...)
	}
	units := map[string]bool{}
	var unknown error
	err := inspect.EachOutline(ctx, s.Folder, some, true, func(o *lance.Outline) {
		unknown = cmp.Or(unknown, o.Novelty())
		units[lance.Unit(o.Transaction)] = true
		for _, s := range o.Segments {
			units[lance.IndicesDir+s.UUID] = true
		}
		for _, r := range o.Refs {
			units[lance.Unit(r.Path)] = true
		}
	})
	return units, cmp.Or(err, unknown)
}
