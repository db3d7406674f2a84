package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func (a *cli) indexCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "index",
		Short: "Create, replace, check, drop and list indexes",
		Long: `Create, replace, check, drop and list the indexes of a table. Each change is a job that a worker runs.

` + tableHelp,
		Example: `  lancemaster index create lake/items vec --wait
  lancemaster index check lake/items
  lancemaster index list lake/items
  lancemaster index drop lake/items vec_idx`,
	}, a.indexCreateCmd(), a.indexCheckCmd(), a.indexDropCmd(), a.indexListCmd())
}

func (a *cli) indexCreateCmd() *cobra.Command {
	var (
		s       submission
		set     []string
		replace bool
		goal    rule.IndexGoal
	)
	cmd := a.leaf(&cobra.Command{
		Use:        "create TABLE COLUMN",
		SuggestFor: []string{"add", "build"},
		Short:      "Create or replace an index",
		Long: `Create an index on a column. The worker tests the index before the commit, and rejects it if it returns wrong rows
or misses --recall or --max-size. --dry-run estimates the time, memory and size.

Without --type and --set, the worker chooses the index from a sample of the column. A vector index then returns
exact distances, and has a recall@10 of at least 0.95 under any filter. The index is compressed only if the full
vectors exceed --max-size. With --type or --set, you get exactly that index, and a warning if its recall is low.

A query that names no metric uses the metric of the index, or l2 if there is no index. So give --metric only if your
queries really send that metric, or their scores will change. Some libraries have a cosine setting that they never
send.

--replace rebuilds an existing index with the same type and parameters, except that the number of partitions follows
the table's size. To change the index, give other parameters, or --recall, --filter or --max-size. The new index
must meet the old recall target, also under the old filters unless you give --filter ''. If the worker chose the old
type, it chooses again when the index has filters or gets another --metric.

` + tableHelp + "\n\n" + waitHelp + "\n\n" + exitWait,
		Example: `  lancemaster index create lake/items vec --filter tenant --wait
  lancemaster index create lake/items vec --recall 0.97 --max-size 25% --replace
  lancemaster index create ./items.lance title --type bitmap --name by_title --wait
  lancemaster index create lake/items vec --type ivf_pq --set num_partitions=64`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) (err error) {
		s.Column = args[1]
		s.Mutation = mutation.Create
		if replace {
			s.Mutation = mutation.Replace
		}
		if replace && s.IfNotExists {
			return exit.Usagef("--replace and --if-not-exists exclude each other")
		}
		if s.Properties, err = parsePairs("--set", set); err != nil {
			return err
		}
		if err := s.aim(goal); err != nil {
			return err
		}
		return a.submit(ctx, &s, args[0])
	})
	a.goalFlags(cmd, &goal)
	f := cmd.Flags()
	f.StringVar(&s.IndexName, "name", "", "the index's name; default: COLUMN_idx")
	f.StringVar(&s.IndexType, "type", "", "the index's type, such as btree; default: the worker chooses")
	f.StringArrayVar(&set, "set", nil, "KEY=VALUE, a parameter of the index; may be repeated")
	f.StringVar(&s.Engine, "engine", "", "ray: only on a worker that spreads builds over a Ray cluster; default: any worker")
	a.complete(cmd, "engine", job.EngineRay)
	s.readerFlag(cmd)
	f.BoolVar(&replace, "replace", false, "replace the index if it exists")
	f.BoolVar(&s.IfNotExists, "if-not-exists", false, "do nothing if the index exists")
	a.submissionFlags(cmd, &s)
	f.StringVar(&s.SchemaContract, "schema-contract", "", "the column's schema at --dataset-version, as JSON or @FILE")
	return cmd
}

func (a *cli) indexDropCmd() *cobra.Command {
	var s submission
	cmd := a.leaf(&cobra.Command{
		Use:   "drop TABLE NAME",
		Short: "Drop an index",
		Long: `Drop an index. NAME is not case-sensitive.

` + tableHelp + "\n\n" + waitHelp + "\n\n" + exitWait,
		Example: `  lancemaster index drop lake/items vec_idx
  lancemaster index drop lake/items vec_idx --if-exists --wait`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		s.Mutation, s.IndexName = mutation.Drop, args[1]
		return a.submit(ctx, &s, args[0])
	})
	cmd.Flags().BoolVar(&s.IfExists, "if-exists", false, "do nothing if the index is missing")
	a.submissionFlags(cmd, &s)
	return cmd
}

func (a *cli) indexListCmd() *cobra.Command {
	var in api.Inspect
	cmd := a.leaf(&cobra.Command{
		Use:   "list TABLE",
		Short: "List a table's indexes, and the jobs that lock them",
		Long: `List the indexes of a table's newest version, and the jobs that lock them. An index that is still being created has
no type.

RECALL comes from the build or the last check, and "filtered" is the recall under the worst filter. EARLIER has the
previous measurements, the oldest first.

` + tableHelp,
		Example: `  lancemaster index list lake/items`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		in.Table = args[0]
		return a.inspect(ctx, in, view.Indexes)
	})
	catalogFlag(cmd, &in.Catalog)
	return a.staleRead(cmd)
}

func (a *cli) inspect(ctx context.Context, in api.Inspect, render func(*output.Page, api.Table)) (err error) {
	if in.Table, err = a.table(ctx, in.Table); err != nil {
		return err
	}
	return show(a, func(c *client.Client) (api.Table, error) { return c.Inspect(ctx, in) }, render)
}
