package flow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

const (
	// tasksAhead is how many tasks a call has that the leader has not looked at. So a call costs the same for any number of tables.
	tasksAhead = 32
	// mostLost is how many calls in a row may end with an unknown outcome. An outage causes only one.
	mostLost = 3
	// quietWait is how long a call waits if no progress is drawn.
	quietWait = 5 * time.Second
)

// task is a job that a flow asks for. In the end it has an answer, whose job is settled, or a refusal.
type task struct {
	request intake.Submission
	api.Submitted
	state   api.BatchState // empty until the leader has looked at it
	refusal *api.Problem
	blocker job.ID   // the job that it was last seen to wait for
	earlier []job.ID // of a cleanup that takes several
}

// sender repeats the call by which the leader carries out tasks, until they are done.
type sender struct {
	*watch
	options api.Batch
	detach  bool          // it waits for no job
	grace   time.Duration // for which a call outlasts its context, since only its answer tells which jobs it has started
	// started, if set, is called with each new job.
	started func(api.Job)
	// answered is called after each answer that leaves work, with the quota that is full, if one is. Its error ends the wait.
	answered func(ctx context.Context, open int, quota *api.Problem) error

	known bool // a master has answered
	lost  int  // the last calls, whose outcome is unknown
}

// run has the tasks carried out. Its error is for what concerns them all.
func (s *sender) run(ctx context.Context, tasks []*task) error {
	defer s.Open()
	for _, t := range tasks {
		t.request.RequestID = cmp.Or(t.request.RequestID, client.NewRequestID())
	}
	for _, more := range []bool{true, false} { // the second round is for the cleanups that have left files
		s.options.More = more
		for rest := only(tasks, s.unfinished); len(rest) > 0; {
			page := pageOf(rest)
			if err := s.send(ctx, page); err != nil {
				return err
			}
			kept := only(page, s.unfinished)
			rest = rest[len(page)-len(kept):]
			copy(rest, kept)
		}
		for _, t := range only(tasks, func(t *task) bool { return t.state == api.BatchFilesLeft }) {
			t.state = ""
		}
	}
	return nil
}

func (s *sender) unfinished(t *task) bool {
	return t.state != api.BatchDone && (t.state != api.BatchOpen || !s.detach) && (t.state != api.BatchFilesLeft || !s.options.More)
}

// pageOf returns the first tasks: those that the leader has begun with, and some more, as far as a request has room.
func pageOf(tasks []*task) []*task {
	ahead, bytes := 0, 0
	for i, t := range tasks {
		if t.state == "" {
			ahead++
		}
		body, _ := json.Marshal(t.request) // the client reports what cannot be sent
		bytes += len(body)
		if i > 0 && (i == api.MaxBatch || ahead > tasksAhead || bytes > api.MaxBody/2) {
			return tasks[:i]
		}
	}
	return tasks
}

// send makes one call, and shows its answer.
func (s *sender) send(ctx context.Context, page []*task) error {
	items, err := s.call(ctx, page)
	s.lost++
	if !hasCode(err, refuse.CodeOutcomeUnknown) {
		s.lost = 0
	}
	if err != nil {
		if ctx.Err() != nil || !s.known || s.detach || !isTransient(err) && (s.lost == 0 || s.lost == mostLost) {
			return cmp.Or(ctx.Err(), err)
		}
		s.setOffline(true) // the client has paused between its tries
		return nil
	}
	s.known = true
	s.setOffline(false)
	var open []api.Job
	var quota *api.Problem
	for i, t := range page {
		item := items[i]
		err = cmp.Or(err, s.take(t, item))
		switch {
		case item.State == api.BatchOpen:
			open = append(open, *t.Job)
		case item.State != api.BatchDone && item.Problem != nil && item.Problem.Holder == 0:
			quota = item.Problem
		}
	}
	if err != nil || !slices.ContainsFunc(page, s.unfinished) {
		return err
	}
	if err := cmp.Or(ctx.Err(), s.answered(ctx, len(open), quota)); err != nil || s.detach {
		return err
	}
	return s.show(ctx, open...)
}

// call returns what has become of each task. The first call waits for nothing, since a worker may have yet to be started.
func (s *sender) call(ctx context.Context, page []*task) ([]api.BatchItem, error) {
	batch := s.options
	for _, t := range page {
		batch.Jobs = append(batch.Jobs, t.request)
	}
	var wait time.Duration
	if s.known && !s.detach {
		wait = s.pause()
		if !s.Live && s.grace == 0 { // nobody watches, and the end of the command does not wait for the answer
			wait = min(s.Patience, quietWait)
		}
	}
	calling, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(s.grace, cancel) })()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	answer, err := s.master.SubmitBatch(calling, batch, wait)
	return answer.Jobs, err
}

// take notes what has become of a task. It returns a refusal that is not about one table.
func (s *sender) take(t *task, item api.BatchItem) error {
	if item.Problem != nil {
		if _, ofTable := tableRefusal(item.Problem); !ofTable {
			return item.Problem
		}
	}
	if item.State != api.BatchWaiting && (item.State != api.BatchFilesLeft || s.options.More) || item.Problem != nil {
		t.state = item.State
	}
	if item.State == api.BatchDone {
		t.refusal = item.Problem
	}
	if item.Holder != nil && item.Holder.ID != t.blocker {
		t.blocker = item.Holder.ID
		s.Behind(*item.Holder)
	}
	t.earlier = item.Earlier
	before, now := t.Job, item.Answer.Job
	if before != nil && now != nil && before.ID == now.ID {
		t.Job = now // only the first answer has the notices
	} else {
		t.Submitted = item.Answer
		t.Outcome = cmp.Or(t.Outcome, outcomeNotStarted)
		if now != nil && s.started != nil {
			s.started(*now)
		}
	}
	if now != nil && !s.detach && !t.request.DryRun {
		s.update(before, *now)
	}
	return nil
}

// errNoRoom ends a wait for a quota.
var errNoRoom = errors.New("no job of this command will make room")

// carryOut has the session's master do tasks. They wait for the jobs that lock their tables.
func (s *Session) carryOut(ctx context.Context, tasks ...*task) error {
	var full *api.Problem
	send := &sender{watch: s.watch(), answered: func(ctx context.Context, open int, quota *api.Problem) error {
		if quota != nil && quota.IsSharedQuota() && open == 0 {
			full = quota
			return errNoRoom
		}
		_, err := s.StartWorker(ctx)
		return err
	}}
	if s.Own == nil {
		send.started = s.Submitted
	}
	err := send.run(ctx, tasks)
	for _, t := range tasks {
		switch {
		case t.state != api.BatchDone:
			t.refusal = full
		case t.Job == nil && t.refusal == nil:
			return errors.New("the master has started no job: " + t.Detail)
		}
	}
	if errors.Is(err, errNoRoom) {
		return nil
	}
	return err
}

// failure says why a task has not been carried out, or returns nil.
func (s *Session) failure(t *task) *exit.Error {
	switch j := t.Job; {
	case t.refusal != nil:
		return refusalError(t.refusal)
	case j == nil, !j.Settled(), j.WentWell():
		return nil
	default:
		return &exit.Error{Status: exit.NotCommitted, Why: s.whyOf(*j)}
	}
}

// whyOf is the reason of a job that has not done its work.
func (s *Session) whyOf(j api.Job) reason.Reason {
	return s.Locate(j.Why, text.TableName(j.Target), j.Target.Locator)
}
