package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func (a *cli) undoCmd() *cobra.Command {
	s := &folderSession{cli: a, needs: oldJournal, resumes: "run it again"}
	var dryRun, yes bool
	cmd := a.leaf(&cobra.Command{
		Use:        "undo JOB [DIR|URI]",
		SuggestFor: []string{"revert", "rollback"},
		Short:      "Take back a build, a rebuild or a drop of an index, or a repair",
		Long: `Take back a build, a rebuild or a drop of an index, or a repair. The rows that were written since stay. It needs the old
files, so it works until a cleanup removes them. A rule does not redo what was undone. To undo a repair brings the
damage back. What cannot be undone is refused with the reason.

JOB is the number that run or repair prints, or one from lancemaster job list. At a terminal, undo shows the job and
what it will do, and asks. Without a terminal it does not ask. --dry-run shows the same; whether the table still allows
the undo is checked only when it runs.

DIR or URI is where the job ran, as for lancemaster run or repair. Without it, the job is one of the master that other
commands call, or if there is none, of the journal of the current folder.

Exit status: 0 undone, now or before, 1 failed or declined, 2 wrong usage, 3 refused or not finished, 5 timed out.`,
		Example: `  lancemaster undo JOB
  lancemaster undo JOB ~/tables --dry-run`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		if err := s.checkFlags(); err != nil {
			return err
		}
		find := func(ctx context.Context) error { return s.findMasterOfJob(ctx, args[1:]) }
		return s.run(ctx, find, func(ctx context.Context) error { return s.undo(ctx, id, dryRun, yes) })
	})
	s.addFlags(cmd, "the time limit")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be undone, but change nothing")
	yesFlag(cmd, &yes)
	return cmd
}

// findMasterOfJob connects to the master of the folder, if one is given.
func (s *folderSession) findMasterOfJob(ctx context.Context, given []string) (err error) {
	switch {
	case len(given) > 0 && !isFolder(given[0]) && lance.WasSetAside(given[0]):
		var locator string
		locator, err = scanLocator(given[0])
		s.folder = folder(locator)
		s.bare = true
	case len(given) > 0:
		err = s.enter(ctx, given[0])
	case s.local.data != "":
		return usagef("--data needs the folder of the journal's tables, too: give it after the job")
	case s.access.namesMaster(), listens(ctx, defaultAddress):
		s.master, err = s.dial()
		return err
	default:
		if err = s.enter(ctx, "."); err == nil {
			s.folder, _, err = s.nearestJournal(s.folder)
		}
	}
	if err != nil {
		return err
	}
	return s.findMaster(ctx)
}

func (s *folderSession) undo(ctx context.Context, id job.ID, dryRun, yes bool) error {
	old, err := s.master.Job(ctx, id)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeNotFound {
		where := "the master at " + s.address
		if s.own != nil {
			where = "the journal in " + s.data
		}
		return &statusError{status: exitFailed, message: fmt.Sprintf("%s has no job %d, or no longer", where, id), next: otherJournal}
	}
	if err != nil {
		return err
	}
	// Each journal counts its jobs from 1, and that of a copied folder has the jobs of the original.
	if table := folder(old.Target.Locator); s.folder != "" && !s.folder.has(table) {
		return &statusError{status: exitFailed, message: fmt.Sprintf("job %d was on %s, which is not in %s; nothing was changed", id, table, s.folder), next: otherJournal}
	}
	if dryRun {
		return s.previewUndo(ctx, old)
	}
	if !yes && s.interactive() {
		if err := s.confirmUndo(ctx, old); err != nil {
			return err
		}
	}
	if err := s.cancelLeftovers(ctx); err != nil {
		return err
	}
	o := &order{request: job.Submission{Mutation: mutation.Undo, Undo: id}}
	if err := s.carryOut(ctx, o); err != nil {
		return err
	}
	failure := o.failure()
	if o.job != nil {
		if err := s.print(o.job, func(out *page) { s.undoneText(out, old, *o.job) }); err != nil {
			return err
		}
	}
	if failure == nil {
		return nil
	}
	if o.job != nil && !strings.HasPrefix(failure.message, fmt.Sprintf("job %d ", id)) {
		failure.message = fmt.Sprintf("job %d was not undone: %s", id, failure.message)
	}
	return failure
}

func (s *folderSession) undoneText(out *page, old, undo api.Job) {
	if !undo.WentWell() {
		return
	}
	table := s.nameOf(old.Target)
	fmt.Fprintf(out, "%s: %s\n", table, text.Happened(undo))
	if old.Spec.Mutation == mutation.Repair {
		fmt.Fprintf(out, "To see the damage: lancemaster verify %s%s\n", safetext.Quoted(table), s.sameMaster())
	}
}

func (s *folderSession) undoCommand(id job.ID) string {
	command := fmt.Sprintf("lancemaster undo %d", id)
	if s.findsByFolder() {
		command += " " + safetext.Quoted(s.folder.String())
	}
	return command + s.sameMaster()
}
