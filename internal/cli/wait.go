package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const (
	// defaultWait is the longest that a job may run by default (the setting dispatch.max_execute_deadline).
	defaultWait = 24 * time.Hour
	// progressPause is the time between two polls of how far a worker is.
	progressPause = time.Second

	waitHelp = `The wait ends when the job has ended and the next job for its index can start, or when it needs an operator.
It shows the job's progress on stderr, and goes on across restarts of masters. Ctrl-C ends the wait, not the job.`
)

func (a *cli) jobWaitCmd() *cobra.Command {
	var timeout time.Duration
	cmd := a.leaf(&cobra.Command{
		Use:   "wait JOB",
		Short: "Wait for a job, and exit by its outcome",
		Long:  "Wait for a job, and exit by its outcome.\n\n" + waitHelp + "\n\n" + exitWait + " After a check: 6 an index gives wrong rows or distances.\nAfter a verify or a repair: 6 the table is damaged.",
		Example: `  lancemaster job wait 7
  lancemaster job wait 7 --timeout 30m`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		id, err := parseID[job.ID]("job", args[0])
		if err != nil {
			return err
		}
		return a.withClient(func(c *client.Client) error {
			j, err := c.Job(ctx, id)
			if err != nil {
				return err
			}
			return a.wait(ctx, c, j, timeout)
		})
	})
	timeoutFlag(cmd, &timeout)
	return cmd
}

func timeoutFlag(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", defaultWait, "how long to wait")
}

// wait waits for a job, shows how it ended and makes that the exit status.
func (a *cli) wait(ctx context.Context, c *client.Client, j api.Job, timeout time.Duration) error {
	if !settled(j) {
		interruptible, end := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer end()
		bounded, cancel := context.WithTimeout(interruptible, timeout)
		defer cancel()
		err := a.follow(bounded, c, &j)
		if err != nil && bounded.Err() == nil {
			return err
		}
		if err != nil {
			stopped := &statusError{
				status: exitTimedOut, message: fmt.Sprintf("job %d goes on: after %s it is still %s", j.ID, times.Duration(timeout), text.Standing(j)),
				next: fmt.Sprintf("see what it waits for: lancemaster job explain %d; wait on: lancemaster job wait %d", j.ID, j.ID),
			}
			if interruptible.Err() != nil {
				stopped.status, stopped.message = exitFailed, fmt.Sprintf("the wait was ended; job %d goes on", j.ID)
			}
			return stopped
		}
	}
	if err := a.print(j, func(out *page) {
		fmt.Fprintf(out, "job %d: %s\n", j.ID, text.Standing(j))
		measurements(out, j)
		jobReport(out, j)
	}); err != nil {
		return err
	}
	switch wrong := text.WrongIndexes(j); {
	case j.LeftDamage():
		return &statusError{status: exitDamaged}
	case text.Checked(j) && len(wrong) > 0 && text.Fault(j) != text.WrongRows:
		return &statusError{
			status: exitWrongRows, message: "distances of another scale with " + strings.Join(wrong, ", "),
			next: planner.ScaleAdvice + "run: " + strings.Join(text.Rebuilds(j), " && "),
		}
	case text.Checked(j) && len(wrong) > 0:
		return &statusError{
			status: exitWrongRows, message: "wrong rows or failed queries with " + strings.Join(wrong, ", "),
			next: "rebuild with: " + strings.Join(text.Rebuilds(j), " && "),
		}
	case j.State == job.StateCommitted || text.Noop(j):
		return nil
	case j.WasCancelled():
		return &statusError{status: exitNotCommitted}
	case j.State == job.StateNotCommitted:
		return &statusError{status: exitNotCommitted, message: j.Result.Cause(), next: afterFailure(j)}
	}
	return &statusError{status: exitUnknown, message: j.Result.Cause(), next: afterFailure(j)}
}

// settled reports whether waiting is of no use any more.
func settled(j api.Job) bool {
	return j.State == job.StateUnknown || j.State.Terminal() && !j.FenceHeld
}

// follow keeps j as it is now until it is settled, and shows on stderr where it is.
func (a *cli) follow(ctx context.Context, c *client.Client, j *api.Job) error {
	shown := a.newProgress()
	defer shown.clear()
	shown.update(*j)
	lost, hinted, changed := false, false, time.Now()
	for !settled(*j) {
		next, err := c.WaitJob(ctx, j.ID, j.Revision, a.pause(shown, *j, hinted))
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && !passing(err):
			return err
		case err != nil:
			if !lost {
				shown.clear()
				a.note("no master answers for now; still waiting")
			}
			lost = true
			continue
		case next.Revision != j.Revision:
			hinted, changed = false, time.Now()
		case next.Progress == nil && !hinted && time.Since(changed) >= a.patience:
			shown.clear()
			a.hint(ctx, c, j.ID)
			hinted = true
		}
		if *j, lost = next, false; !j.State.Terminal() { // the end is the command's answer
			shown.update(*j)
		}
	}
	return nil
}

// pause is how long a wait may go without an answer. A worker's progress is no change of the job, so it must be polled.
func (a *cli) pause(shown *progress, j api.Job, hinted bool) time.Duration {
	switch {
	case shown.bars:
		return progressPause / 4
	case j.State == job.StateRunning && !j.Waiting():
		return min(progressPause, a.patience)
	case hinted:
		return api.MaxWait / 2
	}
	return a.patience
}

// passing reports whether a read that failed may succeed later.
func passing(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && (p.Code == refuse.CodeUnavailable || p.Code == refuse.CodeNotLeader || p.Code == refuse.CodeTimeout)
}

// hint prints what a job waits for, if the reader can do something about it.
func (a *cli) hint(ctx context.Context, c *client.Client, id job.ID) {
	x, err := c.Explain(ctx, id)
	if err != nil {
		return // it is a courtesy, and the wait itself finds out when no master answers
	}
	for _, r := range x.Reasons {
		if r.Next != "" && r.Code != explain.FenceHeld {
			a.note("job %d waits: %s; next: %s", id, r.Message, r.Next)
			return
		}
	}
}

func (a *cli) jobWatchCmd() *cobra.Command {
	var after int64
	cmd := a.leaf(&cobra.Command{
		Use:   "watch [JOB]",
		Short: "Print each step of a job, or of all jobs, as it happens",
		Long: `Print each step of one job from its beginning, or of all jobs from now on, until Ctrl-C. With -o json a line is one
step; its raft_index is where --after goes on without a gap. To wait for a job's end use lancemaster job wait.`,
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
	cmd.Flags().Int64Var(&after, "after", -1, "begin after this raft_index; 0: with all that is kept")
	return cmd
}

func (a *cli) printEvent(e job.Event) error {
	if a.line.Old() {
		return a.print(e, nil)
	}
	if a.output == "json" {
		return json.NewEncoder(a.Out).Encode(e)
	}
	state, refresh := e.To.String(), ""
	if e.From.Valid() && e.From != e.To {
		state = e.From.String() + " -> " + state
	}
	if e.ToRefresh != job.RefreshNotRequired {
		refresh = ", refresh " + e.ToRefresh.String()
	}
	if a.output != "wide" {
		return a.done(nil, "%s job %d: %s, by %s: %s", moment(e.At), e.Job, state, text.Actor(e.Actor), text.Step(e, nil))
	}
	return a.done(nil, "%s job %d: %s%s, by %s %s", moment(e.At), e.Job, state, refresh, e.Actor, e.Reason)
}
