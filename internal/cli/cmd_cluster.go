package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func (a *cli) clusterCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "cluster",
		Short: "Show and change the members of the cluster",
		Long: `Show and change the members of the cluster. A cluster works while a majority of its voters is up: three masters
tolerate the loss of one, and five the loss of two.`,
		Example: `  lancemaster cluster status
  lancemaster cluster add master-4 10.0.0.4:9010`,
	}, a.clusterStatusCmd(), a.clusterAddCmd(), a.clusterRemoveCmd(), a.clusterReplaceCmd(), a.clusterTransferLeaderCmd(),
		a.clusterReopenCmd(), a.clusterRecoverCmd(), a.clusterInitCmd(), a.clusterPrepareStopCmd())
}

func (a *cli) clusterStatusCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:   "status",
		Short: "Show the cluster's warnings, and its members",
		Long: `Show the cluster's warnings and members. BEHIND is the number of log entries that a member has yet to apply, and
HEARD is the time since its last answer. With --stale, the command also works without a leader.`,
		Example: `  lancemaster cluster status
  lancemaster cluster status --stale --addr 10.0.0.2:8030`,
	}, fetch(a, (*client.Client).Cluster, view.Cluster)))
}

func (a *cli) clusterAddCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:        "add NODE ADDRESS",
		SuggestFor: []string{"join"},
		Short:      "Add a master to the cluster",
		Long: `Add a master to the cluster. NODE is its node_id, and ADDRESS is the host:port at which the other members reach its
Raft port. First start the master with cluster.join, the cluster's id and an empty data directory. The new master
becomes a voter once it has caught up.`,
		Example: `  lancemaster cluster add master-4 10.0.0.4:9010`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return a.addMember(ctx, api.NewMember{NodeID: args[0], Address: args[1]}, "list it in cluster.members of every master: docs/operate.md#members")
	})
}

func (a *cli) clusterReplaceCmd() *cobra.Command {
	var yes bool
	cmd := a.leaf(&cobra.Command{
		Use:   "replace NODE [ADDRESS]",
		Short: "Replace a member that lost its data with an empty master",
		Long: `Replace a member that has lost its data. First start a master with that member's configuration and an empty data
directory. Give ADDRESS if the address has changed. From then on, the cluster refuses the old data directory.`,
		Example: `  lancemaster cluster replace master-2
  lancemaster cluster replace master-2 10.0.0.12:9010 --yes`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		err := a.Confirm(ctx, yes, fmt.Sprintf("What %s has on its old disk is given up for good", args[0]))
		if err != nil {
			return err
		}
		return a.addMember(ctx, api.NewMember{NodeID: args[0], Address: strings.Join(args[1:], ""), Replace: true}, "")
	})
	yesFlag(cmd, &yes)
	return cmd
}

func (a *cli) addMember(ctx context.Context, m api.NewMember, next string) error {
	return show(a, func(c *client.Client) (members.MemberStatus, error) { return c.AddMember(ctx, m) }, func(out *output.Page, m members.MemberStatus) {
		out.Printf("%s at %s is a member, and votes once it has caught up: %v\n", m.NodeID, m.Address, remedy.Lancemaster("cluster", "status"))
		if next != "" {
			out.Printf("next: %s\n", next)
		}
	})
}

func (a *cli) clusterRemoveCmd() *cobra.Command {
	var yes bool
	cmd := a.leaf(&cobra.Command{
		Use:        "remove NODE",
		SuggestFor: []string{"delete", "leave"},
		Short:      "Remove a master from the cluster",
		Long: `Remove a master from the cluster, unless too few voters would be left. If that master leads, it first hands over the
leadership. To bring it back, empty its data directory and use "lancemaster cluster add".`,
		Example: `  lancemaster cluster remove master-2`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		err := a.Confirm(ctx, yes, fmt.Sprintf("%s is taken out of the cluster, and cannot come back with the data that it has", args[0]))
		if err != nil {
			return err
		}
		return a.withClient(func(c *client.Client) error {
			if err := c.RemoveMember(ctx, args[0]); err != nil {
				return err
			}
			return a.Done(map[string]string{"removed": args[0]}, "removed %s\nnext: stop it, and take it out of cluster.members of every other master", args[0])
		})
	})
	yesFlag(cmd, &yes)
	return cmd
}

func (a *cli) clusterTransferLeaderCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "transfer-leader [NODE]",
		Short: "Transfer the leadership to another master",
		Long:  `Transfer the leadership to NODE, or by default to the voter with the most complete log. Running jobs continue.`,
		Example: `  lancemaster cluster transfer-leader
  lancemaster cluster transfer-leader master-2`,
	}, a.online(func(ctx context.Context, c *client.Client, args []string) error {
		leader, err := c.Transfer(ctx, strings.Join(args, ""))
		if err != nil {
			return err
		}
		return a.Done(api.Transfer{NodeID: leader}, "%s leads now", leader)
	}))
}

func (a *cli) clusterReopenCmd() *cobra.Command {
	var r api.Reopening
	cmd := a.leaf(&cobra.Command{
		Use:   "reopen",
		Short: "End the quarantine after a restore or a recovery",
		Long: `End the quarantine that keeps a restored or recovered cluster from running jobs. You must confirm two things that
lancemaster cannot check:

  1. Every master from before the restore is stopped for good. Such a master could still send jobs.
  2. At least 10 seconds after that, every backend was restarted. A backend could otherwise still change
     tables for the old masters.

Afterwards, look at the UNKNOWN jobs, and then set admission.enabled=true and dispatch.paused=false.`,
		Example: `  lancemaster cluster reopen --note "restored the backup of 03:00 after the fire"`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		if strings.TrimSpace(r.Note) == "" {
			return exit.Usagef("--note is missing: say what happened and how you know that the cluster may be reopened")
		}
		return a.withClient(func(c *client.Client) error { return a.reopen(ctx, c, r) })
	})
	f := cmd.Flags()
	f.StringVar(&r.Note, "note", "", "the reason, for the history (required)")
	f.BoolVar(&r.MastersStopped, "masters-stopped", false, "confirm that every old master is stopped")
	f.BoolVar(&r.BackendsRestarted, "backends-restarted", false, "confirm that every backend was restarted at least 10 seconds after the old masters stopped")
	return cmd
}

func (a *cli) reopen(ctx context.Context, c *client.Client, r api.Reopening) error {
	k, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	for _, w := range k.Warnings {
		if w.Code == api.WarnNotRestarted {
			a.Note("warning: %s", w.Message)
		}
	}
	var flags, facts []string
	if !r.MastersStopped {
		flags = append(flags, "--masters-stopped")
		facts = append(facts, "Every master of the older incarnation is stopped for good")
	}
	if !r.BackendsRestarted {
		flags = append(flags, "--backends-restarted")
		facts = append(facts, "After that, at least 10 seconds later, every backend was restarted")
	}
	if len(facts) > 0 {
		if err := a.ConfirmWith(ctx, "yes", strings.Join(flags, " and "), facts...); err != nil {
			return err
		}
	}
	r.MastersStopped = true
	r.BackendsRestarted = true
	n, err := c.Reopen(ctx, r)
	if err != nil {
		return err
	}
	return a.Done(n, "cluster %d is open again in incarnation %d\nnext: look at what the lost masters left: %v\nthen: %v", n.ClusterID, n.Incarnation,
		remedy.Lancemaster("job", "list", "--state", "UNKNOWN"), remedy.Lancemaster("settings", "set", "admission.enabled=true", "dispatch.paused=false"))
}
