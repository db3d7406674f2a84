package planner

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// observed returns the table with its status brought up to date with the manifest. The status changes only on a transition,
// never with each write, so that a busy table keeps the journal quiet.
func observed(stored *table, indexes comparison) *table {
	t := stored.withOwnStatus()
	s := t.status
	s.GoneAt = 0
	t.observeIndexes(indexes)
	t.observeCompaction(&s.Compaction)
	t.observeSymptom(t.Loss.String())
	t.observeLateDelete()
	t.observeRollback()
	t.observeUndos()
	t.observeErasure()
	s.Backoffs = t.currentBackoffs()
	t.observeRejections()
	t.observeHolds()
	if !t.SparedSince.IsZero() { // so that cleanup is repeated, also if the job ends without a commit
		s.CleanedBefore = min(s.CleanedBefore, times.MillisOf(times.Earlier(t.SparedSince, t.Written)))
	}
	t.observeReleases()
	s.Charges = slices.DeleteFunc(s.Charges, t.lapsed)
	t.observeWaste(&s.Compaction)
	return t
}

// observeIndexes keeps a status for each index that exists, or that the rule is about to bring back.
func (t *table) observeIndexes(indexes comparison) {
	s := t.status
	s.Indexes = slices.DeleteFunc(s.Indexes, func(x job.IndexStatus) bool {
		_, there := t.health(x.Name)
		return !there && !indexes.restores(x.Name)
	})
	for _, x := range t.report.Indexes {
		if s.Index(x.Name) == nil && len(s.Indexes) < job.MaxIndexStatuses && len(x.Name)+len(strings.Join(x.Columns, ",")) <= safetext.MaxName {
			s.Indexes = append(s.Indexes, job.IndexStatus{Name: x.Name})
		}
	}
	for i := range s.Indexes {
		st := &s.Indexes[i]
		if x, there := t.health(st.Name); there {
			t.observeTraining(st, x, indexes)
			t.observeCoverage(st, x)
			t.observeAuthor(st, indexes.appBuilds)
		} else {
			*st = job.IndexStatus{Name: st.Name, Column: st.Column, Type: st.Type, Set: st.Set, Quality: st.Quality.Voided()}
		}
	}
}

func (t *table) currentBackoffs() []job.Backoff {
	return slices.DeleteFunc(t.status.Backoffs, func(b job.Backoff) bool {
		notAdmitted := b.Cause == job.CausePermanent && b.Outcome == ""
		return b.TriedAt < t.reconfigured() || notAdmitted && b.TriedAt < t.SettingsChanged
	})
}

// reconfigured is when something last happened after which earlier failures prove nothing.
func (t *table) reconfigured() times.Millis {
	return min(max(t.Rule.UpdatedAt, t.Usage.Value().LearnedAt, t.CatalogChanged, t.overwritten(), t.rolledBack()), times.MillisOf(t.Now))
}

// overwritten is when the table last was, or 0. A writer's clock may be ahead, and then all would seem to be from before.
func (t *table) overwritten() times.Millis {
	if t.History.Overwritten > times.MillisOf(t.Now) {
		return 0
	}
	return t.History.Overwritten
}

// rolledBack is when the application last called restore(), or 0, also if its clock is ahead.
func (t *table) rolledBack() times.Millis {
	if at := t.History.Rollbacks.Last(); at <= times.MillisOf(t.Now) {
		return at
	}
	return 0
}

// observeTraining notes the definition, and starts the count of rows for an index that somebody else has built.
func (t *table) observeTraining(st *job.IndexStatus, x health.IndexHealth, indexes comparison) {
	column := strings.Join(x.Columns, ",")
	if column != st.Column {
		*st = job.IndexStatus{Name: x.Name, Column: column}
	}
	kind, set := string(t.Manifest.Definitions[x.Name].Type), t.Manifest.Definitions[x.Name].Set
	redefined := set != nil && st.Set != nil && (kind != st.Type || !slices.Equal(set, st.Set))
	if set != nil || kind != "" && kind != st.Type { // what a manifest no longer says still holds
		st.Type, st.Set = kind, set
	}
	t.observeQuality(st, redefined)
	st.Quality = st.Quality.Without(t.History.Rollbacks.Discard)
	if st.TrainedAt == 0 || redefined || st.TrainedAt < t.overwritten() || st.TrainedRows == 0 && t.covered(x) > 0 {
		st.TrainedAt, st.TrainedRows, st.AddedRows, st.CoveredRows = times.MillisOf(t.Now), t.covered(x), t.legacyAddedRows(x), t.covered(x)
	}
	if st.TrainedAt < t.reconfigured() || !t.coversNothing(x) && !indexes.differs(x.Name) {
		st.Rebuilt = false
	}
}

// observeQuality voids what was measured of an index that somebody else has replaced. If it is another kind of index now,
// the goal goes, too, unless a restore has brought back an earlier build of ours.
func (t *table) observeQuality(st *job.IndexStatus, redefined bool) {
	newest := st.Quality.Newest()
	if newest == nil || newest.Version == 0 {
		return
	}
	foreign := redefined && !describes(newest, t.Manifest, st.Name) || slices.ContainsFunc(t.Manifest.Indexes, func(x lance.Index) bool {
		return x.Name == st.Name && x.DatasetVersion >= newest.Version && otherKind(newest, x)
	})
	restored := t.restoredBuild(st)
	if foreign || newest.At < t.overwritten() {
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
	if newest.At < t.reconfigured() {
		st.Quality.Repaired = false
	}
}

// restoredBuild returns the sample of an earlier build, if the index is of its kind, and older than the one measured last.
func (t *table) restoredBuild(st *job.IndexStatus) *job.Sample {
	last := st.Quality.Baseline
	if x, _ := t.health(st.Name); last == nil || x.At.IsZero() || !x.At.Before(last.At.Time()) {
		return nil
	}
	for _, s := range slices.Backward(st.Quality.History) {
		s.Version = last.Version // a rebuild voids those of its predecessors
		if s.Built && describes(&s, t.Manifest, st.Name) {
			return &s
		}
	}
	return nil
}

// legacyAddedRows takes over the count of a release that had one for all indexes of a table, where that is the same.
func (t *table) legacyAddedRows(x health.IndexHealth) int64 {
	if t.Status != nil || len(t.report.Indexes) > 1 {
		return 0
	}
	return t.Record.FoldedInto(x.Name)
}

func (t *table) observeCoverage(st *job.IndexStatus, x health.IndexHealth) {
	covered := t.covered(x)
	if !t.coversNothing(x) {
		st.Futile = 0
	}
	switch {
	case !t.stale(x):
		if st.StaleSince != 0 {
			st.StaleSince, st.CoveredRows = 0, covered
		}
	case st.StaleSince == 0:
		st.StaleSince, st.CoveredRows = times.MillisOf(times.Earlier(times.Later(t.changedAt(), x.At), t.Now)), covered
	case covered > st.CoveredRows: // somebody else has optimized it; a compaction makes new segments, too, but adds no rows
		st.StaleSince, st.CoveredRows = max(st.StaleSince, times.MillisOf(times.Earlier(x.At, t.Now))), covered
	case covered == 0:
		st.CoveredRows = 0
	}
}

// changedAt is since when rows can be unindexed. On first sight that is a guess: an earlier leader would have seen them
// within half of the lag, and the last write need not be the first.
func (t *table) changedAt() time.Time {
	lag := t.Rule.MaxLag()
	return cmp.Or(t.ChangedAt, times.Earlier(times.Later(t.Written, t.Now.Add(-lag/2)), t.Now.Add(-lag/4)))
}

func (t *table) observeCompaction(c *job.CompactionStatus) {
	now := t.fragments()
	if c.Ended != 0 {
		c.Left = now
		if c.Ended != job.StateCommitted {
			c.Settled = now
		}
		c.Ended = 0
	}
	if c.Idle().Code == reason.OtherWorkFirst && t.hasIndexedSince(t.last(mutation.Compact)) { // which it has waited for
		c.Settled = job.Fragments{}
	}
	for _, f := range []*job.Fragments{&c.Left, &c.Settled} {
		f.Small, f.ManyDeleted = min(f.Small, now.Small), min(f.ManyDeleted, now.ManyDeleted)
	}
	switch {
	case !t.worseThan(job.Fragments{}):
		c.NeededSince = 0
	case c.NeededSince == 0 && len(t.status.Charges) > 0: // only the space budget asks
		c.NeededSince = times.MillisOf(t.Now)
	}
}

// hasIndexedSince reports whether anybody has written an index segment since then.
func (t *table) hasIndexedSince(at time.Time) bool {
	return slices.ContainsFunc(t.report.Indexes, func(x health.IndexHealth) bool { return x.At.After(at) && !x.At.After(t.Now) })
}

// covered returns the rows in an index. Where that is not known, all count.
func (t *table) covered(x health.IndexHealth) int64 {
	if x.Coverage == nil {
		return max(t.report.Rows, 0)
	}
	if t.report.Rows == indextype.RowsUnknown {
		return int64(x.Coverage.Fragments) // enough to tell an empty index
	}
	return t.report.Rows - x.Coverage.UncoveredRows
}

// stale reports whether an index has unindexed rows. One that is empty may stay so while the table has few rows.
func (t *table) stale(x health.IndexHealth) bool {
	few := t.report.Rows != indextype.RowsUnknown && t.report.Rows < health.FewRows
	return x.Coverage != nil && x.Coverage.UncoveredFragments > 0 && (!few || x.Coverage.Fragments > 0)
}

func (t *table) coversNothing(x health.IndexHealth) bool {
	return t.stale(x) && x.Coverage.Fragments == 0
}
