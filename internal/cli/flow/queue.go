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
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
)

const (
	// maxOpenJobs is how many a session has at once. It leaves most of a cluster's quota to others.
	maxOpenJobs = 16
	// jobsInAWave are submitted together. They share writes to the journal.
	jobsInAWave = 12
	// mostSteps bounds the jobs of one cleanup. It takes two in a large catalog, and another after each failover.
	mostSteps = 5
	// pollInterval is the time between two polls of how far a worker is.
	pollInterval = time.Second
)

// task is a job that a flow asks for. In the end it has an answer, whose job is settled, or a refusal.
type task struct {
	request intake.Submission
	api.Submitted
	refusal *api.Problem
	blocker job.ID   // the job that it was last seen to wait for
	earlier []job.ID // of a cleanup that takes several
}

// queue submits tasks to a master, and waits for their jobs.
type queue struct {
	Waiter
	master *client.Client
	limit  int  // of open jobs
	wave   int  // it waits a moment until it may submit so many
	detach bool // it waits for no job
	// submit sends a task. retries decides whether a refused one is sent again later.
	submit  func(context.Context, *task) error
	retries func(context.Context, *task, *api.Problem) (bool, error)
	// startWorker, if set, is called once there is a job.
	startWorker func(context.Context) (bool, error)

	waiting, open []*task
	retryAt       time.Time
	submittedAt   time.Time
	changedAt     time.Time // when a job last did
	sweptAt       time.Time // when all open jobs were last asked for, or one has ended
	explained     bool      // the observer knows what a job waits for
	offline       bool
}

// run submits the tasks that have no job yet, and waits for all. Its error is for what concerns them all.
func (q *queue) run(ctx context.Context, tasks []*task) error {
	for range mostSteps {
		if err := q.runStep(ctx, tasks); err != nil || q.detach {
			return err
		}
		if tasks = only(tasks, (*task).leftFiles); len(tasks) == 0 {
			return nil
		}
		for _, t := range tasks {
			t.finishCleanup()
		}
	}
	return exit.With(exit.NotCommitted, "the leader has changed too often for its search for clones").Next("run it again")
}

func (t *task) leftFiles() bool { return t.request.Table != "" && t.Job != nil && t.Job.LeftFiles() }

// finishCleanup turns a task into the job that deletes the files which its last one has left.
func (t *task) finishCleanup() {
	t.earlier = append(t.earlier, t.Job.ID)
	t.Submitted = api.Submitted{Outcome: outcomeNotStarted}
	t.request.Step = job.StepFiles
	t.request.RequestID = derivedID(t.request.RequestID, string(job.StepFiles))
}

func (q *queue) runStep(ctx context.Context, tasks []*task) error {
	q.waiting = slices.Clone(tasks)
	q.changedAt = time.Now()
	defer q.Open()
	for {
		if err := q.fill(ctx); err != nil || q.detach || len(q.waiting)+len(q.open) == 0 {
			return err
		}
		if q.startWorker != nil {
			if _, err := q.startWorker(ctx); err != nil {
				return err
			}
		}
		if err := q.checkHolds(q.open); err != nil {
			return err
		}
		if err := q.poll(ctx); err != nil {
			return err
		}
	}
}

// fill submits tasks until enough are open, or one has to wait for other jobs.
func (q *queue) fill(ctx context.Context) error {
	if q.limit-len(q.open) < q.wave && time.Since(q.submittedAt) < pollInterval {
		return nil
	}
	for len(q.waiting) > 0 && len(q.open) < q.limit && !time.Now().Before(q.retryAt) {
		t := q.waiting[0]
		busy, err := q.start(ctx, t)
		q.submittedAt = time.Now()
		if err != nil {
			return err
		}
		if busy != nil {
			q.retryAt = time.Now().Add(pollInterval)
			if !isSharedQuota(busy) { // the other tables need not wait
				q.waiting = append(q.waiting[1:], t)
			}
			return nil
		}
		q.waiting = q.waiting[1:]
		if t.Job != nil && !t.request.DryRun {
			q.open = append(q.open, t)
		}
	}
	return nil
}

// start submits a task, and returns the refusal if that is to be tried again.
func (q *queue) start(ctx context.Context, t *task) (busy *api.Problem, _ error) {
	if t.Job != nil {
		return nil, nil
	}
	err := q.submit(ctx, t)
	p, refused := tableRefusal(err)
	if !refused || ctx.Err() != nil {
		return nil, err
	}
	again, err := q.retries(ctx, t, p)
	if again || err != nil {
		return p, err
	}
	t.refusal = p
	return nil, nil
}

// poll waits a moment for the oldest job, and takes the settled ones out of the queue. Jobs end roughly in their order, and
// each question costs the master a sync, so it asks for the others only while none ends.
func (q *queue) poll(ctx context.Context) error {
	if len(q.open) == 0 {
		return sleep(ctx, pollInterval)
	}
	watched := q.open[:min(len(q.open), maxOpenJobs)]
	asked := watched[:1]
	if time.Since(q.sweptAt) >= q.sweepInterval() {
		asked = watched
		q.sweptAt = time.Now()
	}
	wait := q.pause()
	for _, t := range asked {
		next, err := q.master.WaitJob(ctx, t.Job.ID, t.Job.Revision, wait)
		if ctx.Err() != nil || err != nil && !isTransient(err) {
			return cmp.Or(ctx.Err(), err)
		}
		if err != nil && !q.offline {
			q.Offline()
		}
		q.offline = err != nil
		if q.offline {
			return nil // the client has paused between its tries
		}
		if next.Revision != t.Job.Revision {
			q.changedAt = time.Now()
			q.explained = q.explained && q.limit > 1 // of many jobs, one explanation is enough
		}
		*t.Job = next
		wait = 0
		if settled(next) {
			q.retryAt = time.Time{}
			q.sweptAt = time.Now() // the queue moves without it
			q.Ended(next)
		}
	}
	open := make([]api.Job, 0, len(watched))
	for _, t := range watched {
		if !settled(*t.Job) && !t.Job.State.Terminal() {
			open = append(open, *t.Job)
		}
	}
	q.open = slices.DeleteFunc(q.open, func(t *task) bool { return settled(*t.Job) })
	if len(q.open) > 0 && q.open[0].Job.Progress == nil && !q.explained && time.Since(q.changedAt) >= q.Patience {
		q.explain(ctx, q.open[0].Job.ID)
	}
	q.Open(open...)
	return nil
}

// checkHolds ends a wait that only the end of the waiting command could end.
func (q *queue) checkHolds(tasks []*task) error {
	for _, t := range tasks {
		if slices.ContainsFunc(t.Job.Holds, func(id string) bool { return slices.Contains(q.Holds, id) }) {
			why := reason.TableHeld.Withf("job %d starts only when the hold ends under which this command runs", t.Job.ID)
			step := remedy.Run("wait for it outside of the hold, or cancel it with", t.Job.ID.Command("cancel"))
			return &exit.Error{Status: exit.NotCommitted, Why: why.Then(step)}
		}
	}
	return nil
}

func (q *queue) sweepInterval() time.Duration {
	if q.Live {
		return pollInterval / 4
	}
	return pollInterval
}

// pause is how long a poll may go without an answer. A worker's progress is no change of the job, so it must be polled.
func (q *queue) pause() time.Duration {
	switch oldest := q.open[0].Job; {
	case q.Live, len(q.open)+len(q.waiting) > 1:
		return pollInterval / 4
	case oldest.State == job.StateRunning && !oldest.Waiting():
		return min(pollInterval, q.Patience)
	case q.explained:
		return api.MaxWait / 2
	}
	return min(q.Patience, api.MaxWait/2)
}

// explain asks what a job waits for. It may fail: the wait itself finds out when no master answers.
func (q *queue) explain(ctx context.Context, id job.ID) {
	q.explained = true
	explanation, _ := q.master.Explain(ctx, id)
	if i := slices.IndexFunc(explanation.Reasons, func(r reason.Reason) bool { return r.Next != "" && r.Code != explain.FenceHeld }); i >= 0 {
		q.Waits(id, explanation.Reasons[i])
	}
}

// settled reports whether waiting for a job is of no use any more.
func settled(j api.Job) bool {
	return j.State == job.StateUnknown || j.State.Terminal() && !j.FenceHeld
}

// Follow keeps j up to date until it is settled, the time has passed, or a signal comes.
func (w Waiter) Follow(ctx context.Context, c *client.Client, j *api.Job, timeout time.Duration) error {
	if settled(*j) {
		return nil
	}
	err := (&queue{Waiter: w, master: c, limit: 1}).runFor(ctx, timeout, []*task{{Submitted: api.Submitted{Job: j}}})
	stopped := exit.With(exit.Failed, "the wait was ended; job %d goes on", j.ID)
	if errors.Is(err, context.DeadlineExceeded) {
		stopped = exit.With(exit.TimedOut, "job %d goes on: after %s it is still %s", j.ID, times.Duration(timeout), text.Standing(*j))
	} else if !errors.Is(err, context.Canceled) {
		return err
	}
	stopped.Also = []reason.Reason{{Step: remedy.Run("or wait on", j.ID.Command("wait"))}}
	return stopped.Next("see what it waits for", j.ID.Command("explain")...)
}

// runFor is run, until a time has passed or a signal comes. It then returns the error of a context.
func (q *queue) runFor(ctx context.Context, timeout time.Duration, tasks []*task) error {
	ctx, end := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer end()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, t := range only(tasks, func(t *task) bool { return t.Job != nil }) { // only now, as its reader may press Ctrl-C at once
		q.Open(*t.Job)
	}
	if err := q.run(ctx, tasks); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// carryOut takes tasks through the session's master. They wait for the jobs that lock their tables.
func (s *Session) carryOut(ctx context.Context, tasks ...*task) error {
	q := &queue{Waiter: s.Waiter, master: s.Master, limit: maxOpenJobs, wave: jobsInAWave, submit: s.submit, startWorker: s.StartWorker}
	if s.Own != nil {
		q.Patience = workerPatience // its worker may still be testing itself
	}
	q.retries = func(ctx context.Context, t *task, p *api.Problem) (bool, error) {
		if p.Code == refuse.CodeFenceHeld {
			return s.waitsForHolder(ctx, t, p.Holder), nil
		}
		return isBusy(p) && len(q.open) > 0, nil // or else no job of this session will make room
	}
	return q.run(ctx, tasks)
}

func (s *Session) submit(ctx context.Context, t *task) (err error) {
	t.request.RequestID = cmp.Or(t.request.RequestID, client.NewRequestID())
	if t.Submitted, err = s.Master.Submit(ctx, t.request); err != nil {
		return err
	}
	if t.Job == nil {
		return errors.New("the master has started no job: " + t.Detail)
	}
	if s.Own == nil {
		s.Submitted(*t.Job)
	}
	return nil
}

// waitsForHolder reports whether the job that has a task's lock ends without an operator.
func (s *Session) waitsForHolder(ctx context.Context, t *task, id job.ID) bool {
	holder, err := s.Master.Job(ctx, id)
	if err != nil || holder.State == job.StateUnknown {
		return false
	}
	if holder.ID != t.blocker {
		t.blocker = holder.ID
		s.Behind(holder)
	}
	return true
}

// failure says why a task has not been carried out, or returns nil.
func (s *Session) failure(t *task) *exit.Error {
	switch j := t.Job; {
	case t.refusal != nil:
		return refusalError(t.refusal)
	case j == nil, !settled(*j), j.WentWell():
		return nil
	default:
		return &exit.Error{Status: exit.NotCommitted, Why: s.whyOf(*j)}
	}
}

// whyOf is the reason of a job that has not done its work.
func (s *Session) whyOf(j api.Job) reason.Reason {
	return s.Locate(j.Why, text.TableName(j.Target), j.Target.Locator)
}
