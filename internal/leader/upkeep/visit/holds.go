package visit

import (
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// A hold is in the journal, or in a file of the table, or both. Only workers obey the files for certain. The loop reads them so
// that it orders no job in vain, and names the hold.

// holdFilesMatter saves the listing in an object store, unless somebody asks, or a task would have to wait.
func (v *Visit) holdFilesMatter(due []planner.Task) bool {
	blocked := slices.ContainsFunc(due, func(c planner.Task) bool { return hold.Blocks(c.Mutation) })
	return blocked || v.local() || v.loop == nil || v.env.OnDemand || len(v.HoldFiles) > 0
}

// readHoldFiles reports whether they are others than before. If they cannot be read, a job's worker finds out.
func (v *Visit) readHoldFiles() (changed bool) {
	before := v.HoldFiles
	v.HoldFiles, _ = paid(v, func(ctx context.Context) (hold.List, error) {
		return v.env.Tables.HoldFiles(ctx, v.Target, v.env.Now())
	})
	return !v.HoldFiles.Equal(before)
}

// planUnderHolds makes a plan, and another if the table's hold files have changed.
func (v *Visit) planUnderHolds(plan func() planner.Plan) planner.Plan {
	first := plan()
	if v.holdFilesMatter(planner.Candidates(first.Tasks, v.ReadAt)) && v.readHoldFiles() {
		return plan()
	}
	return first
}
