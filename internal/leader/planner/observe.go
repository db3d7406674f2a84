package planner

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// observe brings the status up to date with the manifest. It changes only on a transition, never with each write, so that
// a busy table keeps the journal quiet.
func (p *planner) observe() {
	s := p.status
	s.GoneAt = 0
	s.Indexes = slices.DeleteFunc(s.Indexes, func(x job.IndexStatus) bool { return !p.keeps(x) })
	for _, x := range p.report.Indexes {
		if s.Index(x.Name) == nil && len(s.Indexes) < job.MaxIndexStatuses && len(x.Name)+len(strings.Join(x.Columns, ",")) <= safetext.MaxName {
			s.Indexes = append(s.Indexes, job.IndexStatus{Name: x.Name})
		}
	}
	for i := range s.Indexes {
		st := &s.Indexes[i]
		if x, there := p.health(st.Name); there {
			p.observeTraining(st, x)
			p.observeCoverage(st, x)
			p.observeAuthor(st)
		} else {
			*st = job.IndexStatus{Name: st.Name, Column: st.Column, Type: st.Type, Set: st.Set, Quality: st.Quality.Voided()}
		}
	}
	p.observeCompaction(&s.Compaction)
	p.observeSymptom(p.Loss.String())
	p.observeLateDelete()
	p.observeHolds()
	p.observeErasure()
	s.Backoffs = p.currentBackoffs()
	p.observeRejections()
	if !p.SparedSince.IsZero() { // so that cleanup is repeated, also if the job ends without a commit
		s.CleanedBefore = min(s.CleanedBefore, times.MillisOf(times.Earlier(p.SparedSince, p.Written)))
	}
	s.Charges = slices.DeleteFunc(s.Charges, p.lapsed)
	p.observeWaste(&s.Compaction)
}

// keeps reports whether the status of an index is still needed: it exists, or the rule is about to bring it back.
func (p *planner) keeps(x job.IndexStatus) bool {
	_, there := p.health(x.Name)
	return there || slices.ContainsFunc(p.missing, func(m missing) bool { return m.former == x.Name })
}

func (p *planner) currentBackoffs() []job.Backoff {
	return slices.DeleteFunc(p.status.Backoffs, func(b job.Backoff) bool {
		notAdmitted := b.Cause == job.CausePermanent && b.Outcome == ""
		return b.TriedAt < p.reconfigured() || notAdmitted && b.TriedAt < p.SettingsChanged
	})
}

// reconfigured is when something last happened after which earlier failures prove nothing.
func (p *planner) reconfigured() times.Millis {
	return min(max(p.Rule.UpdatedAt, p.Usage.Value().LearnedAt, p.CatalogChanged, p.overwritten()), times.MillisOf(p.Now))
}

// overwritten is when the table last was, or 0. A writer's clock may be ahead, and then all would seem to be from before.
func (p *planner) overwritten() times.Millis {
	if p.History.Overwritten > times.MillisOf(p.Now) {
		return 0
	}
	return p.History.Overwritten
}

// observeTraining notes the definition, and starts the count of rows for an index that somebody else has built.
func (p *planner) observeTraining(st *job.IndexStatus, x health.IndexHealth) {
	column := strings.Join(x.Columns, ",")
	if column != st.Column {
		*st = job.IndexStatus{Name: x.Name, Column: column}
	}
	kind, set := string(p.Manifest.Definitions[x.Name].Type), p.Manifest.Definitions[x.Name].Set
	redefined := set != nil && st.Set != nil && (kind != st.Type || !slices.Equal(set, st.Set))
	if set != nil || kind != "" && kind != st.Type { // what a manifest no longer says still holds
		st.Type, st.Set = kind, set
	}
	p.observeQuality(st, redefined)
	if st.TrainedAt == 0 || redefined || st.TrainedAt < p.overwritten() || st.TrainedRows == 0 && p.covered(x) > 0 {
		st.TrainedAt, st.TrainedRows, st.AddedRows, st.CoveredRows = times.MillisOf(p.Now), p.covered(x), p.legacyAddedRows(x), p.covered(x)
	}
	if st.TrainedAt < p.reconfigured() || !p.coversNothing(x) && !p.differs(x.Name) {
		st.Rebuilt = false
	}
}

// observeQuality voids what was measured of an index that somebody else has replaced. If it is another kind of index now,
// the goal goes, too, unless a restore has brought back an earlier build of ours.
func (p *planner) observeQuality(st *job.IndexStatus, redefined bool) {
	newest := st.Quality.Newest()
	if newest == nil || newest.Version == 0 {
		return
	}
	foreign := redefined && !describes(newest, p.Manifest, st.Name) || slices.ContainsFunc(p.Manifest.Indexes, func(x lance.Index) bool {
		return x.Name == st.Name && x.DatasetVersion >= newest.Version && otherKind(newest, x)
	})
	restored := p.restoredBuild(st)
	if foreign || newest.At < p.overwritten() {
		st.Quality = st.Quality.Voided()
	}
	if foreign {
		st.Quality.MetricSource = ""
	}
	if foreign && restored != nil && st.Quality.ChosenRows > 0 {
		st.Quality.ChosenRows = max(restored.Rows, 1)
		st.Quality.Set = strings.Join(st.Set, " ")
	} else if foreign {
		st.Quality.Goal = indextype.Goal{}
	}
	if newest.At < p.reconfigured() {
		st.Quality.Repaired = false
	}
}

// restoredBuild returns the sample of an earlier build, if the index is of its kind, and older than the one measured last.
func (p *planner) restoredBuild(st *job.IndexStatus) *job.Sample {
	last := st.Quality.Baseline
	if x, _ := p.health(st.Name); last == nil || x.At.IsZero() || !x.At.Before(last.At.Time()) {
		return nil
	}
	for _, s := range slices.Backward(st.Quality.History) {
		s.Version = last.Version // a rebuild voids those of its predecessors
		if s.Built && describes(&s, p.Manifest, st.Name) {
			return &s
		}
	}
	return nil
}

// legacyAddedRows takes over the count of a release that had one for all indexes of a table, where that is the same.
func (p *planner) legacyAddedRows(x health.IndexHealth) int64 {
	if p.Status != nil || len(p.report.Indexes) > 1 {
		return 0
	}
	return p.Record.FoldedInto(x.Name)
}

func (p *planner) observeCoverage(st *job.IndexStatus, x health.IndexHealth) {
	covered := p.covered(x)
	if !p.coversNothing(x) {
		st.Futile = 0
	}
	switch {
	case !p.stale(x):
		if st.StaleSince != 0 {
			st.StaleSince, st.CoveredRows = 0, covered
		}
	case st.StaleSince == 0:
		st.StaleSince, st.CoveredRows = times.MillisOf(times.Earlier(times.Later(p.changedAt(), x.At), p.Now)), covered
	case covered > st.CoveredRows: // somebody else has optimized it; a compaction makes new segments, too, but adds no rows
		st.StaleSince, st.CoveredRows = max(st.StaleSince, times.MillisOf(times.Earlier(x.At, p.Now))), covered
	case covered == 0:
		st.CoveredRows = 0
	}
}

// changedAt is since when rows can be unindexed. On first sight that is a guess: an earlier leader would have seen them
// within half of the lag, and the last write need not be the first.
func (p *planner) changedAt() time.Time {
	lag := p.Rule.MaxLag()
	return cmp.Or(p.ChangedAt, times.Earlier(times.Later(p.Written, p.Now.Add(-lag/2)), p.Now.Add(-lag/4)))
}

func (p *planner) observeCompaction(c *job.CompactionStatus) {
	now := p.fragments()
	if c.Ended != 0 {
		c.Left = now
		if c.Ended != job.StateCommitted {
			c.Settled = now
		}
		c.Ended = 0
	}
	for _, f := range []*job.Fragments{&c.Left, &c.Settled} {
		f.Small, f.ManyDeleted = min(f.Small, now.Small), min(f.ManyDeleted, now.ManyDeleted)
	}
	switch {
	case !p.worseThan(job.Fragments{}):
		c.NeededSince = 0
	case c.NeededSince == 0 && len(p.status.Charges) > 0: // only the space budget asks
		c.NeededSince = times.MillisOf(p.Now)
	}
}

// dropBackoffs removes those that have expired and hold no task back, and reports whether there were any.
func (p *planner) dropBackoffs(tasks []Chore) bool {
	before := p.status.Backoffs
	p.status.Backoffs = slices.DeleteFunc(slices.Clone(before), func(b job.Backoff) bool {
		return b.RetryAt <= times.MillisOf(p.Now) && b.Cause != job.CauseRejected &&
			(b.Cause == job.CausePreempted || !slices.ContainsFunc(tasks, func(c Chore) bool { return p.holdsBack(b, c) }))
	})
	return len(p.status.Backoffs) < len(before)
}

// covered returns the rows in an index. Where that is not known, all count.
func (p *planner) covered(x health.IndexHealth) int64 {
	if x.Coverage == nil {
		return max(p.report.Rows, 0)
	}
	if p.report.Rows == indextype.RowsUnknown {
		return int64(x.Coverage.Fragments) // enough to tell an empty index
	}
	return p.report.Rows - x.Coverage.UncoveredRows
}

// stale reports whether an index has unindexed rows. One that is empty may stay so while the table has few rows.
func (p *planner) stale(x health.IndexHealth) bool {
	few := p.report.Rows != indextype.RowsUnknown && p.report.Rows < health.FewRows
	return x.Coverage != nil && x.Coverage.UncoveredFragments > 0 && (!few || x.Coverage.Fragments > 0)
}

func (p *planner) coversNothing(x health.IndexHealth) bool {
	return p.stale(x) && x.Coverage.Fragments == 0
}
