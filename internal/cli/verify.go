package cli

import (
	"context"

	"github.com/spf13/cobra"
)

func (a *cli) verifyCmd() *cobra.Command {
	v := a.newVerification()
	cmd := a.leaf(&cobra.Command{
		Use:        "verify TABLES",
		SuggestFor: []string{"check", "fsck", "validate"},
		Short:      "Look for damaged files in tables, and say how to repair them",
		Long: `Look for damaged files in tables. It says which rows and versions they affect, and what a repair would do and lose. It
changes no table, and works on tables that do not open, and on a read-only backup.

It checks the structure: manifests, the sizes and footers of data files, deletion files, index files, tags and branches.
--read-data also decodes rows and blobs, and queries the indexes. Files in which the last check found damage are always
decoded. Lance has no checksums for data, so a changed value that still decodes cannot be found.

Where a table's key is known, from its rule, its schema or its upserts, it also counts duplicate keys. They are no
damage, and it removes none.

` + tablesHelp + `

Exit status: 0 no damage found, 1 failed, 2 wrong usage, 3 a check was refused or did not finish, 5 timed out,
6 damage found.`,
		Example: `  lancemaster verify ~/tables
  lancemaster verify ~/tables/items.lance --read-data
  lancemaster verify s3://lake/db --read-data=10% -o json
  lancemaster verify 'lake/**' --addr master:8030`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		if err := v.prepare(args[0]); err != nil {
			return err
		}
		return v.run(ctx, v.findMaster, v.onlyVerify)
	})
	v.addFlags(cmd)
	return cmd
}

func (v *verification) onlyVerify(ctx context.Context) error {
	return v.end(ctx, v.verify(ctx), v.verifyText)
}
