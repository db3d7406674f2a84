package cli

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// maxOrders is how many jobs a session has open at once. It leaves most of a cluster's quota to others.
const maxOrders = 16

// order is a job that a session asks for. In the end it has a job that is settled, or a refusal.
type order struct {
	request job.Submission
	job     *api.Job
	refusal *api.Problem
	blocker job.ID // the job that it was said to wait for
}

// orderQueue takes orders through a master, and shows their progress.
type orderQueue struct {
	*folderSession
	waiting, open []*order
	bars          *progress
	hinted        bool // it was said what a job waits for
}

// carryOut submits the orders that have no job yet, and waits for all. Its error is for what concerns them all.
func (s *folderSession) carryOut(ctx context.Context, orders ...*order) error {
	q := &orderQueue{folderSession: s, waiting: slices.Clone(orders), bars: s.newProgress()}
	defer q.bars.clear()
	for len(q.waiting)+len(q.open) > 0 {
		if err := q.fill(ctx); err != nil {
			return err
		}
		if s.own != nil && !s.hasWorker && len(q.waiting)+len(q.open) > 0 {
			if err := s.startWorker(ctx); err != nil {
				return err
			}
		}
		if err := q.poll(ctx); err != nil {
			return err
		}
	}
	return nil
}

// fill submits orders until enough are open, or one has to wait for other jobs.
func (q *orderQueue) fill(ctx context.Context) error {
	for len(q.waiting) > 0 && len(q.open) < maxOrders {
		o := q.waiting[0]
		q.waiting = q.waiting[1:]
		if o.job == nil {
			if err := q.submit(ctx, o); err != nil {
				return err
			}
		}
		switch {
		case o.job != nil:
			q.open = append(q.open, o)
		case o.refusal == nil:
			q.waiting = append(q.waiting, o)
			return nil
		}
	}
	return nil
}

// submit leaves an order without a job and without a refusal if other jobs stand in its way for now.
func (q *orderQueue) submit(ctx context.Context, o *order) error {
	if o.request.RequestID == "" {
		o.request.RequestID = client.NewRequestID()
	}
	answer, err := q.master.Submit(ctx, o.request)
	if err == nil && answer.Job == nil {
		return errors.New("the master has started no job: " + answer.Detail)
	}
	if err == nil {
		o.job = answer.Job
		if q.own == nil && !q.bars.bars {
			q.note("job %d: %s", o.job.ID, text.Change(*o.job))
		}
		return nil
	}
	p, refused := errors.AsType[*api.Problem](err)
	if !refused || ctx.Err() != nil || passing(err) || slices.Contains(sessionRefusals, p.Code) {
		return err
	}
	switch p.Code {
	case refuse.CodeQuotaTable, refuse.CodeQuotaCatalog, refuse.CodeQuotaGlobal:
		if len(q.open) == 0 { // no job of this session will make room
			o.refusal = p
		}
	case refuse.CodeFenceHeld:
		q.waitForHolder(ctx, o, p)
	default:
		o.refusal = p
	}
	return nil
}

// waitForHolder lets an order wait for the job that has its lock, unless only an operator can end that one.
func (q *orderQueue) waitForHolder(ctx context.Context, o *order, p *api.Problem) {
	holder, err := q.master.Job(ctx, p.Holder)
	switch {
	case err != nil, holder.State == job.StateUnknown:
		o.refusal = p
	case holder.ID != o.blocker:
		o.blocker = holder.ID
		q.bars.clear()
		q.note("waiting for job %d, which locks %s: %s", holder.ID, holder.Target.Holds(), text.Change(holder))
	}
}

// poll waits a moment for the oldest job, and takes the settled ones out of the queue.
func (q *orderQueue) poll(ctx context.Context) error {
	if len(q.open) == 0 && len(q.waiting) > 0 {
		select {
		case <-time.After(progressPause):
		case <-ctx.Done():
		}
		return ctx.Err()
	}
	wait := progressPause / 4
	for _, o := range q.open {
		next, err := q.master.WaitJob(ctx, o.job.ID, o.job.Revision, wait)
		if err != nil && passing(err) && ctx.Err() == nil {
			return nil // the client has paused between its tries
		}
		if err != nil {
			return err
		}
		*o.job = next
		wait = 0
	}
	q.open = slices.DeleteFunc(q.open, func(o *order) bool { return settled(*o.job) })
	q.show(ctx)
	return nil
}

// show draws the bars. A log gets lines only for jobs that take a while.
func (q *orderQueue) show(ctx context.Context) {
	var shown []api.Job
	for _, o := range q.open {
		if q.bars.bars || !o.job.Waiting() && q.bars.elapsed(*o.job) > plainPause {
			shown = append(shown, *o.job)
		}
	}
	patience := q.patience
	if q.own != nil {
		patience = haltPatience // its worker may still be testing itself
	}
	if len(q.open) > 0 && !q.hinted {
		if oldest := *q.open[0].job; oldest.Waiting() && q.now().Sub(oldest.CreatedAt.Time()) > patience {
			q.bars.clear()
			q.hint(ctx, q.master, oldest.ID)
			q.hinted = true
		}
	}
	q.bars.update(shown...)
}

// failure says why an order has not been carried out, or returns nil.
func (o *order) failure() *statusError {
	switch p, j := o.refusal, o.job; {
	case p != nil && slices.Contains(mistakes, p.Code):
		return &statusError{status: exitFailed, message: p.Detail, next: p.Next}
	case p != nil:
		return &statusError{status: exitNotCommitted, message: p.Detail, next: p.Next}
	case j == nil, !settled(*j), j.WentWell():
		return nil
	default:
		return &statusError{status: exitNotCommitted, message: text.Happened(*j)}
	}
}

// mistakes are the refusals of requests that name the wrong thing.
var mistakes = []refuse.Code{refuse.CodeInvalid, refuse.CodeNotFound, refuse.CodeDatasetMissing}

// sessionRefusals are not about one order, and end the session.
var sessionRefusals = []refuse.Code{refuse.CodeOutcomeUnknown, refuse.CodeGateClosed, refuse.CodeQuarantined, refuse.CodePermission, refuse.CodeUnauthenticated}
