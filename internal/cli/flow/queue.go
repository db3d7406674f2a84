package flow

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

const (
	// maxOpenJobs is how many a session has at once. It leaves most of a cluster's quota to others.
	maxOpenJobs = 16
	// pollInterval is the time between two polls of how far a worker is.
	pollInterval = time.Second
)

// task is a job that a flow asks for. In the end it has an answer, whose job is settled, or a refusal.
type task struct {
	request job.Submission
	api.Submitted
	refusal *api.Problem
	blocker job.ID // the job that it was last seen to wait for
}

// queue submits tasks to a master, and waits for their jobs.
type queue struct {
	Waiter
	master *client.Client
	limit  int  // of open jobs
	detach bool // it waits for no job
	// submit sends a task. retries decides whether a refused one is sent again later.
	submit  func(context.Context, *task) error
	retries func(context.Context, *task, *api.Problem) (bool, error)
	// startWorker, if set, is called once there is a job.
	startWorker func(context.Context) (bool, error)

	waiting, open []*task
	retryAt       time.Time
	explained     bool // the observer knows what a job waits for
}

// run submits the tasks that have no job yet, and waits for all. Its error is for what concerns them all.
func (q *queue) run(ctx context.Context, tasks []*task) error {
	q.waiting = slices.Clone(tasks)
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
		if err := q.poll(ctx); err != nil {
			return err
		}
	}
}

// fill submits tasks until enough are open, or one has to wait for other jobs.
func (q *queue) fill(ctx context.Context) error {
	for len(q.waiting) > 0 && len(q.open) < q.limit && !time.Now().Before(q.retryAt) {
		t := q.waiting[0]
		busy, err := q.start(ctx, t)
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

// poll waits a moment for the oldest job, and takes the settled ones out of the queue.
func (q *queue) poll(ctx context.Context) error {
	if len(q.open) == 0 {
		return sleep(ctx, pollInterval)
	}
	var open []api.Job
	wait := pollInterval / 4
	for _, t := range q.open[:min(len(q.open), maxOpenJobs)] {
		next, err := q.master.WaitJob(ctx, t.Job.ID, t.Job.Revision, wait)
		if isTransient(err) && ctx.Err() == nil {
			break // the client has paused between its tries
		}
		if err != nil {
			return err
		}
		*t.Job = next
		wait = 0
		if !Settled(next) {
			open = append(open, next)
		}
	}
	q.open = slices.DeleteFunc(q.open, func(t *task) bool {
		if Settled(*t.Job) {
			q.retryAt = time.Time{}
			q.Ended(*t.Job)
		}
		return Settled(*t.Job)
	})
	if len(open) > 0 && !q.explained && open[0].Waiting() && q.Now().Sub(open[0].CreatedAt.Time()) > q.Patience {
		q.explain(ctx, q.master, open[0].ID)
		q.explained = true
	}
	q.Open(open...)
	return nil
}

// carryOut takes tasks through the session's master. They wait for the jobs that lock their tables.
func (s *Session) carryOut(ctx context.Context, tasks ...*task) error {
	q := &queue{Waiter: s.Waiter, master: s.Master, limit: maxOpenJobs, submit: s.submit, startWorker: s.StartWorker}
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
	case j == nil, !Settled(*j), j.WentWell():
		return nil
	default:
		return &exit.Error{Status: exit.NotCommitted, Why: s.whyOf(*j)}
	}
}

// whyOf is the reason of a job that has not done its work. Masters before release 0.5.0 send none.
func (s *Session) whyOf(j api.Job) reason.Reason {
	return s.Locate(j.Why.Or(j.Record.Why()), text.TableName(j.Target), j.Target.Locator)
}
