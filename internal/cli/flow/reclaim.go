package flow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// DefaultOrphanAge is after how long a silence a write counts as dead.
	DefaultOrphanAge = times.Duration(24 * time.Hour)
	// maxRounds bounds the compactions of a table. Each merges one size tier, or what fits on the disk.
	maxRounds = 50
	// A table of up to smallTable live bytes and few versions is compacted in about the time that it takes to start a job.
	// They are taken smallAtOnce at a time, so that a reclaim which is cut short leaves few of them larger.
	smallTable, smallAtOnce = 16 << 20, 256
	// mostGroups bounds the groups in which many tables are taken, since each costs a search for clones.
	mostGroups = 4
	// leastGroup is how many larger tables are rewritten before their old files are deleted.
	leastGroup = 16
)

// ReclaimOptions are the flags of reclaim.
type ReclaimOptions struct {
	OlderThan, OrphanAge             times.Duration
	KeepHandles, IgnoreRules, DryRun bool
	Erase                            bool             // the values that were deleted or overwritten
	Where                            redaction.Filter // erase the rows that match instead
	// Confirm is called with the plan, before anything is deleted.
	Confirm func(context.Context, *ReclaimResult) error
}

// reclaimer is one reclaim. On a full disk it has two sessions: the first cleans up on a copy of the journal.
type reclaimer struct {
	selection
	ReclaimOptions
	result  ReclaimResult
	writers []*job.TableRecord // that the first session has seen
}

// Reclaim frees the space of old versions, orphaned files and deleted rows.
func Reclaim(ctx context.Context, s *Session, tables string, o ReclaimOptions) (_ *ReclaimResult, err error) {
	s.Rescues = o.Where == "" // an erasure of rows needs room for its copies
	s.Need = local.NewJournal
	if o.DryRun {
		s.Need = local.PreviewJournal
	}
	if s.Options.Temp, err = s.RoomyTemp(); err != nil && !s.Remote.Named() {
		return nil, err
	}
	began := s.Now()
	second := *s.Session
	r := &reclaimer{selection: selection{s, tables}, ReclaimOptions: o}
	work := r.free
	if o.Where != "" {
		work = r.eraseRows
	}
	err = r.Run(ctx, r.findMaster, work)
	if err == nil && r.Copied && r.result.Confirmed {
		second.Limit = max(s.Limit-s.Now().Sub(began), time.Millisecond)
		r.Session = &Session{&second, s.Waiter}
		err = r.Run(ctx, r.findMaster, r.resume)
	}
	result := &r.result
	if len(result.Tables) == 0 {
		return nil, err
	}
	result.DryRun = o.DryRun
	result.Seconds = s.secondsSince(began)
	return result, cmp.Or(err, r.judge(result.Confirmed && err == nil))
}

// judge returns the failures of the tables. isDone says that the work was confirmed, and has run to its end.
func (r *reclaimer) judge(isDone bool) error {
	var failed failures
	for _, t := range r.result.Tables {
		r.result.Freed += t.Freed
		if isDone && r.Where == "" && (t.State == ReclaimDone || t.State == ReclaimPlanned) {
			t.compareWithPlan()
		}
		if isDone || t.State == ReclaimSkipped && (t.Protected || r.Where != "") || t.hasKnownHolders(r.ReclaimOptions) {
			t.failUnlessErased()
		}
		if t.State == ReclaimFailed {
			failed.add(t.Table, t.Remark)
		}
	}
	return failed.err()
}

// free makes the plan, and carries it out once the user has accepted it.
func (r *reclaimer) free(ctx context.Context) (err error) {
	if !r.DryRun || r.Copied {
		if err := r.CancelLeftovers(ctx); err != nil {
			return err
		}
	}
	if err := r.plan(ctx); err != nil {
		return err
	}
	planned := r.result.InState(ReclaimPlanned)
	if err := r.confirm(ctx); err != nil || !r.result.Confirmed {
		return err
	}
	if err := r.freeFirst(ctx, planned); err != nil {
		return err
	}
	if r.Copied {
		r.writers, err = r.Own.Tables()
		return err
	}
	return r.compact(ctx)
}

// confirm has the user accept the plan, unless this is a dry run or there is nothing to do.
func (r *reclaimer) confirm(ctx context.Context) error {
	if r.DryRun || len(r.result.InState(ReclaimPlanned)) == 0 {
		return nil
	}
	if err := r.checkDeletionPause(ctx); err != nil {
		return err
	}
	if err := r.Confirm(ctx, &r.result); err != nil {
		return err
	}
	r.result.Confirmed = true
	return nil
}

// freeFirst cleans up all tables. Where the disk has room, it compacts the small ones before that, which saves each a cleanup.
func (r *reclaimer) freeFirst(ctx context.Context, planned []*ReclaimedTable) error {
	roomy := !r.Copied && r.hasRoomToCompact(planned)
	if r.Erase {
		return r.eraseFirst(ctx, planned, roomy)
	}
	small := func(t *ReclaimedTable) bool {
		// The files of a compaction that fails would keep the orphans from going.
		return roomy && t.Compacts && t.Before.Live <= smallTable && t.Before.ExpiredVersions < longHistory && t.Before.Orphans == 0
	}
	if err := r.cleanUp(ctx, only(planned, func(t *ReclaimedTable) bool { return !small(t) && hasRemovable(t) })); err != nil {
		return err
	}
	for some := range slices.Chunk(only(planned, small), max(smallAtOnce, len(planned)/mostGroups)) {
		if err := r.compactAndCleanUp(ctx, some); err != nil {
			return err
		}
	}
	return nil
}

// compactAndCleanUp records no failure of a compaction: the cleanup may remove its cause, and compact tries again.
func (r *reclaimer) compactAndCleanUp(ctx context.Context, tables []*ReclaimedTable) error {
	tasks, err := r.runJobs(ctx, tables, (*ReclaimedTable).compaction)
	if err != nil {
		return err
	}
	var removable []*ReclaimedTable
	for i, t := range tables {
		j := tasks[i].Job
		if j != nil && changedTable(*j) {
			t.recordCompaction(j, nil)
		}
		if hasRewritten(j) || hasRemovable(t) {
			removable = append(removable, t)
		}
	}
	return r.cleanUp(ctx, removable)
}

func hasRewritten(j *api.Job) bool {
	return j != nil && (changedTable(*j) || j.Result.Work.Amount > 0)
}

// hasRoomToCompact reports whether the disk takes a second copy of the tables, and as much again.
func (r *reclaimer) hasRoomToCompact(tables []*ReclaimedTable) bool {
	var live int64
	for _, t := range tables {
		live += t.Space().Live
	}
	free, known := local.FreeBytes(r.Folder.String())
	return !known || free >= 2*live
}

// resume gives the compactions to the journal itself, after the cleanups on its copy have made room.
func (r *reclaimer) resume(ctx context.Context) error {
	if r.Copied {
		for _, t := range r.compactable() {
			t.Remark = Remark{Code: reason.DiskFull, Message: "not compacted: the disk is still full"}
		}
		return nil
	}
	if r.Own != nil {
		if err := cmp.Or(r.CancelLeftovers(ctx), r.Own.NoteWriters(ctx, r.writers)); err != nil {
			return err
		}
	}
	return r.compact(ctx)
}

func hasRemovable(t *ReclaimedTable) bool { return t.Space().Removable() > 0 }

// runJobs carries out a job for each table. What is left of them after a signal or the time limit is cancelled.
func (r *reclaimer) runJobs(ctx context.Context, tables []*ReclaimedTable, request func(*ReclaimedTable) intake.Submission) ([]*task, error) {
	tasks := make([]*task, len(tables))
	for i, t := range tables {
		tasks[i] = &task{request: request(t)}
	}
	err := r.carryOut(ctx, tasks...)
	if ctx.Err() != nil {
		_ = r.CancelLeftovers(context.WithoutCancel(ctx)) // else the next reclaim does
	}
	for i, t := range tasks {
		if r.Temporary {
			break
		}
		tables[i].Jobs = append(tables[i].Jobs, t.earlier...)
		if t.Job != nil {
			tables[i].Jobs = append(tables[i].Jobs, t.Job.ID)
		}
	}
	return tasks, err
}

// cleanUp removes what nothing holds, and counts what is left.
func (r *reclaimer) cleanUp(ctx context.Context, tables []*ReclaimedTable) error {
	tasks, err := r.runJobs(ctx, tables, func(t *ReclaimedTable) intake.Submission { return t.cleanup })
	if err != nil {
		for _, t := range only(tables, func(t *ReclaimedTable) bool { return t.State == ReclaimDone }) {
			t.State = ReclaimPlanned // its compaction is done, and what this cleanup has deleted is not counted
		}
		return err
	}
	inParallel(len(tables), readsAtOnce, func(i int) {
		t := tables[i]
		t.State = ReclaimDone
		if err := r.recount(ctx, t); err != nil {
			t.fail(exit.With(exit.NotCommitted, "what is left is not known: %v", err))
		}
		if failure := r.failure(tasks[i]); failure != nil {
			t.fail(failure)
		} else if j := tasks[i].Job; j != nil && j.Result != nil {
			t.lastCleanup = j
		}
	})
	return ctx.Err()
}

func (r *reclaimer) recount(ctx context.Context, t *ReclaimedTable) error {
	space, err := r.space(ctx, t.cleanup)
	if err == nil {
		t.After = &space
		t.Freed = t.Before.Stored - space.Stored
	}
	return err
}

// compactable returns the tables that a compaction would shrink, the smallest first: each makes room for the next.
func (r *reclaimer) compactable() []*ReclaimedTable {
	tables := only(r.result.Tables, func(t *ReclaimedTable) bool {
		return t.Compacts && t.State != ReclaimFailed && t.Space().CompactionSaves && !t.erasedWhileWritten()
	})
	slices.SortStableFunc(tables, func(a, b *ReclaimedTable) int { return cmp.Compare(a.Space().Live, b.Space().Live) })
	return tables
}

// compact compacts and cleans up, for as long as that shrinks a table. On a tight disk it takes one at a time.
func (r *reclaimer) compact(ctx context.Context) (err error) {
	tables := r.compactable()
	for some := range slices.Chunk(tables, r.roomFor(tables)) {
		for round := 0; round < maxRounds && len(some) > 0; round++ {
			if some, err = r.compactOnce(ctx, some); err != nil {
				return err
			}
		}
	}
	if r.Erase {
		if err := r.erase(ctx, only(r.result.Tables, erasedLast)); err != nil {
			return err
		}
	}
	left := func(t *ReclaimedTable) bool { return hasRemovable(t) && !t.erasedWhileWritten() }
	return r.cleanUp(ctx, only(r.result.InState(ReclaimDone), left)) // such as the version before a cleanup's own commit
}

// roomFor returns how many of the tables to rewrite at once.
func (r *reclaimer) roomFor(tables []*ReclaimedTable) int {
	if !r.hasRoomToCompact(tables) {
		return 1
	}
	return max(leastGroup, len(tables)/mostGroups)
}

// compactOnce returns the tables that have shrunk, and may again.
func (r *reclaimer) compactOnce(ctx context.Context, tables []*ReclaimedTable) (again []*ReclaimedTable, _ error) {
	tasks, err := r.runJobs(ctx, tables, (*ReclaimedTable).compaction)
	if err != nil {
		return nil, err
	}
	before := map[*ReclaimedTable]int64{}
	var rewritten []*ReclaimedTable
	for i, t := range tables {
		j := tasks[i].Job
		t.recordCompaction(j, r.failure(tasks[i]))
		if hasRewritten(j) {
			before[t] = t.Space().Stored
			rewritten = append(rewritten, t)
		}
	}
	err = r.cleanUp(ctx, rewritten)
	return only(rewritten, func(t *ReclaimedTable) bool {
		return t.State != ReclaimFailed && t.Space().CompactionSaves && t.Space().Stored < before[t]
	}), err
}

// recordCompaction notes how one has ended. If it was refused or lost to the application, the cleanup still stands.
func (t *ReclaimedTable) recordCompaction(j *api.Job, failure *exit.Error) {
	t.State = ReclaimDone
	t.Remark = Remark{}
	switch {
	case j != nil && j.Result != nil && j.Result.Outcome == job.OutcomeNothingToDo:
		t.futile = true
		t.notCompacted(j.Result.Idle())
	case failure == nil:
		t.compacted = true
	case j == nil || j.Result.Outcome == job.OutcomeRefused || j.Result.Outcome == job.OutcomeConflict:
		t.notCompacted(failure.Why)
	default:
		t.fail(failure)
	}
}

// compareWithPlan says why a table has shrunk clearly less than planned. That is a failure if work was left, but not if
// the estimate was too high or the application has written meanwhile.
func (t *ReclaimedTable) compareWithPlan() {
	now := t.Space()
	if now.Expired > 0 && t.lastCleanup != nil && t.Erasure == nil {
		t.Message = Joined(t.Message, t.lastCleanup.Result.Message)
	}
	if Matters(now.Orphans, now.Stored) {
		t.Message = Joined(t.Message, "orphaned files stay while one is open for writing, or a version is missing")
	}
	planned := t.planned()
	if !clearlyLess(t.Freed, planned, t.Before.Stored) {
		return
	}
	left := now.Removable()
	if t.Compacts && !t.futile {
		left += now.Compactable()
	}
	if t.erasedWhileWritten() || !clearlyLess(planned-left, planned, t.Before.Stored) {
		t.Message = cmp.Or(t.Message, "less than planned: the estimate was too high, or the table was written meanwhile")
		return
	}
	next := "run it again once that has changed"
	if now.RecentOrphans > 0 {
		next = "run it again when the write has ended; if no write or build is in flight, add --orphan-age 1s"
	}
	cause := cmp.Or(t.Message, "a further compaction would free more")
	detail := fmt.Sprintf("freed %s of the planned %s: %s", text.Bytes(max(t.Freed, 0)), text.Bytes(planned), cause)
	t.fail(&exit.Error{Status: exit.NotCommitted, Why: cmp.Or(t.Code, reason.DeadSpace).With(detail).Then(t.Or(remedy.Do(next)))})
}
