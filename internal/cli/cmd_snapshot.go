package cli

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func (a *cli) snapshotCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "snapshot",
		Short: "Back up and restore the masters' state",
		Long: `Back up and restore the masters' state: jobs and their history, catalogs, rules, maintenance records, workers,
settings, members and the hashes of tokens.

A snapshot does not contain your tables, the masters' configuration and certificates, or the secrets that file: and
env: references name. See docs/operate.md#backup and docs/runbooks/restore.md.`,
		Example: `  lancemaster snapshot save backup.lms
  lancemaster snapshot inspect backup.lms`,
	}, a.snapshotSaveCmd(), a.snapshotInspectCmd(), a.snapshotRestoreCmd())
}

func (a *cli) snapshotSaveCmd() *cobra.Command {
	var force bool
	var keep int
	cmd := a.staleRead(a.leaf(&cobra.Command{
		Use:   "save FILE",
		Short: "Save the state of the cluster to a file, a directory or an object store",
		Long: `Save the cluster's state, with every acknowledged change. FILE appears only when it is complete. The file has the
mode 0600, since it contains URIs, catalog options, the hashes of tokens and the query vectors of unfinished checks.
--stale spares the leader, but may miss the newest changes.

If FILE is a directory, or a URI that ends with a slash, the snapshot is verified and stored there under a new name.
That needs room for two copies in TMPDIR. The credentials for a store come from the environment.`,
		Example: `  lancemaster snapshot save backup.lms
  lancemaster snapshot save s3://backups/lancemaster/ --keep 72`,
	}, a.online(func(ctx context.Context, c *client.Client, args []string) error {
		saved, err := saveSnapshot(ctx, c, args[0], force, keep)
		if err != nil {
			return err
		}
		for _, file := range saved.Pruned {
			a.Note("deleted %s", file)
		}
		return a.Done(saved, "saved %s, %d bytes; see what it holds: %v", saved.File, saved.Size, remedy.Lancemaster("snapshot", "inspect", saved.File))
	})))
	cmd.Flags().BoolVar(&force, "force", false, "replace FILE if it exists")
	cmd.Flags().IntVar(&keep, "keep", 0, "keep only this many of the cluster's newest snapshots in the folder; default: all")
	return cmd
}

func saveSnapshot(ctx context.Context, c *client.Client, to string, force bool, keep int) (saved backup.Saved, err error) {
	switch {
	case keep < 0:
		return saved, exit.Usagef("--keep %d is negative", keep)
	case backup.IsFolder(to):
		archive, err := backup.OpenArchive(ctx, to)
		if err != nil {
			return saved, err
		}
		return archive.Add(ctx, keep, func(w io.Writer) error {
			_, err := c.Snapshot(ctx, w)
			return err
		})
	case keep > 0 || backup.IsURI(to):
		return saved, exit.Usagef("an object store and --keep need a folder; end its name with a slash")
	}
	saved.File = to
	err = local.WriteFile(to, 0o600, force, func(f *os.File) (err error) {
		saved.Size, err = c.Snapshot(ctx, f)
		return err
	})
	return saved, err
}

func (a *cli) snapshotInspectCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "inspect FILE",
		Short: "Verify a whole snapshot file, and show its contents",
		Long: `Verify a snapshot, and show its contents. FILE may also be a URI, or a folder, which stands for its newest snapshot.
The command needs no master, and unpacks the snapshot in TMPDIR. -o json lists all members, catalogs, rules, workers
and changed settings.`,
		Example: `  lancemaster snapshot inspect backup.lms`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		source, err := backup.Fetch(ctx, args[0], a.In, "")
		if err != nil {
			return err
		}
		defer source.Close()
		v, err := backup.Inspect(ctx, source.Path)
		if err != nil {
			return source.Named(err)
		}
		v.File = source.Name
		return a.Print(v, func(out *output.Page) { view.Snapshot(out, v) })
	})
}

func (a *cli) snapshotRestoreCmd() *cobra.Command {
	var expect int32
	var replace bool
	var v *offlineFlags
	cmd := a.leaf(&cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a stopped master's data directory from a snapshot",
		Long: `Restore a master's data directory from a snapshot. First stop every master of the cluster. FILE may also be a URI,
or a folder, which stands for its newest snapshot.

  - This master becomes the only member. Add the others with empty data directories, since the cluster
    refuses their old ones.
  - Changes after the snapshot are lost. Workers stop the jobs that the snapshot does not know, and find out
    how unfinished jobs ended. With third-party backends, unfinished jobs become UNKNOWN, and all work waits
    for "lancemaster cluster reopen".
  - A token that was revoked after the snapshot is valid again. Maintenance resumes under the snapshot's
    rules, but deletes nothing until you run "lancemaster rule confirm".

The data directory must be empty, unless it is this master's own and you give --replace. You can interrupt the
command and run it again.

Each restore or recovery starts a new, numbered incarnation of the cluster. If the cluster was restored or recovered
after the snapshot, and the directory is empty, give an --incarnation above all earlier numbers. You find them in a
master's node.json, in "lancemaster cluster status" and in newer snapshots.`,
		Example: `  lancemaster snapshot restore backup.lms --config /etc/lancemaster.yaml
  lancemaster snapshot restore backup.lms --data-dir /var/lib/lancemaster --node-id m1 \
    --raft-advertise 10.0.0.1:9010 --expect-cluster-id 271828`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		return a.renew(cmd, v, "expect-cluster-id", expect, func(o backup.Options, confirm func(backup.Plan, ...string) error) (backup.Plan, error) {
			source, err := backup.Fetch(ctx, args[0], a.In, "")
			if err != nil {
				return backup.Plan{}, err
			}
			defer source.Close()
			o.After = source.Incarnation
			o.Confirm = func(p backup.Plan) error {
				lines := []string{fmt.Sprintf("%s becomes the data of %s, alone in cluster %d, incarnation %d: %s", p.DataDir, p.NodeID, p.ClusterID, p.Incarnation, p.Cause)}
				if p.KeptIn == "" && v.incarnation == 0 {
					lines = append(lines, "The directory is empty, so the incarnation is counted from the file alone. If this cluster was restored or recovered since, answer no and give --incarnation")
				}
				return confirm(p, lines...)
			}
			plan, err := backup.Restore(ctx, o, source.Path, replace)
			return plan, source.Named(err)
		})
	})
	v = a.addOfflineFlags(cmd)
	f := cmd.Flags()
	f.Int32Var(&expect, "expect-cluster-id", 0, "restore without asking, if the snapshot is from the cluster with this id")
	f.BoolVar(&replace, "replace", false, "replace this master's own data; a copy stays inside the data directory")
	return cmd
}
