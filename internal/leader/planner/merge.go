package planner

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// The tasks of this file only make queries faster. They are in a plan while they can be done, and are never reported as
// refused or late.

const (
	// mergePauses is how many intervals pass between two merges of fragments. A busy table reaches a compaction before.
	mergePauses = 6
	// fragmentsShare of the room for merges is the most that one of fragments takes, since segments gain more from it.
	fragmentsShare = 1.0 / 3
	// idleAfter so long without a write, a table is likely to keep what a merge of a whole index gains. Any write ends that.
	idleAfter = 24 * time.Hour
)

// rebasesSince is the first Lance whose open handles can delete rows after somebody else's compaction.
var rebasesSince = readers.Lance(0, 39)

// mergeFragments returns the best compaction of fragments that are too few to need one.
func (p *planner) mergeFragments(builds, optimizes []Task) (c Task, pays bool) {
	last := p.last(mutation.Compact)
	c = Task{Mutation: mutation.Compact, At: times.MillisOf(p.paced(last, mergePauses*p.interval()))}
	if p.report.Deferred || last.After(p.Written) || p.reader.Before(rebasesSince) {
		return c, false
	}
	c.spared = p.sparedIndexes(builds)
	p.waitAfterLosses(&c)
	policy := health.Policy{Floor: p.floor, Spared: c.spared}
	bulk := p.bulkMerge(policy)
	small := health.NextMerge(p.Manifest, policy)
	saves := bulk.Fragments - 1
	switch {
	case bulk.Appended && c.Due(p.Now) && p.optimizedSince(last) && slices.ContainsFunc(optimizes, p.beginsNow):
		c.Text = "merge new fragments before they are indexed"
		c.Options.Routine = job.Routine{MergeOnly: true, MergeRoom: health.LargestBulk}
	case small.Saves > 0 && float64(small.Bytes) <= fragmentsShare*p.roomToMerge():
		c.Text = "merge small fragments"
		c.Options.Routine = job.Routine{MergeOnly: true, MergeFloor: p.floor}
		saves = small.Saves
	case bulk.Segments > 0 && float64(bulk.Bytes) <= p.roomForBulk(bulk):
		c.Text = "merge fragments"
		c.Options.Routine = job.Routine{MergeOnly: true, MergeFloor: p.floor, MergeRoom: int64(p.roomForBulk(bulk))}
	default:
		return c, false
	}
	c.Reason = fmt.Sprintf("queries would read %s fewer", safetext.Counted(saves, "fragment"))
	return c, true
}

// optimizedSince reports whether an optimize has followed a compaction, so that no row is merged outside of the budget twice.
// Before the first of each, only a run merges: the table may still be set up, and create_index would fail on its open handle.
func (p *planner) optimizedSince(compacted time.Time) bool {
	return p.last(mutation.Optimize).After(compacted) || compacted.IsZero() && !p.CatchUp.IsZero()
}

// bulkMerge returns none for a table without indexes, whose queries read all fragments anyway.
func (p *planner) bulkMerge(policy health.Policy) health.BulkMerge {
	if len(p.report.Indexes) == 0 || !p.freesWhatItReplaces() {
		return health.BulkMerge{}
	}
	return health.NextBulkMerge(p.Manifest, policy)
}

// roomForBulk returns the bytes of rows that a merge may rewrite. It leaves enough to merge each index once.
func (p *planner) roomForBulk(bulk health.BulkMerge) float64 {
	room := p.roomToMerge() - bulk.Segments
	for _, x := range p.Manifest.Indexes {
		room -= float64(max(x.Bytes, 0))
	}
	return room
}

// freesWhatItReplaces reports whether a cleanup is likely to delete the old files. Open handles hold them until the next write.
func (p *planner) freesWhatItReplaces() bool {
	return p.Rule.Allows(mutation.Cleanup) && (p.freshHandles() || p.Now.Sub(p.appWrote()) < idleAfter)
}

// mergeSegments returns the optimize of an index without new rows, if it has segments that are worth one.
func (p *planner) mergeSegments(x health.IndexHealth) (c Task, pays bool) {
	c = Task{Mutation: mutation.Optimize, Index: x.Name, At: times.MillisOf(p.Now), Reason: "each segment of an index slows its queries down"}
	if p.lasting() { // the files that it replaces would cost more than it gains
		return c, false
	}
	c.Options.Routine = job.Routine{MergeFloor: p.floor, MergeOnly: true}
	count := p.segmentsToMerge(x)
	idle := p.appWrote().Add(idleAfter)
	if (count == 0 || !idle.After(p.Now)) && p.index(x.Name).OptimizedAt.Time().Before(idle) && p.paysAsOne(x) {
		count = x.Segments
		c.notBefore(idle, reason.TableBusy.With("merging pays off only after a day without writes"))
		c.Options.Routine.MergeRoom = int64(p.roomToMerge())
	}
	c.Text = fmt.Sprintf("merge %d segments of %s", count, x.Name)
	return c, count > 0
}

func (p *planner) paysAsOne(x health.IndexHealth) bool {
	return x.Segments > 1 && p.floor > 0 && health.PaysAsOne(p.Manifest, x, p.index(x.Name).Quality.Partitions(), p.roomToMerge())
}

// segmentsToMerge returns how many segments of an index without new rows are worth a job. A worker may be unable to merge
// them, so it is asked once after each write, and once more when the space budget has recovered from that.
func (p *planner) segmentsToMerge(x health.IndexHealth) int {
	asked := p.Written
	if recovered := p.expiry(times.MillisOf(p.Written)); recovered.Before(p.Now) {
		asked = recovered
	}
	if x.Segments <= 1 || !p.index(x.Name).OptimizedAt.Time().Before(asked) {
		return 0
	}
	return health.SegmentsToMerge(p.Manifest, x.Name, p.floor)
}

// isFree reports whether nothing stands in the way of a task.
func (p *planner) isFree(c Task) bool {
	p.judge(&c)
	return c.State == Scheduled
}

// beginsNow reports whether a task is due, and nothing stands in its way.
func (p *planner) beginsNow(c Task) bool {
	p.judge(&c)
	return c.Due(p.Now)
}
