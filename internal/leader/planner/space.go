package planner

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// What maintenance replaces stays on disk until retention has passed. Within that time it may write as many bytes as the
// table would take without it, so that the table takes at most twice that space. lasting.go has the rules without a cleanup.
// What a tag, a branch or a clone keeps is never freed, so it comes off the budget for as long as it is kept.
const (
	// leastBudget is that of a smaller table: saving less is not worth slow searches.
	leastBudget = 100e6
	// leastCompaction is granted whatever optimize has written, so that tiny fragments do not wait over a few kilobytes.
	leastCompaction = 1e6
	// indexShare of the budget is reserved for indexing new rows.
	indexShare = 0.1
	// mergeShare of the budget may be spent before merges stop that only make queries faster. The floor is a part of what
	// is left of that, so it sinks as they go on, and a busy table ends at plain tiers.
	mergeShare, floorParts = 0.7, 12
	// compactionMargin covers what the prediction of a compaction leaves out: its manifests, and the metadata of its files.
	compactionMargin = 1.02
	// manifestEntry is the least that a fragment adds to each manifest.
	manifestEntry = 60
	// slowScan is from how many unindexed bytes on searches matter more than space.
	slowScan = 64e6
	// cleanupGrace is how long after retention replaced files count, if no cleanup succeeds.
	cleanupGrace = 48 * time.Hour

	waitsForSpace = "until old versions expire, this work could make the table over twice as large as it would be without maintenance"
)

// account is the space budget of a table, in bytes.
type account struct {
	budget   float64    // the estimated size of the table without maintenance, or leastBudget; less what holders keep
	spent    job.Charge // against it
	data     int64      // of the newest version
	indexes  int64      // likewise
	optimize float64    // what an optimize of all indexes is expected to write
	merge    int64      // of the segments that it may have to merge besides
}

// account is false where nothing was spent, or the size of the table's data is not known.
func (t *table) account() (a account, binds bool) {
	for _, c := range t.status.Charges {
		a.spent = a.spent.Plus(c)
	}
	for _, f := range t.Manifest.Fragments {
		switch {
		case f.Bytes != lance.BytesUnknown:
			a.data += f.Bytes
		case t.UnsizedRowBytes > 0:
			a.data += int64(t.UnsizedRowBytes * float64(f.Rows))
		default:
			return a, false
		}
	}
	live, byName := a.data, map[string][]int64{}
	for _, x := range t.Manifest.Indexes {
		if x.Bytes != lance.BytesUnknown {
			live, byName[x.Name] = live+x.Bytes, append(byName[x.Name], x.Bytes)
		}
	}
	for _, sizes := range byName {
		for i := 1; len(sizes) >= health.Segments && i < len(sizes); i++ {
			a.merge += sizes[i]
		}
	}
	a.indexes = live - a.data
	a.optimize = float64(t.status.OptimizeBytes) * t.growth()
	appends := float64(min(t.Manifest.Version, a.spent.Fragments+int64(t.report.Fragments)))
	a.budget = max(float64(live-a.spent.Written+a.spent.Replaced)+manifestEntry*appends*appends/2, leastBudget) - float64(t.Kept.Charged())
	return a, a.data > 0 && a.spent.Written > 0
}

// roomToMerge returns the bytes that are left for merges which the table can do without. New rows come first.
func (t *table) roomToMerge() float64 {
	a, _ := t.account()
	if t.lasting() {
		return mergeShare * t.lastingRoomToRewrite(a)
	}
	return max(mergeShare*cmp.Or(a.budget, leastBudget)-float64(a.spent.Written)-2*a.optimize, 0)
}

// mergeFloor returns the size below which pieces are merged eagerly, or 0. One job may merge in each of its indexes.
func (t *table) mergeFloor() int64 {
	return int64(min(t.roomToMerge()/float64(max(floorParts, 2*len(t.report.Indexes))), float64(health.HighestFloor)))
}

// growth is by what factor the unindexed rows enlarge an index. It is bounded, as one that covers few rows is small.
func (t *table) growth() float64 {
	most := 1.0
	for _, x := range t.report.Indexes {
		if covered := t.covered(x); covered > 0 {
			most = max(most, float64(t.report.Rows)/float64(covered))
		}
	}
	return min(most, 2)
}

// granted is what compaction may still write, whatever optimize has written.
func (a account) granted() float64 { return leastCompaction - float64(a.spent.Written-a.spent.Indexed) }

// reserved is what optimize may still write, whatever other jobs have written.
func (a account) reserved() float64 { return indexShare*a.budget - float64(a.spent.Indexed) }

// lapsed reports whether the files that a charge stands for are gone, or have counted long enough. Its last commit came
// neither after the end of its jobs nor after the table's last write.
func (t *table) lapsed(c job.Charge) bool {
	committed := times.Later(c.First.Time(), times.Earlier(c.Last.Time(), t.Written))
	return committed.Before(t.status.CleanedBefore.Time()) || c.Last < t.History.Created || !t.lasting() && t.expiry(c.Last).Before(t.Now)
}

// observeReleases has the cleanup repeated once a holder has let files go, since no write may follow that calls for one.
func (t *table) observeReleases() {
	s := t.status
	if !t.KeptRead || t.Level < job.AccountLevel {
		return
	}
	if t.Kept.Stranded < s.Stranded {
		s.CleanedBefore = min(s.CleanedBefore, times.MillisOf(t.Written))
	}
	s.Stranded = t.Kept.Stranded
}

// expiry is when a charge ends if no cleanup succeeds.
func (t *table) expiry(charged times.Millis) time.Time {
	return charged.Time().Add(time.Duration(t.Rule.Keeps()) + cleanupGrace)
}

// wantOfSpace is why work waits for the budget.
func (p *planner) wantOfSpace() reason.Reason {
	if p.lasting() {
		return p.forWantOfCleanup(lacksSpace)
	}
	return reason.SpaceBudget.With(waitsForSpace)
}

// awaitRoom holds a compaction back until the budget allows it.
func (p *planner) awaitRoom(c *Task, next health.Compaction, gain float64) {
	if !p.lasting() {
		c.notBefore(p.roomToCompact(next, gain), p.wantOfSpace())
	} else if !p.affords(next, gain) {
		c.Suspend(p.wantOfSpace())
	}
}

// roomToCompact returns when the budget allows a compaction at the latest; the zero time is now. One that rewrites nearly
// all of a table never fits beside other work, so none waits longer than a charge lasts. One that gains
// little gets only that share of the room.
func (p *planner) roomToCompact(next health.Compaction, gain float64) time.Time {
	a, binds := p.account()
	if !binds {
		return time.Time{}
	}
	room := a.budget - float64(a.spent.Written+p.status.Compaction.Wasted)
	if len(p.report.Indexes) > 0 { // new rows come first
		room -= max(a.reserved(), indexShare*a.budget+2*a.optimize)
	}
	room = max(gain*room, a.granted())
	if compactionMargin*float64(next.Bytes) <= room {
		return time.Time{}
	}
	return p.expiry(cmp.Or(p.status.Compaction.NeededSince, times.MillisOf(p.Now)))
}

// roomToOptimize is roomToCompact for an index.
func (p *planner) roomToOptimize(x health.IndexHealth) time.Time {
	a, binds := p.account()
	if p.lasting() {
		return p.latestOptimize(x, a.data)
	}
	if !binds || a.optimize == 0 || p.coversNothing(x) || p.urgent(x.Coverage, a.data) {
		return time.Time{}
	}
	// The same share is left over, as a job may write more than the last one. It covers what compaction is granted.
	room := max((1-indexShare)*a.budget-float64(a.spent.Written), a.reserved())
	jobs := (room - float64(a.merge)) / a.optimize
	switch first, last := a.spent.First.Time(), a.spent.Last.Time(); {
	case jobs < 1:
		return p.expiry(p.status.Charges[0].Last)
	case a.optimize <= p.unindexedShare(x.Coverage)*float64(a.data): // it writes less than the application has
	case room < float64(a.spent.Indexed): // slow down, so that the rest lasts as long again
		return last.Add(time.Duration(float64(last.Sub(first)) / jobs))
	}
	return time.Time{}
}

// urgent reports whether so many rows are unindexed that they do not wait for space.
func (p *planner) urgent(c *health.Coverage, data int64) bool {
	if c == nil || p.report.Rows <= 0 {
		return false
	}
	share := p.unindexedShare(c)
	limit := p.Rule.RowLimit(p.report.Rows)
	return limit > 0 && c.UncoveredRows >= limit || share >= health.UncoveredShare && share*float64(data) >= slowScan
}

func (p *planner) unindexedShare(c *health.Coverage) float64 {
	if c == nil || p.report.Rows <= 0 {
		return 0
	}
	return float64(c.UncoveredRows) / float64(p.report.Rows)
}
