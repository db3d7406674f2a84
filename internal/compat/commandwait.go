package compat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// The exit statuses of 0.1.0.
const (
	exitFailed       = 1
	exitNotCommitted = 3
	exitUnknown      = 4
	exitTimedOut     = 5
)

// checkGoal checks the flag that says what to wait for.
func (l *Line) checkGoal(flag string) error {
	if goal := l.text(flag); goal != "terminal" && goal != "resolved" {
		return l.program.Usagef("--%s %q is not terminal or resolved", flag, goal)
	}
	if timeout := l.duration("timeout"); timeout < 0 {
		return l.program.Usagef("--timeout %s is negative; 0 waits without limit", timeout)
	}
	return nil
}

// withJob reads the job that the argument names.
func (l *Line) withJob(ctx context.Context, f func(*client.Client, *api.Job) error) error {
	id, err := strconv.ParseInt(l.args[0], 10, 64)
	if err != nil || id <= 0 {
		return l.program.Usagef("%q is not the id of a job: a whole number from 1", l.args[0])
	}
	return l.withClient(func(c *client.Client) error {
		j, err := c.Job(ctx, job.ID(id))
		if err != nil {
			return err
		}
		return f(c, &j)
	})
}

func runOldWait(ctx context.Context, l *Line, today func([]string) error) error {
	if !l.old {
		return l.answerAnyway(ctx, today(l.args))
	}
	if err := l.checkGoal("for"); err != nil {
		return err
	}
	return l.withJob(ctx, func(c *client.Client, j *api.Job) error {
		if j.Spec.Mutation == mutation.Check && !l.given("for") { // it has an exit status of its own
			return today(l.args)
		}
		return l.wait(ctx, c, j, j)
	})
}

// lastReadTime bounds the read of a job whose wait is over.
const lastReadTime = 2 * time.Second

// answerAnyway prints the job as JSON after a wait that was cut short.
func (l *Line) answerAnyway(ctx context.Context, ended error) error {
	if _, failed := errors.AsType[*api.Problem](ended); !failed && !l.answered && l.forPrograms() {
		ctx, cancel := context.WithTimeout(ctx, lastReadTime)
		defer cancel()
		_ = l.withJob(ctx, func(_ *client.Client, j *api.Job) error { return l.program.Print(j) }) // the error is how the wait ended
	}
	return ended
}

// wait follows a job and prints the answer that points to it, also if the wait is cut short.
func (l *Line) wait(ctx context.Context, c *client.Client, j *api.Job, answer any) error {
	ended := l.follow(ctx, c, j, l.text("for"), func() error {
		l.note("job %d: %s", j.ID, text.Standing(*j))
		return nil
	})
	if _, failed := errors.AsType[*api.Problem](ended); failed {
		return ended
	}
	return cmp.Or(l.program.Print(answer, fmt.Sprintf("Job %d: %s", j.ID, j.State), text.Happened(*j)), ended)
}

// follow keeps j current until it has reached the goal, and calls changed at each new revision. Its error is the exit
// status: nil if the job is committed or had nothing to do.
func (l *Line) follow(ctx context.Context, c *client.Client, j *api.Job, goal string, changed func() error) error {
	ctx, end := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer end()
	if timeout := l.duration("timeout"); timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	for seen := job.Revision(-1); ; {
		var err error
		if j.Revision > seen {
			if err = changed(); err == nil {
				seen = j.Revision
			}
		}
		if err == nil && j.State.Terminal() && (goal == "terminal" || !j.FenceHeld) {
			return l.outcome(*j)
		}
		if err == nil {
			var next api.Job
			if next, err = c.WaitJob(ctx, j.ID, seen, api.MaxWait/2); err == nil {
				*j = next
			}
		}
		if ctx.Err() != nil {
			return l.cutShort(ctx, j.ID, goal)
		}
		if err != nil && !outage(err) {
			return err
		}
		if err != nil { // this call waits for a master to come back
			_, _ = c.WaitJob(ctx, j.ID, -1, api.MaxWait/2)
		}
	}
}

// outage reports whether a read may succeed once a master leads again.
func outage(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && (p.Code == refuse.CodeUnavailable || p.Code == refuse.CodeNotLeader || p.Code == refuse.CodeTimeout)
}

func (l *Line) cutShort(ctx context.Context, id job.ID, goal string) error {
	next := fmt.Sprintf("see what it waits for: lancemaster job explain %d", id)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return l.program.Exit(exitTimedOut, fmt.Sprintf("job %d is not %s after %s; it goes on", id, goal, times.Duration(l.duration("timeout"))), next)
	}
	return l.program.Exit(exitFailed, fmt.Sprintf("the wait was ended; job %d is not %s yet and goes on", id, goal), next)
}

func (l *Line) outcome(j api.Job) error {
	switch {
	case j.State == job.StateCommitted || text.Noop(j):
		return nil
	case j.State == job.StateNotCommitted:
		return l.program.Exit(exitNotCommitted, "", "")
	}
	return l.program.Exit(exitUnknown, "", "")
}

func runOldWatch(ctx context.Context, l *Line, today func([]string) error) error {
	if err := l.exclusive("from-index", "after"); err != nil {
		return err
	}
	if l.given("from-index") {
		if l.integer("from-index") < 0 {
			return l.program.Usagef("--from-index %d is negative", l.integer("from-index"))
		}
		if err := l.flags().Set("after", l.text("from-index")); err != nil {
			return err
		}
	}
	if !l.given("until") {
		return today(l.args)
	}
	if len(l.args) == 0 {
		return l.program.Usagef("--until needs a JOB")
	}
	if err := l.checkGoal("until"); err != nil {
		return err
	}
	after := uint64(max(l.integer("after"), 0))
	return l.withJob(ctx, func(c *client.Client, j *api.Job) error {
		if after > 0 {
			k, err := c.Cluster(ctx)
			if err != nil {
				return err
			}
			if after > k.Node.CommitIndex {
				return &api.Problem{
					Code: refuse.CodeInvalid, Detail: fmt.Sprintf("the index to watch from is %d, but the journal ends at %d", after, k.Node.CommitIndex),
					Step: remedy.Do("the cluster was restored, or is another one; watch again without an index"),
				}
			}
		}
		return l.follow(ctx, c, j, l.text("until"), func() error {
			history, err := c.History(ctx, j.ID)
			for _, e := range history.Events {
				if err == nil && e.Index > after {
					after, err = e.Index, l.program.Print(e)
				}
			}
			return err
		})
	})
}
