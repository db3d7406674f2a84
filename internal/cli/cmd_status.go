package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func (a *cli) statusCmd() *cobra.Command {
	return dataFlag(a.leaf(&cobra.Command{
		Use:   "status [DIR|URI]",
		Short: "Show what was done, what runs, and what needs attention",
		Long: `Show what was done in the last 30 days, what is running, and what needs attention. -o wide adds the query time with
and without each index. If a monitor needs an exit status, use "lancemaster doctor".

` + readHelp,
		Example: `  lancemaster status ~/tables
  lancemaster status -o json`,
	}, func(_ context.Context, cmd *cobra.Command, args []string) error {
		return read(a, cmd, args, flow.Status, view.Status)
	}))
}

func (a *cli) healthCmd() *cobra.Command {
	var live bool
	cmd := a.leaf(&cobra.Command{
		Use:   "health",
		Short: "Ask each master whether it is ready, and say why not",
		Long: `Ask each master of --addr whether it is ready, and say why not. A follower that keeps up with the leader "stands
by", and forwards calls to the leader.

--live only asks whether the process works, as for a container's liveness probe. This probe needs no token, and
checks no certificate if the master is on this machine.

Exit status: 0 all masters are ready or stand by, 1 a master is not ready or does not answer, 2 wrong usage.`,
		Example: `  lancemaster health
  lancemaster health --addr 10.0.0.1:8030,10.0.0.2:8030,10.0.0.3:8030
  lancemaster health --live`,
	}, a.online(func(ctx context.Context, c *client.Client, _ []string) error {
		if live {
			return c.Live(ctx)
		}
		return a.health(c.Masters(ctx))
	}))
	cmd.Flags().BoolVar(&live, "live", false, "ask only whether the processes work")
	return cmd
}

func (a *cli) health(masters []client.Master) error {
	ready := true
	err := a.Print(masters, func(out *output.Page) { view.Masters(out, masters) })
	for _, m := range masters {
		switch {
		case m.Problem != nil:
			a.Failure(m.Problem.Reason())
		case view.Readiness(m) == "no":
			notReady := api.Problem{Code: refuse.CodeUnavailable, Detail: m.Address + ": " + m.Node.NotReady}
			a.Failure(notReady.Reason().Then(remedy.Run("", remedy.Lancemaster("doctor"))))
		default:
			continue
		}
		ready = false
	}
	if err == nil && !ready {
		err = exit.Silently(exit.Failed)
	}
	return err
}

func (a *cli) doctorCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "doctor",
		Short: "Find problems, and name the next step for each",
		Long: `Diagnose the masters, workers, jobs, catalogs and tables, and name the next step for each problem. FAIL marks what
the alerts call critical: a table is damaged, or jobs cannot run now or will soon be unable to. WARN marks all other
problems. Each master of --addr has 2 seconds to answer.

Exit status: 0 nothing is marked FAIL, 1 something is, 2 wrong usage.`,
		Example: `  lancemaster doctor
  lancemaster doctor --addr 10.0.0.1:8030,10.0.0.2:8030,10.0.0.3:8030`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		var d flow.Diagnosis
		err := a.withClient(func(c *client.Client) error {
			a.stale = true
			return a.withClient(func(stale *client.Client) (err error) {
				d, err = flow.Diagnose(ctx, c, stale, a.Now())
				return err
			})
		})
		if err != nil {
			return err
		}
		err = a.Print(d, func(out *output.Page) {
			view.Warnings(out, d.Warnings)
			for _, line := range d.Healthy {
				out.Printf("ok    %s\n", line)
			}
		})
		if err == nil && slices.ContainsFunc(d.Warnings, func(w members.Warning) bool { return w.Urgent }) {
			err = exit.Silently(exit.Failed)
		}
		return err
	})
}
