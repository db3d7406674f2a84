package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// This file has what makes a stopped node's data directory anew.

func (a *cli) clusterRecoverCmd() *cobra.Command {
	const flag = "yes-i-know"
	var know int32
	var v *offlineFlags
	cmd := a.leaf(&cobra.Command{
		Use:   "recover",
		Short: "Last resort: make a stopped node the only one of a cluster that lost its quorum",
		Long: `Make a stopped node the only one of a cluster that lost its quorum. It is the last resort, for when
more than half of the voters are gone with their disks. If they can be started again, or their disks
be put into other machines, do that.

  - What only the lost masters had is lost, acknowledged jobs among it. Recover the node whose data ends last:
    each says where before you confirm anything.
  - The lost masters may have sent jobs that this node knows nothing of. Workers stop them, and find out how
    unfinished jobs ended. With third-party backends, unfinished jobs become UNKNOWN, and no job is taken
    or sent until you run: lancemaster cluster reopen
  - Every other master of this cluster is refused from then on. Stop them all and move their data directories
    away first; one that still runs is a second cluster, which sends jobs to the same backends.

The old content is kept in a directory inside the data directory, so twice its space is needed. The
command may be ended at any moment and run again.`,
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
	f.StringVar(&v.file, "config", a.getenv("LANCEMASTER_CONFIG", ""), "the node's YAML file; LANCEMASTER_CONFIG gives the default")
	f.StringVar(&v.dataDir, "data-dir", "", "the node's data directory (required here, in the file or in LANCEMASTER_DATA_DIR)")
	f.StringVar(&v.nodeID, "node-id", "", "the node's name in the cluster (required here, in the file or in LANCEMASTER_NODE_ID)")
	f.StringVar(&v.advertise, "raft-advertise", "", "host:port of the node as other members will reach it; default: as configured, else raft.listen")
	f.Int64Var(&v.incarnation, "incarnation", 0, "the incarnation that begins; default: the next after those found; give one above any that has been")
	return v
}

// renew makes a data directory anew. do is given what confirms it: with the cluster's id, which flag has or the caller types.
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
		return usagef("--%s is %d, the configuration's cluster.id is %d", flag, id, o.ClusterID)
	}
	o.ClusterID = max(o.ClusterID, id)
	p, err := do(o, func(p backup.Plan, consequences ...string) error {
		consequences = append(consequences,
			fmt.Sprintf("It ends at entry %d of term %d. What came after that is lost", p.RaftIndex, p.RaftTerm),
			fmt.Sprintf("No other master of this cluster may ever run again with the data that it has; %s of %s are ended", text.Counted(p.Unsettled, "job"), text.Counted(p.OpenJobs, "open job")))
		if p.KeptIn != "" {
			consequences = append(consequences, "The directory's present content is kept in "+p.KeptIn)
		}
		return a.confirmCluster(cmd.Context(), flag, given, p.ClusterID, consequences)
	})
	if err != nil {
		return err
	}
	return a.print(p, func(out *page) { renewed(out, p, v.again()) })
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
	cfg, err := config.Load(v.file, a.env, overrides)
	if err != nil {
		return o, err
	}
	for _, key := range []struct{ key, flag string }{{"data_dir", "data-dir"}, {"node_id", "node-id"}} {
		if cfg.Sources[key.key] == config.SourceDefault {
			return o, usagef("--%s is missing, and the node's configuration does not say it either", key.flag)
		}
	}
	if v.incarnation < 0 {
		return o, usagef("--incarnation %d is negative", v.incarnation)
	}
	return backup.Options{
		DataDir: cfg.DataDir, NodeID: cfg.NodeID, Address: cmp.Or(cfg.RaftAdvertise, cfg.RaftListen), Incarnation: v.incarnation, ClusterID: cfg.ClusterID,
		Logger: config.NewLogger(a.Err, max(cfg.LogLevel, slog.LevelWarn), cfg.LogFormat),
	}, nil
}

// confirmCluster has the caller type the id of the cluster that is worked on, unless a flag has named
// it. It is refused where nobody can be asked.
func (a *cli) confirmCluster(ctx context.Context, flag string, given bool, cluster int32, consequences []string) error {
	for _, c := range consequences {
		a.note("%s.", c)
	}
	id := strconv.Itoa(int(cluster))
	switch {
	case given:
		return nil
	case !a.interactive():
		return usagef("not done. There is no terminal to ask at; to confirm it, give the cluster's id: --%s %s", flag, id)
	}
	fmt.Fprintf(a.Err, "Type the cluster's id, %s, to go on: ", id)
	reply, err := a.reply(ctx)
	switch {
	case err != nil:
		fmt.Fprintln(a.Err)
		return &statusError{status: exitFailed, message: "not done: no answer was given", next: "run it again and type the id, or give --" + flag + " " + id}
	case reply != id:
		return &statusError{status: exitFailed, message: "not done: the answer was not the cluster's id"}
	}
	return nil
}

// renewed says what was done, and what follows.
func renewed(out *page, p backup.Plan, again string) {
	done := "done"
	if p.Already {
		done = "done already; nothing was changed"
	}
	fmt.Fprintln(out, done)
	c := newCard(out)
	c.addf("node", "%s at %s, in %s", p.NodeID, p.Address, p.DataDir)
	c.addf("cluster", "%d, incarnation %d", p.ClusterID, p.Incarnation)
	c.add("former content", p.KeptIn)
	c.end()
	out.printf(`Keep the workers stopped until you have checked the rules and tokens: changes that are newer than this state are lost.
next:
  1. stop every other master of this cluster, and move their data directories away
  2. start this node, with its service manager or by hand: %s
  3. add the other masters with empty data directories: lancemaster cluster add NODE ADDRESS
With third-party backends the cluster is in quarantine. Then also:
  4. restart every backend, 10 seconds or more after the last of the old masters stopped
  5. lancemaster cluster reopen --note "what happened"
`, again)
}

// again is the command that starts the node with the same flags as this one.
func (v *offlineFlags) again() string {
	serve := "lancemaster serve"
	for _, f := range []struct{ name, value string }{
		{"config", v.file}, {"data-dir", v.dataDir}, {"node-id", v.nodeID}, {"raft-advertise", v.advertise},
	} {
		if f.value != "" {
			serve += " --" + f.name + " " + safetext.Quoted(f.value)
		}
	}
	return serve
}
