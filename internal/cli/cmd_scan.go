package cli

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
)

// journalTime bounds what a scan spends on the copy of a journal.
const journalTime = 30 * time.Second

func (a *cli) scanCmd() *cobra.Command {
	var listing bool
	flags := localFlags{limit: journalTime, level: "error"}
	cmd := a.leaf(&cobra.Command{
		Use:   "scan ADDRESS",
		Short: "Show which tables need maintenance, and change nothing",
		Long: `Show which tables need maintenance, and the commands that help. The scan finds missing files, unindexed vectors and
rows, small fragments, deleted rows and wasted space. ADDRESS is a folder, one table, a URI such as s3://lake/db, or
a REST catalog's URL.

The command needs no master and changes nothing. It reads each table's manifest, and lists its files: in an object
store, up to 10,000 in each folder. For S3, the scan finds credentials as the aws command does, for example in
AWS_PROFILE and AWS_ENDPOINT_URL. If the folder has a journal, the scan also shows the work that was refused.

The output has the 20 worst tables. -o wide shows all tables that need maintenance, and -o json the numbers of every
table.

Exit status: 0 all tables are healthy, 1 failed or a table could not be read, 2 wrong usage, 3 a table needs
maintenance. A table that only needs a compaction or a cleanup counts as healthy, unless its rule has a retention.`,
		Example: `  lancemaster scan ~/tables
  lancemaster scan s3://lake/db --listing
  lancemaster scan s3://lake -o json
  lancemaster scan https://catalog.example.com --option rest.header.x-api-key=env:CATALOG_KEY`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		s, err := a.session(cmd, &flags)
		if err != nil {
			return err
		}
		locator, err := local.Locator(args[0])
		if err != nil {
			return err
		}
		s.Flags = optionFlags(flags.catalog) // no flag of a master counts here
		s.Folder = local.Folder(locator)
		s.FindService(ctx)
		result, err := flow.Scan(ctx, s, listing, view.ScanProgress(a.Console))
		if result == nil {
			return err
		}
		return cmp.Or(a.Print(result, func(out *output.Page) { view.Scan(out, result) }), err)
	})
	cmd.Flags().BoolVar(&listing, "listing", false, "also list all files of each table, to say how much space can be freed")
	restOptionFlag(cmd, &flags)
	return cmd
}
