package lance

import (
	"cmp"
	"context"
	"sort"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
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
	// OrphanAge is when a cleanup removes a file that no version has.
	OrphanAge = 7 * 24 * time.Hour
)

// Expiring says what a cleanup at some time would remove, if it keeps versions for so long.
func (r *Reader) Expiring(ctx context.Context, locator string, options map[string]string, at time.Time, keep time.Duration, spared job.Spared) (Expiry, error) {
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) (Expiry, error) {
		a, err := count(ctx, in, locator, Holds{At: at, Keep: keep, FreshHandles: true, JobsFrom: max(spared.From, 1), lent: spared.Versions})
		if err != nil {
			return Expiry{}, err
		}
		return Expiry{Versions: a.space.ExpiredVersions, Bytes: a.space.Removable(), Spared: a.old - a.space.ExpiredVersions}, nil
	})
}

// superseded counts the versions that had a successor at some time.
func (s *inventory) superseded(ctx context.Context, at time.Time) (n int, err error) {
	n = sort.Search(len(s.manifests), func(i int) bool {
		o, failed := readOutline(ctx, s.folder, s.manifests[i].entry, false)
		err = cmp.Or(err, failed)
		return o != nil && o.at.After(at)
	})
	return max(n-1, 0), err
}

// unitsOf returns what a sample of each list of versions refers to.
func (s *inventory) unitsOf(ctx context.Context, lists ...[]manifest) (map[string]bool, error) {
	var some []manifest
	for _, list := range lists {
		some = append(some, sample(list, expirySamples)...)
	}
	units := map[string]bool{}
	var unknown error
	err := eachOutline(ctx, s.folder, some, true, func(o *outline) {
		unknown = cmp.Or(unknown, o.novelty())
		units[unit(o.transaction)] = true
		for _, s := range o.segments {
			units[indicesDir+s.uuid] = true
		}
		for _, r := range o.refs {
			units[unit(r.path)] = true
		}
	})
	return units, cmp.Or(err, unknown)
}
