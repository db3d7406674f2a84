package inspect

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// replaceRemoves is the first Lance in which the commit of a replaced index looks like that of an optimized one.
var replaceRemoves = readers.Lance(6, 0)

// OldOptimize returns a recent version that optimize() has made with a Lance before some release, or nil. It reads the newest
// versions, and those around the last write of each index: that call compacts, and then indexes.
func OldOptimize(ctx context.Context, in tablefs.Folder, before readers.LanceVersion, now time.Time) (*lance.Outline, error) {
	all, err := ListManifests(ctx, in, historyDepth)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	newest, err := LatestOutline(ctx, in, false)
	if err != nil {
		return nil, err
	}
	recent := all[max(len(all)-historySamples, 0)].Version
	list := slices.DeleteFunc(all, func(m Manifest) bool {
		return m.Version < recent && !slices.ContainsFunc(newest.Segments, func(s lance.Segment) bool { return m.Version == s.BuiltFrom || m.Version == s.BuiltFrom+1 })
	})
	old := map[int64]*lance.Outline{}
	applications := map[readers.LanceVersion]bool{} // an earlier release of ours has compacted with one of these, too
	err = EachOutline(ctx, in, list, false, func(o *lance.Outline) {
		if o.Writer.Before(before) && now.Sub(o.At) < job.WriterMemory && !o.Guarded() {
			old[o.Version] = o
			applications[o.Writer] = applications[o.Writer] || !o.MayBeOurs()
		}
	})
	if err != nil {
		return nil, err
	}
	list = slices.DeleteFunc(list, func(m Manifest) bool { return old[m.Version] == nil || !applications[old[m.Version].Writer] })
	isCall := make([]bool, len(list))
	err = InTurns(ctx, in, len(list), func(ctx context.Context, i int) (err error) {
		isCall[i], err = isOptimize(ctx, in, list[i], old[list[i].Version])
		return err
	})
	for i, m := range slices.Backward(list) {
		if err == nil && isCall[i] {
			return old[m.Version], nil
		}
	}
	return nil, err
}

// isOptimize reads the transaction too: the barrier of a cleanup names the application's Lance, and looks like a compaction.
func isOptimize(ctx context.Context, in tablefs.Folder, m Manifest, o *lance.Outline) (bool, error) {
	switch o.Operation {
	case lance.OpCreateIndex:
		return len(o.Removed) > 0 && o.Writer.Before(replaceRemoves), nil
	case 0, lance.OpRewrite:
		w, err := readWrite(ctx, in, m)
		return w.Operation == lance.OpRewrite && !w.Ours, err
	}
	return false, nil
}
