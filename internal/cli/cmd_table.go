package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/value"
)

func (a *cli) tableCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use: "table", SuggestFor: []string{"dataset"}, Short: "List, inspect, optimize, compact and clean up tables",
		Long: `Inspect and maintain tables. Each maintenance command starts an idempotent job on a worker.

` + tableHelp,
		Example: `  lancemaster table list
  lancemaster table show lake/items
  lancemaster table optimize lake/items --wait`,
	}, a.tableListCmd(), a.tableShowCmd(), a.tableInspectCmd(), a.optimizeCmd(), a.compactCmd(), a.cleanupCmd())
}

func (a *cli) optimizeCmd() *cobra.Command {
	return a.upkeepCmd(mutation.Optimize, &cobra.Command{
		Use:   "optimize TABLE [INDEX]",
		Short: "Add new rows to an index, or to all indexes of a table",
		Long: `Add the unindexed rows to an index, or to all indexes of the table, and merge small index segments. This costs far
less than a rebuild.`,
		Example: `  lancemaster table optimize lake/items --wait
  lancemaster table optimize lake/items vec_idx`,
	})
}

func (a *cli) compactCmd() *cobra.Command {
	return a.upkeepCmd(mutation.Compact, &cobra.Command{
		Use:   "compact TABLE",
		Short: "Rewrite small fragments into large ones, and drop deleted rows for good",
		Long: `Merge small fragments, and rewrite fragments in which deleted rows or dropped columns take over 10 %. A compaction
may reorder rows. One job merges one size tier, and leaves out fragments that other writers keep changing. No other
job changes the table's indexes meanwhile.`,
		Example: `  lancemaster table compact lake/items --wait
  lancemaster table compact 'lake/**' --wait`,
	})
}

func (a *cli) cleanupCmd() *cobra.Command {
	return a.upkeepCmd(mutation.Cleanup, &cobra.Command{
		Use:   "cleanup TABLE",
		Short: "Remove old versions of a table, and files that no version needs",
		Long: `Delete old versions of a table, and the files that no version needs. Programs that read a deleted version fail. The
cleanup keeps the versions that a tag, a branch, a job or a clone in any catalog needs. --dry-run counts what would
be deleted.`,
		Example: `  lancemaster table cleanup lake/items --older-than 14d
  lancemaster table cleanup 'lake/**' --dry-run`,
	})
}

// upkeepCmd submits a job that keeps a table healthy.
func (a *cli) upkeepCmd(do mutation.Kind, cmd *cobra.Command) *cobra.Command {
	s, olderThan := submission{Submission: intake.Submission{Mutation: do}}, ""
	cmd.Long += "\n\n" + manyHelp + "\n\n" + waitHelp + "\n\n" + exitWait
	cmd = a.leaf(cmd, func(ctx context.Context, _ *cobra.Command, args []string) error {
		if len(args) > 1 {
			s.IndexName = args[1]
		}
		if err := readSpan("--older-than", olderThan, &s.OlderThan); err != nil {
			return err
		}
		return a.submitSome(ctx, &s, args[0])
	})
	a.jobFlags(cmd, &s)
	if do == mutation.Cleanup {
		cmd.Flags().StringVar(&olderThan, "older-than", "", "the age of the versions to remove, such as 14d; default: 7d, or the table's own retention if that is longer")
		cmd.Flags().BoolVar(&s.FreshHandles, "fresh-handles", false, "applications refresh their handles, so the last version that they wrote may be deleted; default: from the table's rule")
	} else {
		s.readerFlag(cmd)
	}
	return cmd
}

func (a *cli) tableInspectCmd() *cobra.Command {
	var in api.Inspect
	cmd := a.leaf(&cobra.Command{
		Use:   "inspect TABLE",
		Short: "Show a table's version, columns and indexes",
		Long: `Show a table's version, columns and indexes.

` + tableHelp,
		Example: `  lancemaster table inspect lake/items
  lancemaster table inspect ./items.lance --column vec`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		in.Table = args[0]
		return a.inspect(ctx, in, view.Table)
	})
	cmd.Flags().StringVar(&in.Column, "column", "", "show this column's schema contract")
	catalogFlag(cmd, &in.Catalog)
	return a.staleRead(cmd)
}

// readSpan reads a flag that is a length of time. Nothing stands for the default.
func readSpan(flag, text string, to *times.Duration) error {
	if text == "" {
		return nil
	}
	if err := to.UnmarshalText([]byte(text)); err != nil {
		return exit.Usagef("%s: %v", flag, err)
	}
	if *to == 0 {
		return exit.Usagef("%s cannot be 0; leave it out for the default", flag)
	}
	return nil
}

const manyHelp = `TABLE may also be a pattern in quotes, such as 'lake/**'. The matching tables get a job each, up to the quota of
open jobs. With --wait, the remaining tables follow as jobs end. A pattern respects each table's rule: its --never
and --hours, and its retention. To override a rule, name a single table.`

func (a *cli) tableListCmd() *cobra.Command {
	var q report.Query
	var state string
	cmd := a.leaf(&cobra.Command{
		Use:   "list",
		Short: "List tables with their state, size and recall, the worst first",
		Long: `List tables with their state, size and recall, the worst first. Once there is a rule, only the tables under rules
are listed; --state no-rule lists the others.`,
		Example: `  lancemaster table list
  lancemaster table list --search items
  lancemaster table list --sort reclaimable --limit 10`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		if err := readTableQuery(&q, state); err != nil {
			return err
		}
		return show(a, func(c *client.Client) (report.Listing, error) {
			l, err := c.Tables(ctx, q)
			if err == nil && l.Summary.Rules == 0 && q.Condition == "" {
				q.Condition = report.NoRule
				return c.Tables(ctx, q)
			}
			return l, err
		}, func(out *output.Page, l report.Listing) { view.Tables(out, l, q) })
	})
	f := cmd.Flags()
	f.StringVar(&q.Search, "search", "", "only tables with this text in their name")
	f.StringVar(&state, "state", "", "only tables in this state: "+strings.Join(tableStates, ", "))
	f.StringVar(&q.Sort, "sort", "worst", strings.Join(report.Sorts, ", ")+"; the largest first, and the lowest recall")
	f.IntVar(&q.Limit, "limit", 100, "how many tables to list, 1 to 10000")
	a.complete(cmd, "state", tableStates...)
	a.complete(cmd, "sort", report.Sorts...)
	return cmd
}

var tableStates = []string{"attention", "behind", "degraded", "due", "healthy", "no-rule"}

func readTableQuery(q *report.Query, state string) error {
	sort, known := value.Word(q.Sort, report.Sorts...)
	if !known {
		return exit.Usagef("--sort %q is none of %s", q.Sort, strings.Join(report.Sorts, ", "))
	}
	q.Sort, q.Descending = sort, !slices.Contains([]string{"worst", "name", "recall"}, sort)
	for _, c := range report.Conditions {
		if _, is := value.Word(state, string(c), c.Words()); is {
			q.Condition = c
		}
	}
	if state != "" && q.Condition == "" {
		return exit.Usagef("--state %q is none of %s", state, strings.Join(tableStates, ", "))
	}
	return nil
}

func (a *cli) tableShowCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "show TABLE",
		Short: "Show a table's health, its pending maintenance, and what blocks that",
		Long: `Show a table's health, its pending maintenance, and what blocks that maintenance. The table's size is broken down by
what keeps the bytes. The figure for a tag, pin, branch or clone is what releasing it alone would free.

` + tableHelp,
		Example: `  lancemaster table show lake/items`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		table, err := a.table(ctx, args[0])
		if err != nil {
			return err
		}
		return show(a, func(c *client.Client) (report.TableHealth, error) { return c.TableHealthWithSpace(ctx, table) }, view.TableHealth)
	})
}
