package planner

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// Without a cleanup, what maintenance replaces stays for good. The space budget then has no period: over the table's life,
// the replaced files may take as much as its newest version. New rows are no charge, and are indexed whatever is left. Over a
// year of daily appends, the limit on segments rewrites each row of an index two or three times, and tiers do so six times.
const (
	// tiersParts: an index merges in tiers while it is no larger than such a part of what is left of the budget.
	tiersParts = 3
	// smallIndex is the share of the table's data up to which an index always does. That adds little, and halves its segments.
	smallIndex = 0.05
	// rewriteShare of the budget is there for compactions, whatever the merges of indexes have taken.
	rewriteShare = 0.5

	outgrowsBudget = "old versions hold more replaced files than the table's own size, and nothing deletes them; new rows are still indexed, so that grows"
	lacksSpace     = "no cleanup deletes what this work replaces, so the table could get over twice as large as it would be without maintenance"
)

// lasting reports whether the files that maintenance replaces stay for good.
func (t *table) lasting() bool { return !t.Rule.Allows(mutation.Cleanup) }

// leftBehind returns the bytes of the replaced files that are still there. The application may have cleaned up by itself.
func (t *table) leftBehind() (bytes int64) {
	var listed int64
	for _, c := range t.status.Charges {
		if c.Last.Time().Before(t.Audited) && !t.Loss.Partial {
			listed += c.Replaced
		} else {
			bytes += c.Replaced
		}
	}
	return bytes + min(listed, t.Loss.Unused)
}

// lastingRoom returns what is left of the budget, which may be less than nothing.
func (t *table) lastingRoom(a account) float64 {
	return a.lastingBudget() - float64(t.leftBehind())
}

func (a account) lastingBudget() float64 { return max(float64(a.data+a.indexes), leastBudget) }

// overdrawn reports whether the table has outgrown its budget for good.
func (t *table) overdrawn() bool {
	a, known := t.account()
	return t.lasting() && known && t.lastingRoom(a) < 0
}

// mergingOfIndexes returns how much an optimize may merge.
func (p *planner) mergingOfIndexes() job.Routine {
	if !p.lasting() {
		return job.Routine{MergeFloor: p.floor, MergeRoom: int64(p.roomToMerge())}
	}
	a, _ := p.account()
	return job.Routine{MergeRoom: int64(max(p.lastingRoom(a)/tiersParts, smallIndex*float64(a.data)))}
}

// rewritten returns the part of what is left behind that compactions and rebuilds account for.
func (t *table) rewritten(a account) float64 {
	return float64(min(a.spent.Written-a.spent.Indexed, t.leftBehind()))
}

// lastingRoomToRewrite returns the bytes that compactions may write: what merging each index twice would leave, or else their own
// share. An index as large as its column leaves nothing, and its owner has asked for compactions all the same.
func (t *table) lastingRoomToRewrite(a account) float64 {
	return max(t.lastingRoom(a)-2*float64(a.indexes), rewriteShare*a.lastingBudget()-t.rewritten(a), 0)
}

// affords reports whether a compaction fits a budget without a period. The first one may rewrite the whole table.
func (p *planner) affords(next health.Compaction, gain float64) bool {
	a, known := p.account()
	if !known || p.rewritten(a) <= indexShare*a.lastingBudget() {
		return true
	}
	return compactionMargin*float64(next.Bytes) <= gain*p.lastingRoomToRewrite(a)
}

// latestOptimize is for how long the new rows of an overdrawn table gather: as long as its lag allows. Each optimize adds a
// segment, or rewrites the index.
func (p *planner) latestOptimize(x health.IndexHealth, data int64) time.Time {
	st := p.index(x.Name)
	if !p.overdrawn() || !p.CatchUp.IsZero() || p.coversNothing(x) || p.urgent(x.Coverage, data) {
		return time.Time{}
	}
	return cmp.Or(st.StaleSince.Time(), x.At).Add(p.Rule.MaxLag() / 2)
}

// forWantOfCleanup adds the next step to a want of space. It proposes no retention that is shorter than the table's.
func (p *planner) forWantOfCleanup(detail string) reason.Reason {
	why := reason.SpaceBudget.With(detail)
	if ban := p.Rule.Ban(mutation.Cleanup); ban != "" {
		return why.Then(remedy.Do("provide the space: the rule " + ban + ", and only a duration in --keep-versions lets a cleanup free it"))
	}
	return why.Then(remedy.Do("to let old versions go, give the table's rule --keep-versions " + p.Rule.AdvisedRetention(p.Manifest.Retention).AsFlag()))
}

func (p *planner) spaceWarnings() reason.Notices {
	if !p.overdrawn() {
		return nil
	}
	return reason.Notices{p.forWantOfCleanup(outgrowsBudget).As(reason.Warning)}
}
