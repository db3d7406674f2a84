package liveness

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Dates returns when each version of a table was committed, at the latest. It reads nothing but their manifests.
func Dates(ctx context.Context, in tablefs.Folder, now time.Time) (map[int64]time.Time, error) {
	files, err := listFiles(ctx, in, nil, lance.VersionsDir+"/")
	if err != nil {
		return nil, err
	}
	list, _ := manifestsAmong(files)
	p := &Plan{terms: Terms{At: now, Opened: math.MaxInt64, besideCleanup: true}}
	p.index(files)
	p.inTable = versionsOf(list)
	err = p.read(ctx, in, list, nil)
	dates := map[int64]time.Time{}
	for _, v := range p.versions {
		if v.wasRead {
			dates[v.Number] = v.Committed
		}
	}
	return dates, err
}

// date works out when each version was committed, at the latest.
//
// A manifest has the time of its writer's clock, which may be wrong. The time of its file is no substitute, since a copy changes
// that. But no version is older than its predecessor, and none is younger than its file.
func (h *history) date(now time.Time) {
	earliest := time.Unix(0, 0) // at which the next version can have been committed
	for _, v := range h.versions {
		v.Committed = v.stamp
		v.believed = false
		switch {
		case !v.wasRead:
			v.Committed = earliest
		case v.stamp.Before(earliest):
			v.Committed = times.Later(earliest, times.Earlier(v.File.Arrived, now))
		case v.stamp.After(now): // its successors must not wait for that time
			earliest = times.Later(earliest, times.Earlier(v.stamp, v.File.Arrived))
		default:
			earliest = v.stamp
			v.believed = true
		}
	}
}

// firstRetained returns the version that had no successor at some time, or the oldest one. Readers may have opened it then.
//
// A misdated version stays with its predecessor, which is what shows a later cleanup that the clock is behind.
func (h *history) firstRetained(at time.Time) int64 {
	for _, v := range slices.Backward(h.versions) {
		if !v.Committed.After(at) && (v.believed || v == h.last()) {
			return v.Number
		}
	}
	return h.versions[0].Number
}
