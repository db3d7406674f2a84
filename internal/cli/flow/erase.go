package flow

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Erasure is what reclaim --erase has achieved in a table.
type Erasure struct {
	Erased  bool            `json:"erased"`           // no file of the table has a value that was removed before the command
	Holders []reason.Reason `json:"holders,omitzero"` // what may still have some, each with its cure
	Rows    *ErasedRows     `json:"rows,omitzero"`    // with --where; Erased is then about the values of those rows

	forbidden bool  // by the rule
	first     bool  // it comes before all other work on the table
	covers    int64 // the time of the oldest removal that the compaction was for, in milliseconds
	written   bool  // the application has removed more since
}

// Rewrites reports whether the table may be rewritten for it.
func (e *Erasure) Rewrites() bool { return e != nil && !e.forbidden && e.Rows == nil }

// planErasure has the table's cleanups erase, and notes what stands against that.
func (t *ReclaimedTable) planErasure(plan *intake.ReclaimPlan) {
	t.cleanup.Erase = true
	if plan.NoErasure.Code != "" {
		t.Erasure.forbid(plan.NoErasure.Detail)
		t.Protected = true
	}
	if plan.ErasureHolders.Code != "" {
		t.Erasure.Holders = append(t.Erasure.Holders, plan.ErasureHolders)
	}
	if t.Erasure.Rewrites() && t.Code == reason.RuleForbids { // a retention stops only the compaction that frees space
		t.Remark = Remark{}
	}
}

func (e *Erasure) forbid(why string) {
	e.forbidden = true
	e.Holders = []reason.Reason{reason.RuleForbids.With(why).Then(remedy.Do("to override it this once, add --ignore-rules"))}
}

// eraseFirst erases the tables that need no cleanup before, and cleans up the others. Any earlier commit of ours could make
// a write retry, and the files of its first attempt would be older than the erasure.
func (r *reclaimer) eraseFirst(ctx context.Context, tables []*ReclaimedTable, roomy bool) error {
	for _, t := range tables {
		t.Erasure.first = roomy && t.Before.Orphans == 0 // those could pass for a write in flight
	}
	if err := r.cleanUp(ctx, only(tables, erasedLast)); err != nil {
		return err
	}
	return r.erase(ctx, only(tables, func(t *ReclaimedTable) bool { return t.Erasure.first }))
}

func erasedLast(t *ReclaimedTable) bool { return t.Erasure != nil && !t.Erasure.first }

// erasedWhileWritten reports whether the table is done, since the dead space that it has now came after the command.
func (t *ReclaimedTable) erasedWhileWritten() bool {
	return t.Erasure != nil && t.Erasure.Erased && t.Erasure.written
}

// erase rewrites what has removed values and deletes the old files. That cleanup names what still has some.
func (r *reclaimer) erase(ctx context.Context, tables []*ReclaimedTable) error {
	tables = only(tables, func(t *ReclaimedTable) bool { return t.State == ReclaimPlanned || t.State == ReclaimDone })
	for some := range slices.Chunk(tables, r.roomFor(tables)) {
		for _, t := range some { // the verdict takes the place of the plan's forecast
			t.Erasure.Holders = slices.DeleteFunc(t.Erasure.Holders, func(why reason.Reason) bool { return why.Code == reason.NotErased })
		}
		rewritten := only(some, func(t *ReclaimedTable) bool { return t.Erasure.Rewrites() })
		tasks, err := r.runJobs(ctx, rewritten, func(t *ReclaimedTable) intake.Submission {
			request := t.compaction()
			request.Erase = true
			return request
		})
		if err != nil {
			return err
		}
		for i, t := range rewritten {
			if failure := r.failure(tasks[i]); failure != nil {
				t.Erasure.Holders = append(t.Erasure.Holders, failure.Why)
			} else if j := tasks[i].Job; j != nil && j.Result != nil {
				t.Erasure.covers = j.Result.Figures.Get(job.FigureUnwrittenSince)
			}
		}
		if err := r.cleanUp(ctx, some); err != nil {
			return err
		}
		for _, t := range only(some, func(t *ReclaimedTable) bool { return t.State == ReclaimDone }) {
			r.judgeErasure(t)
		}
	}
	return nil
}

// judgeErasure goes by the last cleanup. What was removed after the compaction had begun is for the next command.
func (r *reclaimer) judgeErasure(t *ReclaimedTable) {
	e, last := t.Erasure, t.lastCleanup
	unerased, unwritten := last.Result.Figures.Get(job.FigureUnerasedSince), last.Result.Figures.Get(job.FigureUnwrittenSince)
	if unwritten == 0 {
		e.Holders = nil // the rewrite that failed or was forbidden was not needed
	}
	for _, notice := range last.Result.Notices() {
		if notice.Code == reason.NotErased {
			e.Holders = append(e.Holders, r.Locate(notice.Reason, text.TableName(last.Target), last.Target.Locator))
		} else if notice.Code == reason.NotChecked && !strings.Contains(t.Message, notice.Detail) {
			t.Message = Joined(t.Message, notice.Line())
		}
	}
	if unwritten != 0 && unwritten <= e.covers {
		e.Holders = append(e.Holders, reason.NotErased.With("another program has brought removed values back, as a restore does").Then(remedy.Do("erase again")))
	}
	e.written = unwritten != 0
	checked := last.Result.Figures.Get(job.FigureErasureChecked) > 0
	e.Erased = checked && len(e.Holders) == 0 && unerased == unwritten
}

// failUnlessErased gives a table that may still have removed values the exit status for that.
func (t *ReclaimedTable) failUnlessErased() {
	if t.Erasure == nil || t.Erasure.Erased || t.State == ReclaimFailed {
		return
	}
	why := reason.NotErased.With(cmp.Or(t.Message, "the worker has not said what is left"))
	if holders := t.Erasure.Holders; len(holders) > 0 {
		why = reason.NotErased.With(holders[0].Text()).Then(holders[0].Step)
	}
	why.Detail = "not erased: " + why.Detail
	t.fail(&exit.Error{Status: exit.NotCommitted, Why: why})
}
