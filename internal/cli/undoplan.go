package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// undoPlan is what an undo would do.
type undoPlan struct {
	Table  string  `json:"table"`
	Effect string  `json:"effect"`
	Undoes api.Job `json:"undoes"`
}

// planUndo fails as the undo would, if the master would refuse it.
func (s *folderSession) planUndo(ctx context.Context, old api.Job) (undoPlan, error) {
	plan := undoPlan{Table: s.nameOf(old.Target), Effect: undoEffect(old), Undoes: old}
	_, err := s.master.Submit(ctx, job.Submission{Mutation: mutation.Undo, Undo: old.ID, DryRun: true})
	p, refused := errors.AsType[*api.Problem](err)
	switch {
	case !refused, passing(err), slices.Contains(sessionRefusals, p.Code):
		return plan, err
	case p.Code == refuse.CodeFenceHeld: // the undo waits for the lock
		return plan, nil
	}
	return plan, (&order{refusal: p}).failure()
}

func undoEffect(old api.Job) string {
	const rowsStay = "; the rows written since stay"
	index := old.Target.IndexName
	switch old.Spec.Mutation {
	case mutation.Repair:
		return "the damage comes back, and the table may not open; stop its writers first. Lost rows that were appended again are then in it twice"
	case mutation.Create:
		return "index " + index + " is dropped" + rowsStay
	case mutation.Drop:
		return "index " + index + " comes back" + rowsStay
	default:
		return "index " + index + " is again as it was before this job" + rowsStay
	}
}

func (p undoPlan) text(out *page) {
	fmt.Fprintf(out, "Undo of job %d, a %s\n", p.Undoes.ID, p.Undoes.Spec.Mutation)
	c := newCard(out)
	c.add("table", p.Table)
	if result := p.Undoes.Result; result != nil {
		c.add("job ended", out.at(result.At))
	}
	c.add("its result", text.Happened(p.Undoes))
	c.add("if undone", p.Effect)
	c.end()
}

func (s *folderSession) previewUndo(ctx context.Context, old api.Job) error {
	plan, err := s.planUndo(ctx, old)
	if err != nil {
		return err
	}
	return s.print(plan, func(out *page) {
		plan.text(out)
		fmt.Fprintf(out, "Nothing was changed. To do it: %s\n", s.undoCommand(old.ID))
	})
}

func (s *folderSession) confirmUndo(ctx context.Context, old api.Job) error {
	plan, err := s.planUndo(ctx, old)
	if err != nil {
		return err
	}
	if err := s.tell(plan.text); err != nil {
		return err
	}
	return s.ask(ctx, confirmation{flag: "yes", states: []string{fmt.Sprintf("This undoes job %d on %s", old.ID, plan.Table)}})
}
