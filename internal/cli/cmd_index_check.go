package cli

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/vectorfile"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

func (a *cli) indexCheckCmd() *cobra.Command {
	s, file := submission{Submission: intake.Submission{Mutation: mutation.Check}}, ""
	cmd := a.leaf(&cobra.Command{
		Use:        "check TABLE [INDEX]",
		SuggestFor: []string{"test", "recall"},
		Short:      "Measure the recall and query time of an index, or of all indexes of a table",
		Long: `Compare the results of an index, or of all indexes of a table, with those of a scan. For a vector index, the check
shows recall@10 with and without filters, the error of the distances, and the effect of query options. The worker
reads the indexed column about once, and writes nothing. A check can run beside other jobs. The command waits unless
you give --wait=false.

By default, the queries are vectors from the table. If your queries are of another kind, as when texts search
images, give --queries with a .npy or Parquet file. A Parquet file must have a single list column, or a column named
after the indexed column or the index. The check uses a sample of 200 vectors, or fewer if they have more than 368
dimensions.

` + tableHelp + "\n\n" + manyHelp + `

Exit status: 0 checked, even if recall is low, 1 failed, 2 wrong usage, 3 not finished, 5 timed out, 6 an index
returns wrong rows, or distances on the wrong scale.`,
		Example: `  lancemaster index check lake/items
  lancemaster index check lake/items vec_idx --filter tenant
  lancemaster index check lake/items vec_idx --queries questions.npy -o json`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			s.IndexName = args[1]
		}
		s.wait = s.wait && (!s.DryRun || cmd.Flags().Changed("wait"))
		if err := filled(cmd, "queries"); err != nil {
			return err
		}
		if s.Filters != nil && len(s.Filters) == 0 {
			return exit.Usagef("--filter is empty; give it a column or leave it out")
		}
		if file != "" {
			if err := a.readQueries(ctx, &s, args[0], file); err != nil {
				return err
			}
		}
		return a.submitSome(ctx, &s, args[0])
	})
	s.wait = true
	a.jobFlags(cmd, &s)
	cmd.Flags().StringVar(&file, "queries", "", "a .npy or Parquet `FILE` with your own query vectors; default: vectors of the table")
	filterFlag(cmd, &s.Filters, "replaces the index's own filters in this check")
	return cmd
}

// readQueries puts a sample of a file's vectors into a request.
func (a *cli) readQueries(ctx context.Context, s *submission, table, file string) error {
	table, err := a.table(ctx, table)
	if err != nil {
		return err
	}
	var names []string
	if err := a.withClient(func(c *client.Client) error {
		t, err := c.Inspect(ctx, api.Inspect{Table: table, Catalog: s.Catalog})
		for _, x := range t.Indexes {
			if s.IndexName == "" || indextype.NormalizeName(x.Name) == indextype.NormalizeName(s.IndexName) {
				names = append(names, x.Path, x.Name)
			}
		}
		return err
	}); err != nil && flow.IsPattern(table) {
		return exit.Usagef("--queries is for one table, not for a pattern")
	} else if err != nil {
		return err
	}
	sample, err := vectorfile.Read(file, names)
	if err != nil {
		return exit.Usagef("--queries %s: %v", file, err)
	}
	if s.Queries = fitting(sample.Vectors); int64(len(s.Queries)) < sample.Total {
		a.Note("%d of the %d vectors in %s are sent", len(s.Queries), sample.Total, file)
	}
	return nil
}

// fitting thins out vectors whose numbers are so long in JSON that the master would refuse the request.
func fitting(all [][]float32) [][]float32 {
	const room = api.MaxBody - 16<<10 // the rest is for the other fields
	body, _ := json.Marshal(all)      //nolint:errchkjson // the numbers are finite
	if len(body) <= room || len(all) == 1 {
		return all
	}
	kept := make([][]float32, max(len(all)*room/len(body), 1))
	for i := range kept {
		kept[i] = all[i*len(all)/len(kept)]
	}
	return fitting(kept)
}
