package liveness

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// date is when a version was committed, at the latest. The engine's lancelib/clocks.py decides that, and explains it.
type date struct {
	index    int // among the manifests
	at       time.Time
	believed bool // it is the time in the manifest, and no other time contradicts it
}

// readDates dates a sample of the versions, and corrects the times of the commits that were read.
func (a *account) readDates(ctx context.Context) error {
	stamps := map[int64]time.Time{}
	for _, c := range a.commits {
		stamps[c.Version] = c.At
	}
	unread := slices.DeleteFunc(slices.Clone(a.sample(a.manifests)), func(m inspect.Manifest) bool {
		_, read := stamps[m.Version]
		return read || len(a.manifests) == 1
	})
	err := inspect.EachOutline(ctx, a.Folder, unread, false, func(o *lance.Outline) { stamps[o.Version] = o.At })
	var earliest time.Time // at which the next version can have been committed
	for i, m := range a.manifests {
		stamp, read := stamps[m.Version]
		if !read {
			continue
		}
		d := date{index: i, at: stamp}
		switch {
		case stamp.Before(earliest):
			d.at = times.Later(earliest, times.Earlier(m.Arrived, a.keep.At))
		case stamp.After(a.keep.At):
			earliest = times.Later(earliest, times.Earlier(stamp, m.Arrived))
		default:
			earliest = stamp
			d.believed = true
		}
		stamps[m.Version] = d.at
		a.dates = append(a.dates, d)
	}
	for _, c := range a.commits {
		c.At = stamps[c.Version]
	}
	return err
}

// superseded counts the versions that had a successor at some time.
func (a *account) superseded(ctx context.Context, at time.Time) (_ int, err error) {
	for i, d := range slices.Backward(a.dates) {
		if d.at.After(at) || !d.believed && d.index < len(a.manifests)-1 {
			continue
		}
		var skipped []inspect.Manifest // by the sample
		if i+1 < len(a.dates) {
			skipped = a.manifests[d.index+1 : a.dates[i+1].index]
		}
		more := sort.Search(len(skipped), func(i int) bool {
			o, failed := inspect.ReadOutline(ctx, a.Folder, skipped[i].Entry, false)
			err = cmp.Or(err, failed)
			return o != nil && (o.At.After(at) || o.At.Before(d.at))
		})
		return d.index + more, err
	}
	return 0, nil
}
