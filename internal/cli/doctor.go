package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// diagnosis is what the doctor found.
type diagnosis struct {
	Warnings []members.Warning `json:"warnings"`
	Well     []string          `json:"well"`
}

func (d *diagnosis) add(code members.WarningCode, next, format string, args ...any) {
	d.Warnings = append(d.Warnings, members.Warning{Code: code, Urgent: true, Message: fmt.Sprintf(format, args...), Step: remedy.Do(next)})
}

func (a *cli) doctorCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "doctor",
		Short: "Say what is wrong with a cluster, and what to do about it",
		Long: `Say what is wrong with a cluster, and what to do about it; then what is healthy. FAIL marks what does
not work now, WARN what will not for long, or waits for you. Every master of --addr is asked, for 2
seconds at most, and the leader for what the masters know of each other, their disks, certificates
and files, the workers and the jobs. The leader also tries the access to each catalog.

Exit status: 0 nothing failed, 1 something is FAIL, 2 wrong usage.`,
		Example: `  lancemaster doctor
  lancemaster doctor --addr 10.0.0.1:8030,10.0.0.2:8030,10.0.0.3:8030`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		var d diagnosis
		err := a.withClient(func(c *client.Client) (err error) {
			d, err = a.examine(ctx, c)
			return err
		})
		if err != nil {
			return err
		}
		err = a.print(d, func(out *page) {
			problems(out, d.Warnings)
			for _, line := range d.Well {
				fmt.Fprintf(out, "ok    %s\n", line)
			}
		})
		if err == nil && slices.ContainsFunc(d.Warnings, func(w members.Warning) bool { return w.Urgent }) {
			err = &statusError{status: exitFailed}
		}
		return err
	})
}

// leaderTime is how long the doctor waits for what the leader knows.
const leaderTime = 3 * time.Second

func (a *cli) examine(ctx context.Context, c *client.Client) (d diagnosis, err error) {
	masters := c.Masters(ctx)
	var answer, clusters []string
	for _, m := range masters {
		if m.Problem != nil {
			d.add(members.WarnUnreachable, m.Problem.Next, "%s", m.Problem.Detail)
			continue
		}
		answer = append(answer, m.Node.NodeID)
		if which := fmt.Sprintf("%d in incarnation %d", m.Node.ClusterID, m.Node.Incarnation); m.Node.ClusterID != 0 && !slices.Contains(clusters, which) {
			clusters = append(clusters, which)
		}
	}
	if len(answer) == 0 {
		return d, nil // each has a reason
	}
	d.Well = append(d.Well, fmt.Sprintf("%d of %d masters answer: %s", len(answer), len(masters), strings.Join(answer, ", ")))
	if len(clusters) > 1 {
		d.add("CLUSTERS", "leave out those of other clusters; stop those of an older incarnation for good",
			"these masters are not of one cluster: %s", strings.Join(clusters, "; "))
	}
	soon, cancel := context.WithTimeout(ctx, leaderTime)
	defer cancel()
	k, err := c.Cluster(soon)
	if failed, ok := errors.AsType[*api.Problem](err); ok {
		d.add("NO_LEADER", failed.Next, "%s", failed.Detail)
		a.stale = true // what a master knows by itself is better than nothing
		err = a.withClient(func(c *client.Client) (err error) {
			k, err = c.Cluster(context.WithoutCancel(ctx))
			return err
		})
	} else if err == nil {
		d.Well = append(d.Well, k.Node.LeaderID+" leads "+clusterLine(k))
		defer d.examineTokens(ctx, c, a.now())
		defer d.examineCatalogs(ctx, c) // their warnings are not urgent, so they come last
	}
	d.Warnings = append(d.Warnings, k.Warnings...)
	return d, err
}

// examineCatalogs has many catalogs checked at once, so that stores that hang do not add up.
func (d *diagnosis) examineCatalogs(ctx context.Context, c *client.Client) {
	const atOnce = 32
	ctx, cancel := context.WithTimeout(ctx, 2*checkTime)
	defer cancel()
	list, err := c.Catalogs(ctx)
	if err != nil {
		d.Warnings = append(d.Warnings, members.Warning{Code: api.WarnCatalog, Message: "the catalogs were not checked: " + err.Error()})
		return
	}
	checks := make([]api.CatalogCheck, len(list.Catalogs))
	var running errgroup.Group
	running.SetLimit(atOnce)
	for i, k := range list.Catalogs {
		running.Go(func() error {
			checks[i] = catalogWarnings(ctx, c, k.Name)
			return nil
		})
	}
	_ = running.Wait() // none fails
	listed := 0
	for _, check := range checks {
		d.Warnings = append(d.Warnings, check.Warnings...)
		if check.Listed {
			listed++
		}
	}
	if listed > 0 {
		d.Well = append(d.Well, fmt.Sprintf("the leader can list %d of %d catalogs", listed, len(checks)))
	}
}
