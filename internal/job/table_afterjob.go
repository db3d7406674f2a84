package job

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// NoteEnd has the status of a table follow a job that a command has ended. A table gets one from maintenance, or with
// the first job whose result a rule must know.
func (c *Change) NoteEnd(v View) {
	if len(c.Jobs) == 0 || v.Cluster().Level < 2 {
		return
	}
	old := c.Jobs[0].Old
	r := c.Jobs[0].New
	if old.State.Terminal() || !r.State.Terminal() {
		return
	}
	if r.Spec.Integrity.KeyOnly { // that says nothing of the table's health
		c.noteKey(v, r)
		return
	}
	r = clone(r)
	r.Spec.Queries = old.Spec.Queries // the ended job has dropped them
	c.EditTable(v, r.Target.TableKey(), func(stored *TableRecord) {
		if stored.Status == nil && r.Creator != ActorSystem && !r.informsRules(v.Cluster().Level) {
			return
		}
		status := stored.Status.After(r, v.Cluster().Level, v.Settings().UpkeepInterval)
		if v.Cluster().Level >= 3 {
			status.noteRefusals(r, v.Cluster().Level, v.Settings().UpkeepInterval)
		}
		if v.Cluster().Level >= RoutineLevel {
			status.noteChoice(r)
		}
		if v.Cluster().Level >= UnsafeLevel {
			status.noteUnsafe(r)
		}
		if v.Cluster().Level >= slowsWritesLevel {
			status.noteSlowedWrites(r)
		}
		if r.hasUndone() {
			status.undone(r, v.Job(r.Spec.Undoes.Job), RuleOf(v.Rules(), v.Catalogs(), r.Target))
		}
		status.Seen.Name = cmp.Or(r.Target.Name, status.Seen.Name)
		stored.Status = new(WithinLevel(*status, v.Cluster().Level))
		stored.Timeline = stored.Timeline.after(r, stored.Status)
	})
}

// noteKey adds the key that a rule's job has found to what was seen of its table.
func (c *Change) noteKey(v View, r *Record) {
	seen := UsageOf(v.Observed(), v.Catalogs(), r.Target)
	if seen == nil || !r.Spec.OfRule() {
		return
	}
	var columns []string
	if found := r.Report(); found != nil && found.Key != nil {
		columns = found.Key.Columns
	}
	c.Observed = []usage.Change{{Table: seen.Name, New: seen.WithKey(columns, r.UpdatedAt)}}
}

func (r *Record) informsRules(level int32) bool {
	if r.Result != nil && r.Result.Outcome == OutcomeDamaged && level >= reason.Level {
		return true
	}
	return r.Result != nil && (r.WentWell() && len(r.Result.Measurements) > 0 || r.Result.Integrity != nil || r.hasUndone())
}

// After returns the status once a job has ended on the table. interval is the first wait after a failure.
func (s *PlannerStatus) After(r *Record, level int32, interval time.Duration) *PlannerStatus {
	s = s.Clone()
	if r.Result == nil {
		return s.Next()
	}
	if level < BusyLevel {
		s.charge(r, r.Result.Work.Wasted, false)
	} else {
		s.noteCost(r)
	}
	s.noteIntegrity(r)
	s.release(r)
	s.Erasure.after(r, s.cleanedAt(r))
	switch {
	case r.Declined():
		s.declined(r, level, interval)
	case r.WentWell() && !r.lacksReport(): // without one, the same task is due again at once
		s.clearBackoff(r.backoff(level))
		s.succeeded(r, level)
	case r.Creator == ActorSystem && !r.Stopped:
		s.failed(r, level, interval)
	}
	return s.Next()
}

func (r *Record) backoff(level int32) Backoff {
	return BackoffFor(r.Spec.Mutation, r.Target.IndexName, r.Spec.Options, level)
}

func (s *PlannerStatus) succeeded(r *Record, level int32) {
	switch m := r.Spec.Mutation; {
	case m.Builds():
		s.built(r)
	case m == mutation.Drop:
		s.Indexes = slices.DeleteFunc(s.Indexes, func(x IndexStatus) bool { return x.Name == r.Target.IndexName })
	case m == mutation.Optimize:
		s.optimized(r)
	case m == mutation.Check:
		s.checked(r)
	case m == mutation.Compact && !r.Spec.Routine.MergeOnly && !r.Spec.Erase: // that says nothing of the fragments which it has left
		s.Compaction.Ended = r.State
		if level >= BusyLevel {
			s.Compaction.Busy = safetext.Cut(r.Result.leftToWriters(), safetext.MaxMessage)
		}
	case m == mutation.Cleanup:
		s.cleaned(r)
	}
}

func (s *PlannerStatus) cleaned(r *Record) {
	if r.Spec.Step != StepFiles {
		s.CleanedBefore = times.MillisOf(r.CreatedAt.Time().Add(-time.Duration(r.Spec.OlderThan)))
	}
	s.RetiredAt = 0
	if r.LeftFiles() {
		s.RetiredAt = r.Result.At
	}
}

func (s *PlannerStatus) declined(r *Record, level int32, interval time.Duration) {
	b := r.backoff(level)
	b.TriedAt = r.CreatedAt
	b.Cause = CauseRejected
	b.Code = reason.NotWorthwhile
	b.Message = r.Result.Message
	s.BackOff(b, r.Result.At, interval)
}

func (s *PlannerStatus) failed(r *Record, level int32, interval time.Duration) {
	b := r.backoff(level)
	b.TriedAt = r.CreatedAt
	b.Cause = CauseFailed
	b.Message = failedAs(r, r.Result.Message)
	switch {
	case r.Cancelled != nil && r.Cancelled.Actor == ActorSystem:
		b.Cause = CausePreempted
		b.Message = "a person's job comes first"
	case r.Cancelled != nil:
		b.Cause = CauseCancelled
		b.Message = fmt.Sprintf("%s cancelled job %d", r.Cancelled.Actor, r.ID)
	case r.lacksReport():
		b.Message = fmt.Sprintf("the worker has sent no report of job %d", r.ID)
	case r.Result.Outcome == OutcomeRejected:
		b.Cause = CauseRejected
	case r.Result.Outcome.Permanent():
		b.Cause = CausePermanent
	case r.Result.Work.Amount > 0 && r.Spec.Mutation != mutation.Cleanup && !b.Erasure: // it has done a part, and the next one may, too
		s.clearBackoff(b)
	}
	s.BackOff(b, r.Result.At, interval)
}

// built resets an index's row counts. The planner fills in the new definition, and what an older worker does not report.
func (s *PlannerStatus) built(r *Record) {
	s.Backoffs = slices.DeleteFunc(s.Backoffs, func(b Backoff) bool { return b.Index == r.Target.IndexName }) // of the old index
	x := s.ensure(r.Target.IndexName, r.Spec.Column)
	if x == nil {
		return
	}
	rows := r.Result.Figures.Get(FigureRows)
	*x = IndexStatus{
		Name: r.Target.IndexName, Column: r.Spec.Column, Type: x.Type, Set: x.Set,
		TrainedAt: r.Result.At, TrainedRows: rows, CoveredRows: rows,
		Futile: x.Futile, Rebuilt: r.Creator == ActorSystem && r.Spec.Mutation == mutation.Replace,
		Quality: x.Quality.afterBuild(r),
	}
}

// noteChoice keeps the size of the table for which a worker has chosen an index. It follows After.
func (s *PlannerStatus) noteChoice(r *Record) {
	if x := s.Index(r.Target.IndexName); x != nil && r.Spec.Goal.Choose && r.Result != nil && r.WentWell() && !r.Declined() {
		x.Quality.ChosenRows = max(x.TrainedRows, 1)
	}
}

// ensure returns the status of an index, which may be new; nil if there is no room for it.
func (s *PlannerStatus) ensure(name, column string) *IndexStatus {
	if s.Index(name) == nil && len(s.Indexes) < MaxIndexStatuses && len(name)+len(column) <= safetext.MaxName {
		s.Indexes = append(s.Indexes, IndexStatus{Name: name, Column: column})
	}
	return s.Index(name)
}

// checked keeps what a CHECK has measured, and what it has read for maintenance.
func (s *PlannerStatus) checked(r *Record) {
	measured := r.Result.Measurements
	if r.Creator == ActorSystem {
		read := min(max(r.Result.Figures.Get(FigureBytesRead), 0), 1000*CheckBudget) // so that no wait is endless
		s.ReadsPaidAt = max(s.ReadsPaidAt, r.Result.At) + times.Millis(read/(CheckBudget/times.Day.Milliseconds()))
		if len(measured) == 0 { // or it would be ordered again and again
			measured = []Measurement{{Index: r.Target.IndexName}}
		}
	}
	for _, m := range measured {
		if x := s.ensure(m.Index, m.Column); x != nil {
			x.Quality = x.afterCheck(r, m)
		}
	}
}

// optimized credits each index with its rows. A job on all indexes reports those of the one that was furthest behind.
func (s *PlannerStatus) optimized(r *Record) {
	var done []*IndexStatus
	for i, x := range s.Indexes {
		if x.Name == r.Target.IndexName || r.Target.IndexName == "" && x.TrainedAt != 0 && !x.Unoptimizable() {
			done = append(done, &s.Indexes[i])
		}
	}
	if len(done) == 0 {
		return
	}
	least := slices.MinFunc(done, func(a, b *IndexStatus) int { return cmp.Compare(a.CoveredRows, b.CoveredRows) }).CoveredRows
	for _, x := range done {
		if x.CoveredRows == 0 && x.StaleSince != 0 {
			x.Futile++
		}
		added := max(r.Result.Work.Amount-(x.CoveredRows-least), 0)
		x.AddedRows += added
		x.CoveredRows += added
		x.StaleSince = 0
		x.OptimizedAt = r.Result.At
		x.OptimizedVersion = r.Snapshot.DatasetVersion
	}
}

// smallOptimize is how many bytes an optimize may write and count as usual at once.
const smallOptimize = 1_000_000

// noteCost keeps the files of a lost commit apart from the charges, since they do not go with old versions. An erasure is no
// charge: it may rewrite the whole table, and all other work would wait for that to expire.
func (s *PlannerStatus) noteCost(r *Record) {
	if wasted := r.Result.Work.Wasted; wasted > 0 {
		s.Compaction.Wasted += wasted
		s.Compaction.WastedAt = r.Result.At
	}
	if !r.Spec.Erase {
		s.charge(r, 0, r.Spec.Origin.Rule != "" && !r.Spec.Routine.AllWorn)
	}
}

// charge notes what a job wrote in the place of other files, also if it failed halfway. A new index is no charge: somebody
// asked for it. After a partial compaction, the wait for the rest goes on.
func (s *PlannerStatus) charge(r *Record, wasted int64, partial bool) {
	figures := r.Result.Figures
	c := Charge{
		First: r.Dispatch.StartedAt, Last: r.Result.At,
		Written: figures.Get(FigureBytesWritten) + wasted, Replaced: figures.Get(FigureBytesReplaced),
	}
	if r.Spec.mergesNewRows() {
		c.Written, c.Replaced = wasted, 0
	}
	if c.Written == 0 || r.Spec.Mutation == mutation.Create {
		return
	}
	if r.Spec.Mutation == mutation.Optimize {
		// The estimate grows slowly, since a large merge is rare. The forecast covers the indexes that had no work this time.
		usual := min(c.Written, 2*cmp.Or(s.OptimizeBytes, c.Written))
		if r.Spec.Routine.MergeFloor > 0 { // what it has merged was a choice, and a bulk append is rare, too
			usual = min(max(c.Written-c.Replaced, 1), max(2*s.OptimizeBytes, smallOptimize))
		}
		if !r.WentWell() { // it may have stopped before the large indexes
			usual = max(usual, s.OptimizeBytes)
		}
		c.Indexed = c.Written
		s.OptimizeBytes = max(usual, figures.Get(FigureBytesNextOptimize))
	}
	if r.Spec.Mutation == mutation.Compact && r.Result.Work.Amount > 0 {
		c.Fragments = r.Result.Work.Amount
	}
	if c.Fragments > 0 && !r.Spec.Routine.MergeOnly && !partial {
		s.Compaction.NeededSince = 0
	}
	s.Charges = append(s.Charges, c)
	if len(s.Charges) <= maxCharges {
		return
	}
	closest := 0
	span := func(i int) times.Millis { return s.Charges[i+1].Last - s.Charges[i].First }
	for i := range maxCharges {
		if span(i) < span(closest) {
			closest = i
		}
	}
	s.Charges = slices.Replace(s.Charges, closest, closest+2, s.Charges[closest].Plus(s.Charges[closest+1]))
}
