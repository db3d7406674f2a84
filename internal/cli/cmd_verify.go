package cli

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/value"
)

func (a *cli) verifyCmd() *cobra.Command {
	var v verifyFlags
	cmd := a.leaf(&cobra.Command{
		Use:        "verify TABLES",
		SuggestFor: []string{"check", "fsck", "validate"},
		Short:      "Check tables for damaged files",
		Long: `Check tables for damaged files. The report says which rows and versions are affected, and what a repair would do and
lose. The command changes no table. It also works on a table that does not open, and on a read-only backup.

A verification checks manifests, the sizes and footers of data files, deletion files, index files, tags and
branches. --read-data also decodes rows and blobs, and queries the indexes. A file in which the last check found
damage is always decoded. Lance has no checksums for data, so a changed value that still decodes goes unnoticed.

If a table's key is known from its rule, its schema or its upserts, the command also counts duplicate keys.
Duplicates do not count as damage.

` + tablesHelp + `

Exit status: 0 no damage found, 1 failed, 2 wrong usage, 3 a check was refused or did not finish, 5 timed out, 6
damage found.`,
		Example: `  lancemaster verify ~/tables
  lancemaster verify ~/tables/items.lance --read-data
  lancemaster verify s3://lake/db --read-data=10% -o json
  lancemaster verify 'lake/**' --addr master:8030`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		return a.verify(ctx, cmd, &v, args[0])
	})
	a.addVerifyFlags(cmd, &v)
	return cmd
}

func (a *cli) repairCmd() *cobra.Command {
	var v verifyFlags
	var strategy string
	var dryRun bool
	strategies := []string{string(integrity.Rollback), string(integrity.DropFragments)}
	cmd := a.leaf(&cobra.Command{
		Use:        "repair TABLES",
		SuggestFor: []string{"fix", "recover"},
		Short:      "Repair damaged tables, with the least data loss",
		Long: `Repair damaged tables with the least data loss. The command verifies the tables, shows its plan with the rows that
would be lost, and asks. If the loss has changed by the time you confirm, nothing is repaired. A repair deletes no
file, and prints the command that undoes it.

Damaged files are restored from --from, from a versioned S3 bucket, or from an older version of the table. Damaged
indexes and manifests are rebuilt, and an empty NAME.lance folder is set aside. If rows cannot be restored, the
repair either rolls back to the newest intact version, or drops the damaged fragments.

If --from is a folder of tables, each table uses the copy with the same relative path, if there is one.

` + tablesHelp + `

Exit status: 0 repaired or no damage found, 1 failed or declined, 2 wrong usage or no terminal to ask at, 3 a job
was refused or did not finish, 5 timed out, 6 damage remains, also after --dry-run.`,
		Example: `  lancemaster repair ~/tables/items.lance
  lancemaster repair ~/tables/items.lance --from /backup/items.lance
  lancemaster repair ~/tables --from s3://backup/tables
  lancemaster repair s3://lake/db --read-data --dry-run
  lancemaster repair lake/items --strategy rollback --yes`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		word, known := value.Word(strategy, strategies...)
		if !known && strategy != "" {
			return exit.Usagef("--strategy %q is not rollback or drop-fragments", strategy)
		}
		v.options.Strategy = integrity.Strategy(word)
		v.repair = !dryRun
		return a.verify(ctx, cmd, &v, args[0])
	})
	a.addVerifyFlags(cmd, &v)
	cmd.Flags().StringVar(&strategy, "strategy", "", "rollback or drop-fragments, for rows that cannot be brought back; default: the one with the least data loss")
	a.complete(cmd, "strategy", strategies...)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the plan, but change nothing")
	yesFlag(cmd, &v.yes)
	return cmd
}

const tablesHelp = `TABLES is a table's path, a folder of tables, a URI such as s3://lake/db, or a pattern in quotes, such as
'~/tables/logs_*'. With a path or a URI, the command needs no running master, creates no rule, and starts no other
maintenance. If a master runs, TABLES may also be CATALOG/NAME, or a pattern such as 'lake/**'.`

// verifyFlags are those of verify and repair.
type verifyFlags struct {
	session     localFlags
	readData    string
	options     integrity.Options
	repair, yes bool
}

func (a *cli) addVerifyFlags(cmd *cobra.Command, v *verifyFlags) {
	f := cmd.Flags()
	f.StringVar(&v.readData, "read-data", "", "also decode the rows and query the indexes: all, or with = a `SHARE` of them, as --read-data=10%")
	f.Lookup("read-data").NoOptDefVal = "100%"
	f.StringVar(&v.options.Copy, "from", "", "a `COPY` of the table or of a folder of tables, as a path or a URI, from which a repair takes damaged files")
	a.addSessionFlags(cmd, &v.session, "the time limit")
	counted := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		for _, arg := range args {
			if _, err := value.Share(arg); err == nil && cmd.Flags().Changed("read-data") && !local.IsFolder(arg) {
				return exit.Usagef("a share needs an equals sign: write --read-data=%s", arg).Of(cmd)
			}
		}
		return counted(cmd, args)
	}
}

func (a *cli) verify(ctx context.Context, cmd *cobra.Command, v *verifyFlags, tables string) error {
	s, err := a.session(cmd, &v.session)
	if err := cmp.Or(err, filled(cmd, "read-data", "from", "strategy")); err != nil {
		return err
	}
	if v.readData != "" {
		if v.options.ReadShare, err = value.Share(strings.Replace(v.readData, "all", "100%", 1)); err != nil {
			return exit.Usagef("--read-data: %v", err)
		}
	}
	if v.options.Copy != "" {
		if v.options.Copy, err = a.copyLocator(v.options.Copy); err != nil {
			return err
		}
	}
	shown := &view.Verify{Console: a.Console, Options: v.options, Yes: v.yes}
	confirm := shown.Confirm
	if !v.repair {
		confirm = nil
	}
	result, err := flow.Verify(ctx, s, tables, v.options, confirm)
	return cmp.Or(shown.Result(result), err)
}

func (a *cli) copyLocator(from string) (string, error) {
	path, err := api.LocalPath(from)
	if err != nil {
		return "", err
	}
	locator, err := local.Locator(path)
	if dir, onDisk := uri.LocalPath(locator); onDisk && !a.access.namesMaster() && !local.IsFolder(dir) {
		return "", exit.Usagef("--from: there is no folder %s; name a copy of the table, or of its folder", dir)
	}
	return locator, err
}
