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
		Short: "Back up and restore the state of the cluster",
		Long: `Back up and restore the state that the masters replicate: jobs and their history, catalogs, rules,
each table's maintenance record and measurements, workers, settings, members and the hashes of tokens.

A snapshot does not hold your tables, the masters' configuration files and certificates, or the secrets
that file: and env: references name. See docs/operate.md#backup and docs/runbooks/restore.md.`,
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
		Long: `Save the state of the cluster to a file, with every change that was acknowledged before. The file
appears only when it is complete, with mode 0600: it holds names, URIs, catalog options, the hashes of
tokens and the query vectors of unfinished checks. With --stale it is one master's own state, which
spares the leader.

If FILE is a directory, or a URI with a slash at its end, the snapshot is verified and stored there under
a new name. That needs room for two copies in TMPDIR. A store's credentials come from the environment.`,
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
	cmd.Flags().BoolVar(&force, "force", false, "replace FILE if it is there")
	cmd.Flags().IntVar(&keep, "keep", 0, "in a folder, then delete this cluster's snapshots but the newest so many; default: keep all")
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
		Long: `Verify a whole snapshot file, and show its contents. No master is asked. It is unpacked
in the directory for temporary files, which TMPDIR names. With -o json all members, catalogs,
rules, workers and changed settings are listed. FILE may also be a URI, or a folder for its newest snapshot.`,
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
		Short: "Restore a stopped node's data directory from a snapshot file",
		Long: `Restore a stopped node's data directory from a snapshot file. First stop every master of the cluster, for
good. FILE may also be a URI, or a folder for its newest snapshot.

  - The node is then a cluster of its own, to which other masters are added with empty data directories.
  - What was journaled after the snapshot is lost, but may have been sent. Workers stop it, and find out how
    unfinished jobs ended. With third-party backends, unfinished jobs become UNKNOWN, and no job is taken
    or sent until you run: lancemaster cluster reopen
  - Rules, settings and tokens are those of the snapshot: a token that was revoked since is valid again,
    and maintenance resumes under the older rules. Nothing is deleted until you run: lancemaster rule confirm
  - All older data directories are refused from then on.

A directory with content is refused, unless it is this node's of this cluster and --replace is
given: then the content is kept in a directory inside it. The command may be ended at any moment and
run again.

If the directory is empty and the cluster was restored or recovered after the snapshot was made,
give an --incarnation above all that have been. A master's node.json, "lancemaster cluster status"
and newer snapshots tell them.`,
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
	f.Int32Var(&expect, "expect-cluster-id", 0, "the id of the cluster that the file must be of; confirms the restore without asking")
	f.BoolVar(&replace, "replace", false, "replace this node's own content, which is kept in a directory inside the data directory")
	return cmd
}
