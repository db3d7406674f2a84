package planner

import (
	"cmp"
	"fmt"
	"slices"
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

const ruinedByOptimize = "Lance's optimize ruins the recall of PQ with the metric dot"

// optimize has new rows indexed. While nothing fails, the indexes keep one pace, so that one job serves them all. After a
// failure each goes its own way; also beside one that an optimize would ruin. builds are those of the same plan.
func (p *planner) optimize(builds []Task) (list []Task) {
	apart := len(p.Loss.Indexes)+len(p.managed) > 0 || p.damage().Code != "" || slices.ContainsFunc(p.report.Indexes, p.unoptimizable)
	together := !apart && !slices.ContainsFunc(p.status.Backoffs, func(b job.Backoff) bool {
		return b.Mutation == mutation.Optimize && (b.Index != "" || b.Cause == job.CauseFailed || b.Cause == job.CausePermanent)
	})
	for _, x := range p.report.Indexes {
		c, needed := p.optimizeOf(x)
		if !needed {
			continue
		}
		st := p.index(x.Name)
		if p.unoptimizable(x) {
			if !p.rebuilds(builds, x.Name) && p.stale(x) {
				c.refuse(reason.RebuildNeeded.With(ruinedByOptimize).Then(Retarget(p.Table, p.Rule, st.Column, x.Name)))
				if p.excess(x) != "" {
					c.State = Escalated
				}
				list = append(list, c)
			}
			continue
		}
		if p.needsOtherType(x) && p.rebuilds(builds, x.Name) {
			continue
		}
		last := st.OptimizedAt.Time()
		if together {
			c.scope, last = joinable, p.last(mutation.Optimize)
		}
		c.notBefore(p.paced(last, p.interval()), reason.Interval.With("the last optimize was less than "+times.FormatDuration(p.interval())+" ago"))
		c.notBefore(p.roomToOptimize(x), p.wantOfSpace())
		if st.Futile > 0 {
			why := reason.TooFewRows.With("it covered nothing after the last optimize").Then(remedy.Do("see whether its column has values"))
			c.notBefore(st.OptimizedAt.Time().Add(min(p.Settings.UpkeepInterval<<min(st.Futile-1, 10), job.LongestBackoff)), why)
			c.WaitFor(why)
			if st.Futile >= attention {
				c.State = Failing
			}
		}
		if !c.Options.Routine.MergeOnly || p.isFree(c) {
			list = append(list, c)
		}
	}
	slices.SortStableFunc(list, func(a, b Task) int { return cmp.Compare(p.index(a.Index).StaleSince, p.index(b.Index).StaleSince) })
	return list
}

// unoptimizable asks the status, too, since the manifests of older writers have no type and no metric.
func (p *planner) unoptimizable(x health.IndexHealth) bool {
	return indextype.OptimizeRuins(x.Type, string(x.Metric)) || p.index(x.Name).Unoptimizable()
}

// optimizeOf says what an index needs, and when: at once if many rows are unindexed, else before they lag too long.
func (p *planner) optimizeOf(x health.IndexHealth) (c Task, needed bool) {
	c = Task{Mutation: mutation.Optimize, Index: x.Name, Text: "index new rows in " + x.Name}
	c.Options.Routine = p.mergingOfIndexes()
	st, lag := p.index(x.Name), p.Rule.MaxLag()
	var at time.Time
	switch {
	case x.Coverage == nil && p.Manifest.Version != st.OptimizedVersion:
		at, c.Reason = p.last(mutation.Optimize).Add(lag/2), "the table was written, and does not say what "+x.Name+" covers"
	case p.stale(x):
		if c.Rows = max(x.Coverage.UncoveredRows, 0); c.Rows > 0 {
			c.Text = fmt.Sprintf("index %s in %s", safetext.Counted(c.Rows, "new row"), x.Name)
		}
		if c.Reason = p.excess(x); c.Reason == "" {
			at = cmp.Or(st.StaleSince.Time(), x.At).Add(lag / 2)
			c.Reason = fmt.Sprintf("%s has %s, and the rule allows a lag of %s", x.Name, safetext.Counted(c.Rows, "unindexed row"), times.FormatDuration(lag))
		}
	case x.Coverage != nil && x.Coverage.Fragments > 0 && x.Segments > health.Segments:
		c.Text, c.Reason = fmt.Sprintf("merge the %d segments of %s", x.Segments, x.Name), p.excess(x)
	default:
		if merge, pays := p.mergeSegments(x); pays && merge.Due(p.Now) || !p.mayHaveStaleWords(x) {
			return merge, pays
		}
		return p.dropStaleWords(x), true
	}
	if at.After(p.Now) && p.catchesUp(st) {
		at, c.Reason = p.Now, "a run indexes all new rows"
	}
	c.At = times.MillisOf(times.Later(at, p.Now))
	return c, true
}

// catchesUp reports whether an index gets its new rows now, however few. A rule that says how long they may wait, or how
// many, is followed.
func (p *planner) catchesUp(st job.IndexStatus) bool {
	return p.Rule.Lag == 0 && p.Rule.RowLimit(p.report.Rows) == 0 && st.OptimizedAt.Time().Before(p.CatchUp)
}

// excess says which limit an index is over, or nothing.
func (p *planner) excess(x health.IndexHealth) string {
	switch c, rows, limit := x.Coverage, p.report.Rows, p.Rule.RowLimit(p.report.Rows); {
	case limit > 0 && c.UncoveredRows >= limit:
		return fmt.Sprintf("%s has %s, and the rule's limit is %s", x.Name, safetext.Counted(c.UncoveredRows, "unindexed row"), p.Rule.RowsText())
	case limit == 0 && rows > 0 && float64(c.UncoveredRows) >= health.UncoveredShare*float64(rows):
		return fmt.Sprintf("%d %% of the rows are not in %s", 100*c.UncoveredRows/rows, x.Name)
	case limit == 0 && c.UncoveredFragments >= health.UncoveredFragments:
		return fmt.Sprintf("%d fragments are not in %s", c.UncoveredFragments, x.Name)
	case x.Segments > health.Segments:
		return fmt.Sprintf("%s has more than %d segments", x.Name, health.Segments)
	}
	return ""
}
