package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
)

func (a *cli) backendCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "backend",
		Short: "Register and manage backends that run index jobs",
		Long: `Manage third-party backends, which run index jobs through the Thrift protocol. A backend serves only one cluster.
For lancemaster's own workers, see "lancemaster worker".`,
		Example: `  lancemaster backend add 10.0.0.7
  lancemaster backend list`,
	}, append(a.backendVerbCmds("backend"), a.backendAddCmd(), a.backendListCmd())...)
}

// backendVerbCmds are the commands that workers and backends share. noun is what they call one.
func (a *cli) backendVerbCmds(noun string) []*cobra.Command {
	type change func(*client.Client, context.Context, job.BackendID) (api.Backend, error)
	drain := func(on bool) change {
		return func(c *client.Client, ctx context.Context, id job.BackendID) (api.Backend, error) {
			return c.DrainBackend(ctx, id, on)
		}
	}
	verb := func(name, done, short string, do change) *cobra.Command {
		return a.leaf(&cobra.Command{
			Use: name + " " + strings.ToUpper(noun), Short: fmt.Sprintf(short, noun), Example: fmt.Sprintf("  lancemaster %s %s 2", noun, name),
		}, func(ctx context.Context, _ *cobra.Command, args []string) error {
			id, err := parseID[job.BackendID](noun, args[0])
			if err != nil {
				return err
			}
			return show(a, func(c *client.Client) (api.Backend, error) { return do(c, ctx, id) }, func(out *output.Page, b api.Backend) {
				out.Printf("%s %s %d, %s\n", done, noun, b.ID, view.BackendAddress(b))
			})
		})
	}
	remove := "Remove a %s that runs no job"
	if noun == "worker" {
		remove = "Remove a %s, and reassign its jobs. A worker that still runs registers again"
	}
	return []*cobra.Command{
		verb("drain", "drained", "Send no new jobs to a %s, and let its running jobs finish", drain(true)),
		verb("undrain", "undrained", "Send new jobs to a drained %s again", drain(false)),
		verb("remove", "removed", remove, (*client.Client).RemoveBackend),
	}
}

func (a *cli) backendAddCmd() *cobra.Command {
	var b api.NewBackend
	var labels []string
	cmd := a.leaf(&cobra.Command{
		Use:        "add HOST",
		SuggestFor: []string{"create", "register"},
		Short:      "Register a backend",
		Long:       `Register a backend. It gets jobs once it answers the leader's heartbeats.`,
		Example: `  lancemaster backend add 10.0.0.7
  lancemaster backend add worker-3.example.com --be-port 9061 --heartbeat-port 9051 --label zone=a`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) (err error) {
		b.Host = args[0]
		if b.Labels, err = parsePairs("--label", labels); err != nil {
			return err
		}
		return show(a, func(c *client.Client) (api.Backend, error) { return c.AddBackend(ctx, b) }, func(out *output.Page, b api.Backend) {
			view.Backends(out, api.Backends{Backends: []api.Backend{b}})
		})
	})
	f := cmd.Flags()
	f.Int32Var(&b.BePort, "be-port", 9060, "port that takes jobs")
	f.Int32Var(&b.HeartbeatPort, "heartbeat-port", 9050, "port that answers heartbeats")
	f.StringArrayVar(&labels, "label", nil, "KEY=VALUE, a note on the backend; may be repeated")
	return cmd
}

func (a *cli) backendListCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:   "list",
		Short: "List backends, the offline ones first",
		Long: `List backends and workers, the offline ones first. ALIVE says whether a backend answers heartbeats, and SLOTS is the
number of its slots that jobs occupy. A new job goes to the live, undrained backend with the fewest occupied slots.`,
		Example: `  lancemaster backend list`,
	}, fetch(a, (*client.Client).Backends, view.Backends)))
}

func (a *cli) workerListCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:   "list",
		Short: "List workers, the offline ones first",
		Long: `List workers and third-party backends, the offline ones first. JOBS is the number of running jobs. A new job goes to
the least busy worker that is online and not draining.`,
		Example: `  lancemaster worker list`,
	}, fetch(a, (*client.Client).Backends, view.Workers)))
}
