package flow

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
)

const (
	// pollInterval is the time between two polls of how far a worker is.
	pollInterval = time.Second
	// mostShown is how many open jobs the observer learns of.
	mostShown = 16
)

// watch tells an observer what becomes of jobs.
type watch struct {
	Waiter
	master *client.Client

	changedAt time.Time // when a job last did
	explained bool      // the observer knows what a job waits for
	offline   bool
}

func (w Waiter) watch(c *client.Client) *watch {
	return &watch{Waiter: w, master: c, changedAt: time.Now()}
}

// setOffline tells the observer once that no master answers.
func (w *watch) setOffline(offline bool) {
	if offline && !w.offline {
		w.Offline()
	}
	w.offline = offline
}

// update notes a job's new state. before is nil if the job is new.
func (w *watch) update(before *api.Job, now api.Job) {
	isNew := before == nil || before.ID != now.ID
	if isNew || before.Revision != now.Revision {
		w.changedAt = time.Now()
	}
	if now.Settled() && (isNew || !before.Settled()) {
		w.Ended(now)
	}
}

// show passes on the jobs that are not settled, the oldest first. It fails if only the end of this command could end the wait.
func (w *watch) show(ctx context.Context, jobs ...api.Job) error {
	for _, j := range jobs {
		if slices.ContainsFunc(j.Holds, func(id string) bool { return slices.Contains(w.Holds, id) }) {
			why := reason.TableHeld.Withf("job %d starts only when the hold ends under which this command runs", j.ID)
			step := remedy.Run("wait for it outside of the hold, or cancel it with", j.ID.Command("cancel"))
			return &exit.Error{Status: exit.NotCommitted, Why: why.Then(step)}
		}
	}
	if len(jobs) > 0 && jobs[0].Progress == nil && !w.explained && time.Since(w.changedAt) >= w.Patience {
		w.explain(ctx, jobs[0].ID)
	}
	w.Open(only(jobs[:min(len(jobs), mostShown)], func(j api.Job) bool { return !j.State.Terminal() })...)
	return nil
}

// explain asks what a job waits for. It may fail: the wait itself finds out when no master answers.
func (w *watch) explain(ctx context.Context, id job.ID) {
	w.explained = true
	explanation, _ := w.master.Explain(ctx, id)
	if i := slices.IndexFunc(explanation.Reasons, func(r reason.Reason) bool { return r.Next != "" && r.Code != explain.FenceHeld }); i >= 0 {
		w.Waits(id, explanation.Reasons[i])
	}
}

// pause is how long a poll may go without an answer. A worker's progress is no change of the job, so it must be polled.
func (w *watch) pause() time.Duration {
	if w.Live {
		return pollInterval / 4
	}
	return min(pollInterval, w.Patience)
}

// follow keeps a job up to date until it is settled.
func (w *watch) follow(ctx context.Context, j *api.Job) error {
	defer w.Open()
	for !j.Settled() {
		if err := w.show(ctx, *j); err != nil {
			return err
		}
		wait := w.pause()
		if w.explained && !w.Live && (j.State != job.StateRunning || j.Waiting()) {
			wait = api.MaxWait / 2
		}
		next, err := w.master.WaitJob(ctx, j.ID, j.Revision, wait)
		if ctx.Err() != nil || err != nil && !isTransient(err) {
			return cmp.Or(ctx.Err(), err)
		}
		w.setOffline(err != nil)
		if err == nil { // else the client has paused between its tries
			w.explained = w.explained && next.Revision == j.Revision
			w.update(j, next)
			*j = next
		}
	}
	return nil
}

// Follow keeps j up to date until it is settled, the time has passed, or a signal comes.
func (w Waiter) Follow(ctx context.Context, c *client.Client, j *api.Job, timeout time.Duration) error {
	if j.Settled() {
		return nil
	}
	err := within(ctx, timeout, func(ctx context.Context) error {
		w.Open(*j) // only now, as its reader may press Ctrl-C at once
		return w.watch(c).follow(ctx, j)
	})
	stopped := exit.With(exit.Failed, "the wait was ended; job %d goes on", j.ID)
	if errors.Is(err, context.DeadlineExceeded) {
		stopped = exit.With(exit.TimedOut, "job %d goes on: after %s it is still %s", j.ID, times.Duration(timeout), text.Standing(*j))
	} else if !errors.Is(err, context.Canceled) {
		return err
	}
	stopped.Also = []reason.Reason{{Step: remedy.Run("or wait on", j.ID.Command("wait"))}}
	return stopped.Next("see what it waits for", j.ID.Command("explain")...)
}

// within runs a wait until a time has passed or a signal comes. It then returns the error of a context.
func within(ctx context.Context, timeout time.Duration, wait func(context.Context) error) error {
	ctx, end := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer end()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := wait(ctx); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// watch is that of the session's jobs.
func (s *Session) watch() *watch {
	w := s.Waiter.watch(s.Master)
	if s.Own != nil {
		w.Patience = workerPatience // its worker may still be testing itself
	}
	return w
}

// await waits for a job that an earlier command has started.
func (s *Session) await(ctx context.Context, j *api.Job) error {
	if _, err := s.StartWorker(ctx); err != nil {
		return err
	}
	return s.watch().follow(ctx, j)
}
