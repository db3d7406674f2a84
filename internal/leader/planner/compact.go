package planner

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// worthAllRoom is the share of deleted rows from which a rewrite may take all that is left of the space budget.
const worthAllRoom = 0.5

func (t *table) fragments() job.Fragments {
	return job.Fragments{Small: int32(t.report.SmallFragments), ManyDeleted: int32(t.report.WornFragments)} //nolint:gosec // a manifest's are bounded
}

// worseThan reports whether the fragments beyond these are worth a compaction.
func (t *table) worseThan(f job.Fragments) bool {
	now := t.fragments()
	return !t.report.Tiered && now.Small-f.Small >= health.SmallFragments || now.ManyDeleted > f.ManyDeleted
}

// compact returns the compaction that the table needs. While there is none, or it waits, small fragments are merged.
func (p *planner) compact(builds, optimizes []Task) []Task {
	if !p.Rule.HasRetention() { // see Forgone
		return nil
	}
	needed := p.neededCompaction(builds)
	if len(needed) > 0 && (needed[0].State.Stopped() || needed[0].Due(p.Now) || needed[0].Why.Code != reason.SpaceBudget) {
		return needed
	}
	if merge, pays := p.mergeFragments(builds, optimizes); pays && p.isFree(merge) && (len(needed) == 0 || merge.At < needed[0].At) {
		return []Task{merge}
	}
	return needed
}

func (p *planner) neededCompaction(builds []Task) []Task {
	small, manyDeleted := p.report.SmallFragments, p.report.WornFragments
	if !p.worseThan(job.Fragments{}) {
		return nil
	}
	c := Task{
		Mutation: mutation.Compact, At: times.MillisOf(p.paced(p.last(mutation.Compact), p.interval())),
		Text: "compact " + safetext.Counted(small, "small fragment"), Reason: fmt.Sprintf("the table has %d small fragments, and the limit is %d", small, health.SmallFragments),
	}
	c.Options.Routine.MergeFloor = p.floor
	gain := 1.0
	if small < health.SmallFragments || p.report.Tiered {
		gain = p.gainOfWorn()
		c.Text = "compact " + safetext.Counted(manyDeleted, "fragment") + " with many deleted rows"
		c.Reason = fmt.Sprintf("over %.0f %% of the rows are deleted in %s", 100*health.DeletedShare, safetext.Counted(manyDeleted, "fragment"))
	}
	p.stopFutile(&c)
	if c.State.Stopped() {
		return []Task{c}
	}
	p.waitForQuiet(&c)
	p.waitAfterLosses(&c)
	c.spared = p.sparedIndexes(builds)
	next := health.NextCompaction(p.Manifest, health.Policy{Floor: p.floor, Spared: c.spared})
	p.awaitRoom(&c, next, gain)
	// A busy table always has small fragments, so a large one that waited for those would never get its turn.
	all := health.NextCompaction(p.Manifest, health.Policy{Floor: p.floor, Spared: c.spared, AllWorn: true})
	whole := Task{At: times.MillisOf(p.Now)}
	p.awaitRoom(&whole, all, p.gainOfWorn())
	c.Options.Routine.AllWorn = all == next || whole.Due(p.Now)
	return []Task{c}
}

// gainOfWorn returns the share of the room that a rewrite for deleted rows may take.
func (p *planner) gainOfWorn() float64 {
	return min(1, health.DeletedShareOfWorn(p.Manifest)/worthAllRoom)
}

// sparedIndexes returns those that a compaction must not rewrite, if it has work outside of them. It waits for one that is
// about to be rebuilt as a safe type.
func (p *planner) sparedIndexes(builds []Task) (names []string) {
	for _, x := range p.report.Indexes {
		if p.Manifest.Features().CompactsAround(p.reader, p.typeOf(x)) && (!p.needsOtherType(x) || !p.rebuilds(builds, x.Name)) {
			names = append(names, x.Name)
		}
	}
	if len(names) == 0 || health.NextCompaction(p.Manifest, health.Policy{Floor: p.floor, Spared: names}).Bytes == 0 {
		return nil
	}
	return names
}

// appWrote is when somebody else last wrote the table. Unless its history is read to the end, any commit counts.
func (p *planner) appWrote() time.Time {
	if last := p.History.LastWrite(); last != 0 && p.History.Version == p.Manifest.Version {
		return times.Earlier(last.Time(), p.Written)
	}
	return p.Written
}

// keepsPartitionsApart reports whether the small fragments of the table are as its owner wants them.
func (p *planner) keepsPartitionsApart() bool {
	last := p.status.Compaction
	return p.Manifest.MayBePartitioned() && last.Idle().Code == reason.NotWorthwhile && !p.worseThan(last.Settled)
}

func (p *planner) isPartitioning(problem health.Problem) bool {
	return problem.Code == reason.Fragmented && p.keepsPartitionsApart()
}

// stopFutile stops a compaction that would achieve nothing. It stays in the plan, so that reports can say why.
func (p *planner) stopFutile(c *Task) {
	next := remedy.Do("write the table again with larger fragments, or give the rule --never compact")
	switch last := p.status.Compaction; {
	case p.report.Rows == indextype.RowsUnknown:
		c.Text = "compact " + safetext.Counted(p.report.Fragments, "fragment")
		c.refuse(reason.NotCompactable.With("a very old Lance wrote the fragments without row counts").Then(next))
	case p.worseThan(last.Settled):
	case p.keepsPartitionsApart():
		c.Suspend(reason.NotWorthwhile.With("the last compaction found nothing to merge within a partition"))
	case last.Settled.Small >= health.SmallFragments || last.Settled.ManyDeleted > 0:
		idle := last.Idle()
		if idle.Code == reason.NotCompactable && idle.Next != "" { // a table that Lance misreads must not be written again
			next = idle.Step
		}
		c.refuse(reason.NotCompactable.With(cmp.Or(idle.Detail, "the last compaction could rewrite none of them")).Then(next))
	default:
		why := fmt.Sprintf("the last compaction could not merge %d small fragments, so the next one waits until there are %d",
			last.Settled.Small, last.Settled.Small+health.SmallFragments)
		c.Suspend(reason.NotWorthwhile.With(why))
	}
}
