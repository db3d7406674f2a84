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
		Short: "Say which tables below a folder need maintenance, the worst first",
		Long: `Say which tables below a folder need maintenance, the worst first: missing files, vectors or rows that are in no index,
many small fragments, deleted rows. With each come the commands that help. It also names the tables that are mostly dead
space, and what holds that. ADDRESS is a folder, one table, a URI such as s3://lake/db, or a REST catalog's URL.

It needs no master and changes nothing. Of each table it reads the manifest and lists the files: in an object store,
up to 10,000 in each folder. For S3 it takes the credentials and the endpoint that the aws command takes, such as
AWS_PROFILE and AWS_ENDPOINT_URL. If the folder has a journal, a copy of it tells which work its rules were refused.

The 20 worst tables are shown, with -o wide all that need maintenance. -o json has the numbers of every table.

Exit status: 0 all are healthy, 1 failed or a table could not be read, 2 wrong usage, 3 a table needs maintenance.
A compaction or a cleanup counts only under a rule with a retention; otherwise one line says what they would gain.`,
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
