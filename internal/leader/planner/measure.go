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
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

const (
	// checkShare of the rows may change before recall is measured again.
	checkShare = 0.1
	// checkAnyway is after how long a table that was written is measured in any case: rows that somebody else's optimize
	// has replaced are not counted.
	checkAnyway = 30 * 24 * time.Hour
	// checkAgain is the pause after a measurement that says nothing of the index, as that may happen each time.
	checkAgain = 24 * time.Hour
	// confirmAfter is the pause before slow queries are timed again, so that the worker may have another load.
	confirmAfter = time.Hour
	// readsAhead is how much of its budget of reads a table may use in advance.
	readsAhead = time.Hour
	// sampledChecks is how many tables a day have indexes measured that nobody asks about and nothing has changed.
	sampledChecks = 20
)

// measures reports whether there are workers that keep goals and do checks.
func (t *table) measures() bool { return !t.NoChecks }

// measure orders the checks of indexes, of the one that has waited longest first. builds are those of the same plan.
func (p *planner) measure(builds []Task) (list []Task) {
	if !p.measures() || !p.Rule.Allows(mutation.Check) || p.report.Rows < health.FewRows {
		return nil
	}
	for _, x := range p.report.Indexes {
		st := p.status.Index(x.Name)
		if st == nil || p.rebuilds(builds, x.Name) || p.coversNothing(x) || p.nameable(x.Name) != nil {
			continue
		}
		if p.needsKeyCheck(x) { // it comes once, and any upsert until then may lose a row
			list = append(list, Task{Mutation: mutation.Check, Index: x.Name, Text: "check index " + x.Name, Reason: "upserts could drop rows through it"})
			continue
		}
		c := p.safetyCheck(x)
		if hasVectors(p.Manifest, st.Column) {
			c = p.checkOf(*st)
		} else if weighs := p.upsertCheck(x.Name); weighs.Reason != "" {
			c = weighs
		}
		if c.Reason != "" {
			c.notBefore(p.paced(p.last(mutation.Check), p.interval()), reason.Interval.With("the last check was less than "+times.FormatDuration(p.interval())+" ago"))
			c.notBefore(p.status.ReadsPaidAt.Time().Add(-readsAhead), reason.ReadBudget.With("checks have used the table's budget of reads until then"))
			if indexed := p.Rule.Allows(mutation.Optimize) && !p.unoptimizable(x); indexed &&
				float64(p.report.Rows-p.covered(x)) >= health.UncoveredShare*float64(p.report.Rows) {
				c.notBefore(st.StaleSince.Time().Add(p.Rule.MaxLag()), reason.OtherWorkFirst.With("new rows are indexed first"))
			}
			list = append(list, c)
		}
	}
	measured := func(c Task) times.Millis { return cmp.Or(p.index(c.Index).Quality.Newest(), &job.Sample{}).At }
	slices.SortStableFunc(list, func(a, b Task) int { return cmp.Compare(measured(a), measured(b)) })
	return list
}

// checkOf says why and when an index is to be measured. Without a reason, it is not.
func (p *planner) checkOf(st job.IndexStatus) Task {
	c := Task{Mutation: mutation.Check, Index: st.Name, Text: "measure the recall of " + st.Name, Options: job.Options{Routine: job.Routine{Target: p.quality(st.Name).Target}}}
	last := st.Quality.Newest()
	if last == nil || last.Version == 0 {
		if p.isWorthMeasuring(st) {
			c.Reason = "it has not been measured"
		}
		return c
	}
	filters := p.quality(st.Name).Filters
	limits := p.quality(st.Name).Limits
	switch changed := p.changedSince(st, last.Rows, last.AddedRows); {
	case last.Rows == 0 && !last.Built:
		c.Reason, c.At = "the last check has measured nothing", times.MillisOf(last.At.Time().Add(checkAgain))
	case len(filters) > 0 && !last.MeasuredUnder(filters):
		c.Reason = "it has not been measured under " + indextype.FilterWords(filters)
	case len(limits) > 0 && !slices.Equal(last.Limits, limits):
		c.Reason = "it has not been measured at " + indextype.LimitWords(limits)
	case st.Quality.IsUnsplit() && p.History.Split > last.Version:
		c.Reason = "the application's optimize() may have split its partitions, which loses rows under a filter"
	case float64(changed) >= max(checkShare*float64(p.report.Rows), 1):
		c.Reason = fmt.Sprintf("%s changed since it was measured, and the table has %d", safetext.Counted(changed, "row"), p.report.Rows)
	case p.quality(st.Name).Current == nil && last.Built && p.Usage != nil:
		c.Reason = "the application has replaced it"
	case p.quality(st.Name).Current == nil:
		c.Reason, c.At = "it was rebuilt since it was measured", times.MillisOf(last.At.Time().Add(checkAgain))
	case p.slowSamples(st) == 1:
		c.Reason, c.At = "its queries were slow in one measurement", times.MillisOf(last.At.Time().Add(confirmAfter))
	case p.Manifest.Version > last.Version && p.Now.Sub(last.At.Time()) >= checkAnyway:
		c.Reason = "the table was written, and the last measurement is over " + times.Duration(checkAnyway).InDays() + " old"
	}
	return c
}

// isWorthMeasuring reports whether an index that has never been measured is to be: if that was tried, if somebody has asked
// for a recall, if it is new or has changed much since its table was first seen, or if the table is in today's sample.
func (p *planner) isWorthMeasuring(st job.IndexStatus) bool {
	q := p.quality(st.Name)
	isAsked := q.Target != 0 || len(q.Filters) > 0 || p.Usage != nil
	points := p.Record.RecordedTimeline().Points
	isNew := len(points) > 0 && st.TrainedAt > points[0].At
	firstSeen := st.TrainedAt.Time()
	hasChanged := float64(p.changedSince(st, st.TrainedRows, 0)) >= max(checkShare*float64(p.report.Rows), 1) ||
		p.Written.After(firstSeen) && p.Now.Sub(firstSeen) >= checkAnyway
	return st.Quality.Newest() != nil || isAsked || isNew || hasChanged || p.Lot < sampledChecks
}

// changedSince returns about how many rows were added to an index, deleted or updated, since the table had some rows and
// optimize had added some. New rows count once they are indexed: until then they are searched exactly.
func (t *table) changedSince(st job.IndexStatus, rows, addedRows int64) int64 {
	indexed := t.report.Rows
	if x, there := t.health(st.Name); there {
		indexed = t.covered(x)
	}
	added := max(st.AddedRows-addedRows, 0)
	return max(added, indexed-rows, rows+added-t.report.Rows)
}

func (p *planner) quality(index string) IndexQuality { return QualityOf(p.qualities, index) }
