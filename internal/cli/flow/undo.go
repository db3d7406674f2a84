package flow

import (
	"context"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// UndoPlan is what an undo would do.
type UndoPlan struct {
	Table  string  `json:"table"`
	Effect string  `json:"effect"`
	Undoes api.Job `json:"undoes"`
}

// UndoOptions say which job to take back.
type UndoOptions struct {
	Job     job.ID
	Folder  []string // where it ran, if the user has said so
	DryRun  bool
	Confirm func(context.Context, *UndoPlan) error // nil: nobody is asked
}

// Undo takes back a job, and returns the job that has done so. A dry run returns only the plan.
func Undo(ctx context.Context, s *Session, o UndoOptions) (plan *UndoPlan, undo *api.Job, _ error) {
	s.Need = local.OldJournal
	find := func(ctx context.Context) error { return s.FindMasterOfJob(ctx, o.Folder) }
	err := s.Run(ctx, find, func(ctx context.Context) (err error) {
		plan, err = s.planUndo(ctx, o.Job, o.DryRun || o.Confirm != nil)
		if err != nil || o.DryRun {
			return err
		}
		if o.Confirm != nil {
			if err := o.Confirm(ctx, plan); err != nil {
				return err
			}
		}
		undo, err = s.undo(ctx, o.Job)
		return err
	})
	return plan, undo, err
}

// planUndo reads the job. With check, it fails as the undo would if the master would refuse that.
func (s *Session) planUndo(ctx context.Context, id job.ID, check bool) (*UndoPlan, error) {
	old, err := s.Master.Job(ctx, id)
	if hasCode(err, refuse.CodeNotFound) {
		where := "the master at " + s.Address
		if s.Own != nil {
			where = "the journal in " + s.Data
		}
		return nil, exit.With(exit.Failed, "%s has no job %d, or no longer", where, id).Next(local.OtherJournal)
	}
	if err != nil {
		return nil, err
	}
	// Each journal counts its jobs from 1, and that of a copied folder has the jobs of the original.
	if table := s.PlaceOf(old.Target.DisplayName(), old.Target.Locator); s.Folder != "" && !s.Folder.Has(table) {
		return nil, exit.With(exit.Failed, "job %d was on %s, which is not in %s; nothing was changed", id, table, s.Folder).Next(s.otherFolder(old.Target))
	}
	if check {
		_, err := s.Master.Submit(ctx, intake.Submission{Mutation: mutation.Undo, Undo: id, DryRun: true})
		p, refused := tableRefusal(err)
		if refused && p.Code != refuse.CodeFenceHeld { // the undo waits for the lock
			return nil, refusalError(p)
		}
		if !refused && err != nil {
			return nil, err
		}
	}
	return &UndoPlan{Table: s.NameOf(old.Target), Effect: undoEffect(old), Undoes: old}, nil
}

// otherFolder is the next step if a job was on a table outside the session's folder.
func (s *Session) otherFolder(table job.Target) string {
	if table.Catalog != s.Catalog.Name || uri.Within(table.Locator, s.Catalog.Root) {
		return local.OtherJournal
	}
	return "this journal was copied or moved here, and an undo would change the table at the job's own path; undo it there, or move the folder back first"
}

func (s *Session) undo(ctx context.Context, id job.ID) (*api.Job, error) {
	if err := s.CancelLeftovers(ctx); err != nil {
		return nil, err
	}
	t := &task{request: intake.Submission{Mutation: mutation.Undo, Undo: id}}
	if err := s.carryOut(ctx, t); err != nil {
		return nil, err
	}
	failure := s.failure(t)
	if failure == nil {
		return t.Job, nil
	}
	if t.Job != nil {
		failure.Why.Detail = "nothing was undone: " + failure.Why.Text()
	}
	return t.Job, failure
}

func undoEffect(old api.Job) string {
	const rowsStay = "; the rows written since stay"
	index := old.Target.IndexName
	switch old.Spec.Mutation {
	case mutation.Repair:
		if old.OnlyLateDeletes() {
			return "the rows that it has deleted come back and stay, also beside those that had replaced them"
		}
		return "the damage comes back, and the table may not open; stop its writers first. Lost rows that were appended again are then in it twice"
	case mutation.Create:
		return "index " + index + " is dropped" + rowsStay
	case mutation.Drop:
		return "index " + index + " comes back" + rowsStay
	default:
		return "index " + index + " is again as it was before this job" + rowsStay
	}
}
