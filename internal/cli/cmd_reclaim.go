package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/view"
)

func (a *cli) reclaimCmd() *cobra.Command {
	var session localFlags
	r := &view.Reclaim{Console: a.Console}
	o := &r.Options
	var olderThan, orphanAge, where, whereFile string
	cmd := a.leaf(&cobra.Command{
		Use:        "reclaim TABLES",
		SuggestFor: []string{"free", "vacuum", "gc", "prune", "shrink", "purge", "erase", "cleanup", "clean"},
		Short:      "Free disk space now: delete old versions, and compact",
		Long: `Free disk space now: delete all old versions and orphaned files, and compact where that frees space. The command
shows its plan and asks. It changes no rule, and works on a full disk.

Deleted versions cannot be restored, and earlier jobs can no longer be undone. A program that has a table open can
get "Not found" or a commit conflict until it reopens the table or calls checkout_latest(). With --keep-handles,
only a handle that has missed another writer's commit can get "Not found", unless the table's rule has
--fresh-handles.

The command keeps the versions that tags, branches, clones and unfinished jobs need. The command also respects a
rule's --never, --hours and --keep-versions.

--erase also removes deleted values, overwritten values and dropped columns from every file of the table, including
the files that repairs and unfinished builds have left. If a tag or anything else still holds such values, the
command names it.

--erase --where removes the rows that match a filter from the newest version and from every tag, pin and branch.
Each tag keeps its name and its other rows. The filter is written to no journal, log or transaction. --where-file
also keeps the filter out of the shell's history and the process list. If the command is interrupted, run it again.

` + tablesHelp + `

Exit status: 0 done or nothing to free, 1 failed or declined, 2 wrong usage or no terminal to ask at, 3 a table
could not be cleaned up or erased, or unfinished work left it clearly larger than planned, 5 timed out.`,
		Example: `  lancemaster reclaim ~/tables --dry-run
  lancemaster reclaim ~/tables/items.lance
  lancemaster reclaim ~/tables --erase
  lancemaster reclaim lake/train --erase --where "customer = 42"
  lancemaster reclaim s3://lake/db --older-than 1h --keep-handles --yes`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		o.OrphanAge = flow.DefaultOrphanAge
		o.Confirm = r.Confirm
		s, err := a.session(cmd, &session)
		err = cmp.Or(err, filled(cmd, "older-than", "orphan-age", "where", "where-file"),
			readSpan("--older-than", olderThan, &o.OlderThan), readSpan("--orphan-age", orphanAge, &o.OrphanAge))
		if err != nil {
			return err
		}
		if time.Duration(o.OrphanAge) < time.Second {
			return exit.Usagef("--orphan-age must be at least 1s")
		}
		if o.Erase && (o.KeepHandles || o.OlderThan > 0) {
			return exit.Usagef("--keep-handles and --older-than keep the versions that --erase has to delete; leave them out")
		}
		if err := a.takeFilter(o, where, whereFile); err != nil {
			return err
		}
		result, err := flow.Reclaim(ctx, s, args[0], *o)
		return cmp.Or(r.Result(result), err)
	})
	a.addSessionFlags(cmd, &session, "the time limit")
	f := cmd.Flags()
	f.StringVar(&olderThan, "older-than", "", "delete only versions older than this, such as 1h; default: all but the newest")
	f.StringVar(&orphanAge, "orphan-age", "", "delete uncommitted files once no such file was written for this long; must exceed your longest write; default: 1d")
	f.BoolVar(&o.Erase, "erase", false, "leave no deleted or overwritten value, and no dropped column, in any file")
	f.StringVar(&where, "where", "", "with --erase: erase the rows that match this filter, in Lance's SQL, from every version; - reads it from standard input")
	f.StringVar(&whereFile, "where-file", "", "like --where, but read the filter from this file")
	f.BoolVar(&o.KeepHandles, "keep-handles", false, "protect open handles: keep the last version that an application wrote, and all later versions")
	f.BoolVar(&o.IgnoreRules, "ignore-rules", false, "this once, override the --never, --hours and --keep-versions of rules")
	f.BoolVar(&o.DryRun, "dry-run", false, "show what would be deleted, but change nothing")
	yesFlag(cmd, &r.Yes)
	return cmd
}
