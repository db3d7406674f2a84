package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
)

func (a *cli) undoCmd() *cobra.Command {
	var session localFlags
	var dryRun, yes bool
	cmd := a.leaf(&cobra.Command{
		Use:        "undo JOB [DIR|URI]",
		SuggestFor: []string{"revert", "rollback"},
		Short:      "Undo a repair, or the build or drop of an index",
		Long: `Undo a repair, or the build, rebuild or drop of an index. Rows that were written since the job stay, and no rule
repeats the job. An undo needs the old files, so it works only until a cleanup deletes them. Undoing a repair brings
the damage back.

JOB is the number that "run", "repair" or "job list" prints. In a terminal, the command shows its plan and asks.
Without a terminal, it does not ask. --dry-run shows the plan, but does not check whether the table still allows the
undo.

DIR or URI is the folder in which the job ran. Without it, the command looks for the job on the running master, or
else in the journal of the current folder.

Exit status: 0 undone, now or before, 1 failed or declined, 2 wrong usage, 3 refused or not finished, 5 timed out.`,
		Example: `  lancemaster undo JOB
  lancemaster undo JOB ~/tables --dry-run`,
	}, onJob(func(ctx context.Context, cmd *cobra.Command, id job.ID, rest []string) error {
		s, err := a.session(cmd, &session)
		if err != nil {
			return err
		}
		o := flow.UndoOptions{Job: id, Folder: rest, DryRun: dryRun}
		if !yes && a.Interactive() {
			o.Confirm = a.confirmUndo
		}
		plan, undo, err := flow.Undo(ctx, s, o)
		switch {
		case undo != nil:
			return cmp.Or(a.Print(undo, func(out *output.Page) { view.Undone(out, plan, *undo, s.Flags) }), err)
		case err != nil:
			return err
		}
		return a.Print(plan, func(out *output.Page) {
			view.UndoPlan(out, plan)
			out.Printf("Nothing was changed. To do it: %v\n", s.UndoCommand(id))
		})
	}))
	a.addSessionFlags(cmd, &session, "the time limit")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be undone, but change nothing")
	yesFlag(cmd, &yes)
	return cmd
}

func (a *cli) confirmUndo(ctx context.Context, plan *flow.UndoPlan) error {
	if err := a.Show(func(out *output.Page) { view.UndoPlan(out, plan) }); err != nil {
		return err
	}
	return a.Confirm(ctx, false, fmt.Sprintf("This undoes job %d on %s", plan.Undoes.ID, plan.Table))
}
