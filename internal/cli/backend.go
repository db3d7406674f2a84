package cli

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
)

func (a *cli) backendCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "backend",
		Short: "Register and manage third-party backends that run index jobs",
		Long: `Register and manage third-party backends, which run index jobs through the Thrift protocol. A backend serves one
cluster of masters. lancemaster's own workers register themselves and are listed here too; see lancemaster worker.`,
		Example: `  lancemaster backend add 10.0.0.7
  lancemaster backend list`,
	}, append(a.backendVerbCmds("backend"), a.backendAddCmd(), a.backendListCmd())...)
}

// backendVerbCmds are the commands that workers and backends share. noun is what they call one.
func (a *cli) backendVerbCmds(noun string) []*cobra.Command {
	type action func(*client.Client, context.Context, job.BackendID) (api.Backend, error)
	drain := func(on bool) action {
		return func(c *client.Client, ctx context.Context, id job.BackendID) (api.Backend, error) {
			return c.DrainBackend(ctx, id, on)
		}
	}
	verb := func(name, done, short string, do action) *cobra.Command {
		return a.leaf(&cobra.Command{
			Use: name + " " + strings.ToUpper(noun), Short: fmt.Sprintf(short, noun), Example: fmt.Sprintf("  lancemaster %s %s 2", noun, name),
		}, func(ctx context.Context, _ *cobra.Command, args []string) error {
			id, err := parseID[job.BackendID](noun, args[0])
			if err != nil {
				return err
			}
			return show(a, func(c *client.Client) (api.Backend, error) { return do(c, ctx, id) }, func(out *page, b api.Backend) {
				fmt.Fprintf(out, "%s %s %d, %s\n", done, noun, b.ID, backendAddress(b))
			})
		})
	}
	remove := "Remove a %s that runs no job"
	if noun == "worker" {
		remove = "Remove a %s; its jobs go to others, and it registers again unless it is stopped"
	}
	return []*cobra.Command{
		verb("drain", "drained", "Send no new jobs to a %s; those that it has go on", drain(true)),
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
		Long:       "Register a backend. Jobs are sent to it once it answers the leader's heartbeats.",
		Example: `  lancemaster backend add 10.0.0.7
  lancemaster backend add worker-3.example.com --be-port 9061 --heartbeat-port 9051 --label zone=a`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) (err error) {
		b.Host = args[0]
		if b.Labels, err = parsePairs("--label", labels); err != nil {
			return err
		}
		return show(a, func(c *client.Client) (api.Backend, error) { return c.AddBackend(ctx, b) }, func(out *page, b api.Backend) {
			backendTable(out, api.Backends{Backends: []api.Backend{b}})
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
		Short: "List backends: those that do not answer first",
		Long: `List backends: those that do not answer first. ALIVE says whether one answered a heartbeat lately, and SLOTS how many
jobs may still run there. Jobs go to backends that are active and alive, the one with the fewest slots first.`,
		Example: `  lancemaster backend list`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		return show(a, func(c *client.Client) (api.Backends, error) { return c.Backends(ctx) }, backendTable)
	}))
}

func backendTable(out *page, list api.Backends) {
	slices.SortStableFunc(list.Backends, func(x, y api.Backend) int { return cmp.Compare(yesNo(x.Alive), yesNo(y.Alive)) })
	t := newTable(out, "BACKEND", "STATE", "ALIVE", "SLOTS", "LAST-OK", "ADDRESS", "PROBLEM").wide("HEARTBEAT-PORT", "VERSION", "LABELS", "CHANGED", "BY")
	for _, b := range list.Backends {
		labels := ""
		for _, l := range b.Labels {
			labels += " " + l.Key + "=" + l.Value
		}
		t.row(b.ID, b.State, yesNo(b.Alive), b.SlotsHeld, out.age(b.LastOKAt), backendAddress(b), cmp.Or(b.Warning, b.LastError),
			b.Address.HeartbeatPort, b.Version, labels, out.age(b.UpdatedAt), b.UpdatedBy)
	}
	t.end()
}

func (a *cli) workerListCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:   "list",
		Short: "List workers, the offline ones first",
		Long: `List workers and third-party backends, the offline ones first. A worker is online while it answers the leader's
heartbeats. JOBS is how many it runs now. New jobs go to the least busy worker that is online and not draining.`,
		Example: `  lancemaster worker list`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		return show(a, func(c *client.Client) (api.Backends, error) { return c.Backends(ctx) }, workerTable)
	}))
}

func workerTable(out *page, list api.Backends) {
	slices.SortStableFunc(list.Backends, func(x, y api.Backend) int { return cmp.Compare(yesNo(x.Alive), yesNo(y.Alive)) })
	t := newTable(out, "WORKER", "STATE", "JOBS", "LAST-SEEN", "ADDRESS", "ENGINE").wide("SLOTS", "SHORT-SLOTS", "JOB-MEMORY", "VERSION").last("PROBLEM")
	for _, b := range list.Backends {
		state, info, memory := "offline", cmp.Or(b.Info, &job.WorkerInfo{}), ""
		if b.Alive {
			state = "online"
		} else if b.Stopped {
			state = "stopped"
			b.LastError = ""
		}
		if b.State == job.BackendDraining {
			state += ", draining"
		}
		if info.JobMemory > 0 {
			memory = text.Bytes(info.JobMemory)
		}
		t.row(b.ID, state, b.SlotsHeld, out.age(b.LastOKAt), backendAddress(b), info.Engine, info.Slots, info.ShortSlots, memory, b.Version, cmp.Or(b.Warning, b.LastError))
	}
	t.end()
	if len(list.Backends) == 0 {
		fmt.Fprintln(out, "There is no worker yet. Start one with: lancemaster worker")
	}
}

func backendAddress(b api.Backend) string {
	return net.JoinHostPort(b.Address.Host, strconv.Itoa(int(b.Address.BePort)))
}
