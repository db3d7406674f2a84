package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func (a *cli) tableCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use: "table", Aliases: []string{"dataset"}, Short: "Look at a Lance table, and keep it healthy",
		Long: `Look at a Lance table as a master sees it, and keep it healthy. Maintenance is a job for a lancemaster worker, and is
idempotent.

` + tableHelp + ".",
		Example: `  lancemaster table list
  lancemaster table show lake/items
  lancemaster table optimize lake/items --wait`,
	}, a.tableListCmd(), a.tableShowCmd(), a.tableInspectCmd(), a.optimizeCmd(), a.compactCmd(), a.cleanupCmd())
}

func (a *cli) optimizeCmd() *cobra.Command {
	return a.upkeepCmd(mutation.Optimize, &cobra.Command{
		Use:   "optimize TABLE [INDEX]",
		Short: "Add new rows to an index, or to all indexes of a table",
		Long: `Add the unindexed rows to an index, or to all indexes of the table, one after the other. This costs
far less than a rebuild. Small segments, and the newest of similar size, are merged.`,
		Example: `  lancemaster table optimize lake/items --wait
  lancemaster table optimize lake/items vec_idx`,
	})
}

func (a *cli) compactCmd() *cobra.Command {
	return a.upkeepCmd(mutation.Compact, &cobra.Command{
		Use:   "compact TABLE",
		Short: "Rewrite small fragments into large ones, and drop deleted rows for good",
		Long: `Rewrite small fragments into large ones, and those with more than 10 % deleted rows. It runs alone: no index of the
table is changed meanwhile. Fragments that others keep changing are left out. One job merges one size tier, and may
reorder rows.`,
		Example: `  lancemaster table compact lake/items --wait
  lancemaster table compact 'lake/**' --wait`,
	})
}

func (a *cli) cleanupCmd() *cobra.Command {
	return a.upkeepCmd(mutation.Cleanup, &cobra.Command{
		Use:   "cleanup TABLE",
		Short: "Remove old versions of a table, and files that no version needs",
		Long: `Remove old versions of a table, and files that no version needs. Readers of a removed version fail. Versions with a
tag stay, and so do those that a branch, a clone in any catalog, or a job needs. --dry-run counts what would go.`,
		Example: `  lancemaster table cleanup lake/items --older-than 14d
  lancemaster table cleanup 'lake/**' --dry-run`,
	})
}

// upkeepCmd submits a job that keeps a table healthy.
func (a *cli) upkeepCmd(do mutation.Kind, cmd *cobra.Command) *cobra.Command {
	s, olderThan := submission{Submission: job.Submission{Mutation: do}}, ""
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
		cmd.Flags().StringVar(&olderThan, "older-than", "", "the age of the versions to remove, such as 14d; default: 7d")
		cmd.Flags().BoolVar(&s.FreshHandles, "fresh-handles", false, "no application has an old version open, so the last one that it wrote may go, too; default: what the table's rule says")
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
		Long: `Show a table's version, columns and indexes, as the leader reads them. With --column also that column's schema
contract, as an index job carries it.

` + tableHelp + ".",
		Example: `  lancemaster table inspect lake/items
  lancemaster table inspect ./items.lance --column vec`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		in.Table = args[0]
		return a.inspect(ctx, in, tableCard)
	})
	cmd.Flags().StringVar(&in.Column, "column", "", "show this column's schema contract")
	catalogFlag(cmd, &in.Catalog)
	return a.staleRead(cmd)
}

func tableCard(out *page, d api.Table) {
	fmt.Fprintf(out, "%s\n", d.Locator)
	c := newCard(out)
	c.addf("version", "%d, written %s", d.Version, out.at(d.At))
	c.add("schema contract", d.SchemaContract)
	c.end()
	fmt.Fprintln(out)
	t := newTable(out, "ID", "PARENT", "NULLABLE", "TYPE", "NAME")
	for _, f := range d.Fields {
		parent := ""
		if f.ParentID >= 0 {
			parent = fmt.Sprint(f.ParentID)
		}
		t.row(f.ID, parent, yesNo(f.Nullable), f.Type, f.Name)
	}
	t.end()
	if len(d.Indexes)+len(d.Held) > 0 {
		fmt.Fprintln(out)
		indexTable(out, d)
	}
}

// readSpan reads a flag that is a length of time. Nothing stands for the default.
func readSpan(flag, text string, to *times.Duration) error {
	if text == "" {
		return nil
	}
	if err := to.UnmarshalText([]byte(text)); err != nil {
		return usagef("%s: %v", flag, err)
	}
	if *to == 0 {
		return usagef("%s cannot be 0; leave it out for the default", flag)
	}
	return nil
}
