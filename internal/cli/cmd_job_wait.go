package cli

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

const (
	// defaultWait is the longest that a job may run by default (the setting dispatch.max_execute_deadline).
	defaultWait = 24 * time.Hour

	waitHelp = `A wait ends once the job has ended and released its lock, or once the job needs an operator. The wait shows progress
on stderr, and survives restarts of masters. Ctrl-C ends the wait, but not the job.`
)

func (a *cli) jobWaitCmd() *cobra.Command {
	var timeout time.Duration
	cmd := a.leaf(&cobra.Command{
		Use:   "wait JOB",
		Short: "Wait for a job, and exit with a status that gives its outcome",
		Long: `Wait for a job, and exit with a status that gives its outcome.

` + waitHelp + "\n\n" + exitWait + `

The status is 6 if a check found wrong rows or distances, or if the table is damaged after a verification or a
repair.`,
		Example: `  lancemaster job wait 7
  lancemaster job wait 7 --timeout 30m`,
	}, onJob(func(ctx context.Context, _ *cobra.Command, id job.ID, _ []string) error {
		return a.withClient(func(c *client.Client) error {
			j, err := c.Job(ctx, id)
			if err != nil {
				return err
			}
			return a.wait(ctx, c, j, timeout)
		})
	}))
	timeoutFlag(cmd, &timeout)
	return cmd
}

// wait waits for a job, shows how it ended and makes that the exit status.
func (a *cli) wait(ctx context.Context, c *client.Client, j api.Job, timeout time.Duration) error {
	if err := a.waiter(view.EachStage).Follow(ctx, c, &j, timeout); err != nil {
		return err
	}
	if err := a.Print(j, func(out *output.Page) {
		out.Printf("job %d: %s\n", j.ID, text.Standing(j))
		view.JobFindings(out, j)
	}); err != nil {
		return err
	}
	status := exit.Unknown
	switch {
	case j.LeftDamage():
		return exit.Silently(exit.Damaged)
	case text.Checked(j) && len(text.WrongIndexes(j)) > 0:
		wrong := view.WrongIndexes(j)
		return &exit.Error{Status: exit.Damaged, Why: wrong[0], Also: wrong[1:]}
	case j.State == job.StateCommitted || text.Noop(j):
		return nil
	case j.WasCancelled():
		return exit.Silently(exit.NotCommitted)
	case j.State == job.StateNotCommitted:
		status = exit.NotCommitted
	}
	why, then := view.Failure(j), view.AfterFailure(j)
	switch {
	case len(why.Command) > 0:
		return &exit.Error{Status: status, Why: why, Also: []reason.Reason{{Step: then}}}
	case why.Code == reason.NotAccepted, why.Code == reason.Failed: // their steps lead up to the retry
		return &exit.Error{Status: status, Why: why.Then(remedy.Run(why.Next, then.Command))}
	}
	return &exit.Error{Status: status, Why: why.Then(why.Before(then))}
}

func (a *cli) jobWatchCmd() *cobra.Command {
	var after int64
	cmd := a.leaf(&cobra.Command{
		Use:   "watch [JOB]",
		Short: "Print each step of a job, or of all jobs, as it happens",
		Long: `Print each step of one job from its beginning, or of all jobs from now on, until Ctrl-C. With -o json, each step is
one line. To resume without a gap, give the last line's raft_index to --after.`,
		Example: `  lancemaster job watch
  lancemaster job watch --after 0 -o json`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		var id job.ID
		if len(args) > 0 {
			var err error
			if id, err = parseID[job.ID]("job", args[0]); err != nil {
				return err
			}
		}
		if id != 0 && !cmd.Flags().Changed("after") {
			after = 0
		}
		ctx, end := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer end()
		return a.withClient(func(c *client.Client) error {
			var broken error
			err := c.Events(ctx, after, id, func(e job.Event) bool {
				broken = a.printEvent(e)
				return broken == nil
			})
			if ctx.Err() == nil {
				broken = errors.Join(broken, err)
			}
			return broken
		})
	})
	cmd.Flags().Int64Var(&after, "after", -1, "start after this raft_index; 0 starts with the oldest stored step")
	return cmd
}

func (a *cli) printEvent(e job.Event) error {
	if a.JSON() {
		return json.NewEncoder(a.Out).Encode(e)
	}
	return a.Show(func(out *output.Page) { view.Event(out, e) })
}
