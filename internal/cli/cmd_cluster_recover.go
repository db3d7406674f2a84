package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

func (a *cli) clusterRecoverCmd() *cobra.Command {
	const flag = "yes-i-know"
	var know int32
	var v *offlineFlags
	cmd := a.leaf(&cobra.Command{
		Use:   "recover",
		Short: "Last resort: make a stopped master the only member of a cluster without quorum",
		Long: `Make a stopped master the only member of a cluster that has lost its quorum. This is the last resort, for when a
majority of the voters is gone together with their disks.

  - Changes that only the lost masters had are gone, even acknowledged jobs. Recover the master with the
    newest data. The command shows where a master's data ends before it asks you to confirm.
  - Workers stop the jobs that this master does not know, and find out how unfinished jobs ended. With
    third-party backends, unfinished jobs become UNKNOWN, and all work waits for "lancemaster cluster reopen".
  - First stop all other masters, and move their data directories away. A master that still runs is a second
    cluster, which sends jobs to the same backends.

The data directory keeps a copy of its old content, so it needs twice its space. You can interrupt the command and
run it again.`,
		Example: `  lancemaster cluster recover --config /etc/lancemaster.yaml
  lancemaster cluster recover --data-dir /var/lib/lancemaster --node-id m1 \
    --raft-advertise 10.0.0.1:9010 --yes-i-know 271828`,
	}, func(ctx context.Context, cmd *cobra.Command, _ []string) error {
		return a.renew(cmd, v, flag, know, func(o backup.Options, confirm func(backup.Plan, ...string) error) (backup.Plan, error) {
			o.Confirm = func(p backup.Plan) error {
				others := slices.DeleteFunc(slices.Clone(p.Members), func(id string) bool { return id == p.NodeID })
				return confirm(p, fmt.Sprintf("The data of %s in %s becomes all there is of cluster %d. The other masters are given up: %s",
					p.NodeID, p.DataDir, p.ClusterID, strings.Join(others, ", ")))
			}
			return backup.Recover(ctx, o)
		})
	})
	v = a.addOfflineFlags(cmd)
	cmd.Flags().Int32Var(&know, flag, 0, "the cluster's id: confirms that its other masters are gone, without asking")
	return cmd
}

// offlineFlags say on which node's data directory a command works.
type offlineFlags struct {
	file, dataDir, nodeID, advertise string
	incarnation                      int64
}

func (a *cli) addOfflineFlags(cmd *cobra.Command) *offlineFlags {
	v := &offlineFlags{}
	f := cmd.Flags()
	f.StringVar(&v.file, "config", a.Getenv("LANCEMASTER_CONFIG", ""), "the master's YAML file; also LANCEMASTER_CONFIG")
	f.StringVar(&v.dataDir, "data-dir", "", "the master's data directory; required unless it is configured")
	f.StringVar(&v.nodeID, "node-id", "", "the master's name in the cluster; required unless it is configured")
	f.StringVar(&v.advertise, "raft-advertise", "", "host:port at which other members will reach this master; default: as configured, else raft.listen")
	f.Int64Var(&v.incarnation, "incarnation", 0, "the cluster's new incarnation number, above all earlier ones; default: one above the highest found")
	return v
}

// renew replaces a data directory. do is given what confirms it: with the cluster's id, which flag has or the caller types.
func (a *cli) renew(cmd *cobra.Command, v *offlineFlags, flag string, id int32, do func(backup.Options, func(backup.Plan, ...string) error) (backup.Plan, error)) error {
	if err := errors.Join(callsNobody(cmd), filled(cmd, "config", "data-dir", "node-id", "raft-advertise")); err != nil {
		return err
	}
	o, err := a.offline(v)
	if err != nil {
		return err
	}
	given := cmd.Flags().Changed(flag)
	if given && o.ClusterID != 0 && o.ClusterID != id {
		return exit.Usagef("--%s is %d, the configuration's cluster.id is %d", flag, id, o.ClusterID)
	}
	o.ClusterID = max(o.ClusterID, id)
	p, err := do(o, func(p backup.Plan, consequences ...string) error {
		consequences = append(consequences,
			fmt.Sprintf("It ends at entry %d of term %d. What came after that is lost", p.RaftIndex, p.RaftTerm),
			fmt.Sprintf("No other master of this cluster may ever run again with the data that it has; %s of %s are ended", safetext.Counted(p.Unsettled, "job"), safetext.Counted(p.OpenJobs, "open job")))
		if p.KeptIn != "" {
			consequences = append(consequences, "The directory's present content is kept in "+p.KeptIn)
		}
		if !given {
			return a.ConfirmWith(cmd.Context(), fmt.Sprint(p.ClusterID), fmt.Sprintf("the cluster's id: --%s %d", flag, p.ClusterID), consequences...)
		}
		for _, line := range consequences {
			a.Note("%s.", line)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return a.Print(p, func(out *output.Page) { view.Renewed(out, p, v.again()) })
}

// offline reads the node's configuration as serve does. What it would make up must be named here: a
// mistake would be found out late.
func (a *cli) offline(v *offlineFlags) (o backup.Options, err error) {
	overrides := map[string]string{}
	for key, value := range map[string]string{"data_dir": v.dataDir, "node_id": v.nodeID, "raft.advertise": v.advertise} {
		if value != "" {
			overrides[key] = value
		}
	}
	cfg, err := config.Load(v.file, a.Env, overrides)
	if err != nil {
		return o, err
	}
	for _, key := range []struct{ key, flag string }{{"data_dir", "data-dir"}, {"node_id", "node-id"}} {
		if cfg.Sources[key.key] == config.SourceDefault {
			return o, exit.Usagef("--%s is missing, and the node's configuration does not say it either", key.flag)
		}
	}
	if v.incarnation < 0 {
		return o, exit.Usagef("--incarnation %d is negative", v.incarnation)
	}
	return backup.Options{
		DataDir: cfg.DataDir, NodeID: cfg.NodeID, Address: cmp.Or(cfg.RaftAdvertise, cfg.RaftListen), Incarnation: v.incarnation, ClusterID: cfg.ClusterID,
		Logger: config.NewLogger(a.Err, max(cfg.LogLevel, slog.LevelWarn), cfg.LogFormat),
	}, nil
}

// again is the command that starts the node with the same flags as this one.
func (v *offlineFlags) again() remedy.Command {
	serve := remedy.Lancemaster("serve")
	for _, f := range []struct{ name, value string }{
		{"config", v.file}, {"data-dir", v.dataDir}, {"node-id", v.nodeID}, {"raft-advertise", v.advertise},
	} {
		if f.value != "" {
			serve = serve.With("--"+f.name, f.value)
		}
	}
	return serve
}
