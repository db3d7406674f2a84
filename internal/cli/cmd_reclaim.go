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
		Short:      "Free disk space now: delete old versions and orphaned files, and compact",
		Long: `Free disk space now, once: delete all old versions and the files that no version names, compact, and delete what that
has replaced. It shows what would go and asks; a script gives --yes. It changes no rule, and works on a full disk.

The deleted versions cannot be restored, and no earlier job can be undone. A program that has a table open can get
"Not found" or a commit conflict, until it reopens it or calls checkout_latest(). With --keep-handles, only a handle
that has missed another writer's commit can get "Not found", unless the table's rule says --fresh-handles.

It keeps what tags, branches, clones and unfinished jobs need. It also follows the --never, --hours and --keep-versions
of a rule. It compacts only where that frees space at once.

With --erase, no deleted or overwritten value and no dropped column stays in any file of the table. It rewrites the
fragments and indexes that may have some, whatever that frees, and deletes what repairs and unfinished builds have
left. It names all that still holds such values, as a tag does.

With --erase --where, the rows that match a filter go from the newest version and from every tag, pin and branch, and
their values from every file. Each tag keeps its name and its other rows. The filter reaches no journal, log or
transaction; --where-file also keeps it out of the shell's history and the list of processes. If the command is cut
short, run it again.

` + tablesHelp + `

Exit status: 0 done or nothing to free, 1 failed or declined, 2 wrong usage or no terminal to ask at, 3 a table could
not be cleaned up or erased, or work was left so that it has shrunk clearly less than planned, 5 timed out.`,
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
	f.StringVar(&orphanAge, "orphan-age", "", "delete uncommitted files once none was written for this long; it must exceed your longest write; default: 1d")
	f.BoolVar(&o.Erase, "erase", false, "leave no deleted or overwritten value, and no dropped column, in any file")
	f.StringVar(&where, "where", "", "with --erase: erase the rows that match this filter, in Lance's SQL, from every version; - reads it from standard input")
	f.StringVar(&whereFile, "where-file", "", "the same with the filter in this file")
	f.BoolVar(&o.KeepHandles, "keep-handles", false, "keep the last version that an application wrote and all later ones, for the handles that have seen that write")
	f.BoolVar(&o.IgnoreRules, "ignore-rules", false, "this once, override the --never, --hours and --keep-versions of rules")
	f.BoolVar(&o.DryRun, "dry-run", false, "show what would be deleted, but change nothing")
	yesFlag(cmd, &r.Yes)
	return cmd
}
