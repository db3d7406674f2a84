package flow

import (
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// ErasedRows is what reclaim --erase --where has found in a table, and what it has done about it.
type ErasedRows struct {
	Planned   []redaction.RowLoss `json:"planned"`             // each branch, tag and pin with its matching rows
	MoreNames int64               `json:"more_names,omitzero"` // for which Planned has no room
	Files     int64               `json:"files_to_rewrite"`    // each is copied once, however many versions have it
	Indexes   int64               `json:"indexes_to_rebuild"`
	Bytes     int64               `json:"bytes_to_write"`   // an estimate
	Possible  bool                `json:"possible"`         // nothing rules the erasure out
	Resumes   bool                `json:"resumes,omitzero"` // an earlier erasure was cut short
	Remarks   []string            `json:"remarks,omitzero"` // what a user might not expect

	Finished bool                `json:"finished"`               // no version has the rows, and no replaced file is left
	Lost     []redaction.RowLoss `json:"lost,omitzero"`          // those that have lost rows, also to that earlier erasure
	Written  int64               `json:"bytes_written,omitzero"` // of data files, blobs and indexes
}

// eraseRows plans the erasure of the rows that match a filter, and carries it out once the user has accepted it.
//
// The rows go first, so that nobody reads them while the old versions are deleted. The second job deals with the versions that
// the cleanup has kept against the plan, and only its word counts.
func (r *reclaimer) eraseRows(ctx context.Context) error {
	if !r.DryRun {
		if err := r.CancelLeftovers(ctx); err != nil {
			return err
		}
	}
	if err := r.planRows(ctx); err != nil {
		return err
	}
	tables := r.result.InState(ReclaimPlanned)
	if err := r.confirm(ctx); err != nil || !r.result.Confirmed {
		return err
	}
	if err := r.runErasures(ctx, tables, true); err != nil {
		return err
	}
	tables = r.result.InState(ReclaimPlanned)
	if err := r.cleanUp(ctx, tables); err != nil {
		return err
	}
	tables = only(tables, func(t *ReclaimedTable) bool { return t.State == ReclaimDone && !t.Erasure.Erased })
	if err := r.runErasures(ctx, tables, false); err != nil {
		return err
	}
	inParallel(len(tables), readsAtOnce, func(i int) { _ = r.recount(ctx, tables[i]) }) // else the cleanup's count stands
	for _, t := range r.result.InState(ReclaimDone) {
		if t.Space().ExpiredVersions > 0 && t.lastCleanup != nil {
			t.Erasure.Rows.Remarks = append(t.Erasure.Rows.Remarks, "old versions stay, without the rows: "+t.lastCleanup.Result.Message)
		}
	}
	return nil
}

// planRows adds to the plan of a cleanup what a worker finds in the versions that stay.
func (r *reclaimer) planRows(ctx context.Context) error {
	if err := r.plan(ctx); err != nil {
		return err
	}
	r.result.Planned = 0
	var searched []*ReclaimedTable
	for _, t := range r.result.Tables {
		t.Erasure = &Erasure{}
		t.Compacts = false
		if t.State == ReclaimNothing || t.State == ReclaimPlanned {
			t.State = ReclaimPlanned
			t.Remark = Remark{}
			t.Protected = false // the versions that a retention keeps are rewritten
			r.checkErasure(ctx, t)
		}
		if t.State == ReclaimPlanned {
			searched = append(searched, t)
		}
	}
	tasks, err := r.runJobs(ctx, searched, func(t *ReclaimedTable) intake.Submission {
		find := r.rowsJob(t, mutation.Find, true)
		find.OrphanAge = r.OrphanAge
		return find
	})
	if err != nil {
		r.result.Tables = nil
		return err
	}
	for i, t := range searched {
		if failure := r.failure(tasks[i]); failure != nil {
			t.fail(failure)
		} else {
			r.takePlan(t, *tasks[i].Job)
		}
		if t.State == ReclaimPlanned {
			r.result.Planned += t.planned()
		}
	}
	return nil
}

// checkErasure fails a table whose erasure the leader would refuse.
func (r *reclaimer) checkErasure(ctx context.Context, t *ReclaimedTable) {
	request := r.rowsJob(t, mutation.Erase, true)
	request.DryRun = true
	_, err := r.Master.Submit(ctx, request)
	if p, refused := tableRefusal(err); refused {
		t.fail(refusalError(p))
		t.Protected = t.Code == reason.RuleForbids
	} else if err != nil {
		t.fail(exit.With(exit.NotCommitted, "%v", err))
	}
}

// rowsJob returns a request with the filter. Before the cleanup, it leaves out the versions which that removes.
func (r *reclaimer) rowsJob(t *ReclaimedTable, kind mutation.Kind, beforeCleanup bool) intake.Submission {
	request := intake.Submission{Mutation: kind, Table: t.cleanup.Table, Where: r.Where}
	request.HeedRules = kind == mutation.Erase && t.cleanup.HeedRules
	if beforeCleanup {
		request.Reclaim = true
		request.OlderThan = t.cleanup.OlderThan
	}
	return request
}

// takePlan reads the result of a FIND. With an obstacle, the table is left as it is.
func (r *reclaimer) takePlan(t *ReclaimedTable, found api.Job) {
	figures := found.Result.Figures
	t.Erasure.Rows = &ErasedRows{
		Planned:   found.Result.Losses,
		MoreNames: figures.Get(redaction.FigureNames) - int64(len(found.Result.Losses)),
		Files:     figures.Get(redaction.FigureFilesToRewrite),
		Indexes:   figures.Get(redaction.FigureIndexesToRebuild),
		Bytes:     figures.Get(redaction.FigureBytesToWrite),
		Possible:  figures.Get(redaction.FigureObstacles) == 0,
		Resumes:   figures.Get(redaction.FigureUnfinished) > 0,
	}
	r.takeNotices(t.Erasure, found)
	if !t.Erasure.Rows.Possible {
		t.failUnlessErased()
	}
}

func (r *reclaimer) takeNotices(e *Erasure, j api.Job) {
	e.Holders = nil
	for _, notice := range j.Result.Notices() {
		if notice.Code == reason.NotErased {
			e.Holders = append(e.Holders, r.Locate(notice.Reason, text.TableName(j.Target), j.Target.Locator))
		} else if !slices.Contains(e.Rows.Remarks, notice.Line()) {
			e.Rows.Remarks = append(e.Rows.Remarks, notice.Line())
		}
	}
}

// runErasures has an ERASE done in each table.
func (r *reclaimer) runErasures(ctx context.Context, tables []*ReclaimedTable, beforeCleanup bool) error {
	tasks, err := r.runJobs(ctx, tables, func(t *ReclaimedTable) intake.Submission { return r.rowsJob(t, mutation.Erase, beforeCleanup) })
	if err != nil {
		for _, t := range tables {
			t.State = ReclaimPlanned
		}
		return err
	}
	for i, t := range tables {
		if failure := r.failure(tasks[i]); failure != nil {
			failure.Why.Step = failure.Why.Step.Or(remedy.Do("run the same command again"))
			t.fail(failure)
			continue
		}
		j := *tasks[i].Job
		e := t.Erasure
		r.takeNotices(e, j)
		if len(j.Result.Losses) > 0 {
			e.Rows.Lost = j.Result.Losses
		}
		e.Rows.Written += j.Result.Figures.Get(job.FigureBytesWritten)
		e.Rows.Finished = j.Result.Figures.Get(redaction.FigureFinished) > 0
		e.Erased = e.Rows.Finished && len(e.Holders) == 0
	}
	return nil
}

// hasKnownHolders reports whether a dry run has found files that the erasure of rows would have to leave.
func (t *ReclaimedTable) hasKnownHolders(o ReclaimOptions) bool {
	return o.DryRun && o.Where != "" && t.Erasure != nil && len(t.Erasure.Holders) > 0
}
