package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
)

// The leader keeps nothing of a batch between two calls. The request ids tell how far it is, so any leader can go on with it.

const (
	// MaxBatch bounds the submissions of one call.
	MaxBatch = 1000
	// admitTime is how long a call with a shorter wait may go on admitting jobs.
	admitTime = 2 * time.Second
	// mostSteps bounds the jobs of one cleanup. It takes two in a large catalog, and another after each failover.
	mostSteps = 5
)

// Batch is many submissions, which the leader admits as locks and quotas allow.
type Batch struct {
	Jobs         []intake.Submission `json:"jobs" minItems:"1" maxItems:"1000" doc:"each with a request_id of its own, unless it is a dry run"`
	WholeQuota   bool                `json:"whole_quota,omitzero" doc:"open as many jobs as the quotas allow; default: half as many, which leaves room for others"`
	RefuseLocked bool                `json:"refuse_locked,omitzero" doc:"refuse a submission whose table another job keeps busy; default: wait for that job"`
	More         bool                `json:"more,omitzero" doc:"later calls bring more submissions: answer once all of these are admitted, and start no second job of a cleanup yet"`
}

// Respell respells each submission.
func (b *Batch) Respell() error {
	for i := range b.Jobs {
		if err := b.Jobs[i].Respell(); err != nil {
			return fmt.Errorf("jobs[%d]: %w", i, err)
		}
	}
	return nil
}

// BatchState is how far a submission of a batch is.
type BatchState string

// The states.
const (
	BatchWaiting   BatchState = "waiting"
	BatchOpen      BatchState = "open"
	BatchFilesLeft BatchState = "files_left"
	BatchDone      BatchState = "done"
)

// BatchItem is what has become of one submission.
type BatchItem struct {
	State   BatchState `json:"state" doc:"waiting for its turn, open, files_left (a cleanup waits for its second job) or done"`
	Answer  Submitted  `json:"answer,omitzero" doc:"as that to a single submission, with the job as it is now"`
	Problem *Problem   `json:"problem,omitzero" doc:"if it is done: why it was refused; otherwise the lock or the quota that it waits for"`
	Holder  *Job       `json:"holder,omitzero" doc:"the job that has that lock"`
	Earlier []job.ID   `json:"earlier_job_ids,omitzero" doc:"of a cleanup: the jobs that have left files"`
}

// BatchAnswer is how far a batch is.
type BatchAnswer struct {
	Jobs []BatchItem `json:"jobs" doc:"in the order of the request"`
	Done bool        `json:"done" doc:"all are done; until then, repeat the call"`
}

// DerivedID returns the request id for a part of a request.
func DerivedID(id, part string) string {
	sum := sha256.Sum256([]byte(id + "\x00" + part))
	return job.UUID([16]byte(sum[:]))
}

type submitBatch struct {
	Wait word[times.Duration, *times.Duration] `query:"wait" doc:"how long to go on admitting and waiting, 1m at most"`
	Body Batch
}

// batchCall is one call for a batch.
type batchCall struct {
	*Server
	Batch
	entries    []*batchEntry
	admitUntil time.Time
	admitted   bool // this call has started a job
}

type batchEntry struct {
	BatchItem
	sub        intake.Submission // of its present job
	rec        *job.Record       // that job
	unresolved int               // the cluster's jobs, counted before a quota refused it
}

func (s *Server) submitBatch(ctx context.Context, in *submitBatch) (out BatchAnswer, _ error) {
	wait := time.Duration(in.Wait.V)
	if wait < 0 || wait > MaxWait {
		return out, misspelled(fmt.Errorf("query.wait: expected a duration from 0s to %v, not %v", times.Duration(MaxWait), in.Wait.V))
	}
	b := &batchCall{Server: s, Batch: in.Body, admitUntil: time.Now().Add(max(wait, admitTime))}
	if len(in.Body.Jobs) == 0 { // null passes the schema
		return out, problem(refuse.CodeInvalid, "the batch has no jobs", "give at least one submission in jobs")
	}
	for i, sub := range in.Body.Jobs {
		if sub.RequestID == "" && !sub.DryRun {
			return out, problem(refuse.CodeInvalid, fmt.Sprintf("jobs[%d] has no request_id, so a repeated call would start it again; nothing was changed", i),
				"give each submission a request_id of its own")
		}
		e := &batchEntry{BatchItem: BatchItem{State: BatchWaiting}, sub: fromCaller(ctx, sub)}
		if err := b.recall(ctx, e); err != nil {
			return out, err
		}
		b.entries = append(b.entries, e)
	}
	if err := s.await(ctx, wait, func() (bool, error) { return b.advance(ctx) }); err != nil {
		if b.admitted { // so the error must not say that nothing was changed
			err = errors.New("after jobs were admitted: " + err.Error())
		}
		return out, err
	}
	for _, e := range b.entries {
		out.Jobs = append(out.Jobs, b.show(ctx, e))
	}
	out.Done = b.count(BatchDone) == len(b.entries)
	return out, nil
}

func (b *batchCall) count(state BatchState) (n int) {
	for _, e := range b.entries {
		if e.State == state {
			n++
		}
	}
	return n
}

// recall finds the job that an earlier call has started for an entry. Admission reports a request id that has another body.
func (b *batchCall) recall(ctx context.Context, e *batchEntry) error {
	outcome, err := admission.Known(b.cfg.State, e.sub)
	if refuse.Is(err, refuse.CodeRequestConflict) {
		return nil
	}
	if err != nil || outcome.Job == nil {
		return err
	}
	return b.take(ctx, e, outcome)
}

// take notes how admission has answered.
func (b *batchCall) take(ctx context.Context, e *batchEntry, outcome intake.SubmissionOutcome) error {
	e.State = BatchDone
	e.Problem = nil
	e.Answer = b.submitted(ctx, outcome)
	if outcome.Job == nil || outcome.Kind == intake.SubmissionDryRun {
		return nil
	}
	return b.follow(ctx, e, outcome.Job)
}

// follow notes the state of an entry's job. A cleanup that has left files becomes the submission that deletes them.
func (b *batchCall) follow(ctx context.Context, e *batchEntry, rec *job.Record) error {
	e.rec = rec
	switch {
	case !settled(rec.State, rec.HoldsFence()):
		e.State = BatchOpen
		return nil
	case e.sub.Step == "" || !rec.LeftFiles():
		e.State = BatchDone
		return nil
	}
	e.BatchItem = BatchItem{State: BatchFilesLeft, Earlier: append(e.Earlier, rec.ID)}
	e.rec = nil
	if len(e.Earlier) == mostSteps {
		e.State = BatchDone
		e.Problem = problem(refuse.CodeWrongState, "the leader has changed too often for its search for clones", "submit it again, with another request id")
		return nil
	}
	e.sub.Step = job.StepFiles
	e.sub.RequestID = DerivedID(e.sub.RequestID, string(job.StepFiles))
	return b.recall(ctx, e)
}

// Settled reports whether waiting for a job is of no use any more.
func (j Job) Settled() bool { return settled(j.State, j.FenceHeld) }

func settled(state job.State, holdsFence bool) bool {
	return state == job.StateUnknown || state.Terminal() && !holdsFence
}

// advance follows the open jobs and admits more. It reports whether the call can be answered before its wait is over.
func (b *batchCall) advance(ctx context.Context) (bool, error) {
	for _, e := range b.entries {
		if e.State != BatchOpen {
			continue
		}
		rec, err := b.cfg.State.Job(e.rec.ID)
		if err == nil && rec == nil { // to submit it again could apply its change twice
			e.BatchItem = BatchItem{State: BatchDone, Earlier: e.Earlier, Problem: problem(refuse.CodeNotFound,
				fmt.Sprintf("job %d has ended, and was removed before its outcome was read", e.rec.ID), "look at the table, and raise retention.keep")}
			e.rec = nil
		} else if err == nil {
			err = b.follow(ctx, e, rec)
		}
		if err != nil {
			return false, err
		}
	}
	if err := b.admit(ctx); err != nil {
		return false, err
	}
	if !b.cfg.Auth.StillValid(principal(ctx)) { // its next call is refused, and told why
		return true, nil
	}
	if b.More {
		return b.count(BatchWaiting) == 0 && (b.admitted || b.count(BatchOpen) == 0), nil
	}
	return b.count(BatchDone) == len(b.entries), nil
}

// admit submits entries in their order, until the batch has its share of the quota. Second jobs of cleanups wait for all first
// ones, so that they share one search for clones.
func (b *batchCall) admit(ctx context.Context) error {
	room := b.share() - b.count(BatchOpen)
	for step := range mostSteps {
		for _, e := range b.entries {
			if len(e.Earlier) != step || e.State == BatchOpen || e.State == BatchDone {
				continue
			}
			if room <= 0 || time.Now().After(b.admitUntil) || ctx.Err() != nil || !b.cfg.Auth.StillValid(principal(ctx)) {
				return ctx.Err()
			}
			if err := b.start(ctx, e); err != nil {
				return err
			}
			if e.Problem != nil && e.Problem.IsSharedQuota() {
				return nil
			}
			if e.State == BatchOpen {
				room--
			}
		}
		if b.More || slices.ContainsFunc(b.entries, func(e *batchEntry) bool { return len(e.Earlier) == step && e.State != BatchDone }) {
			break
		}
	}
	return nil
}

// share returns how many jobs the batch may have open.
func (b *batchCall) share() (n int) {
	if b.WholeQuota {
		return MaxBatch
	}
	b.cfg.State.Read(func(l *job.Live) { n = min(l.Settings().MaxUnresolvedPerCatalog, l.Settings().MaxUnresolvedGlobal) })
	return max(n/2, 1)
}

// start submits an entry, unless the state alone shows that it still has to wait. Each submission reads its table.
func (b *batchCall) start(ctx context.Context, e *batchEntry) error {
	var unresolved int
	var lock *refuse.Refusal
	var blocked bool
	b.cfg.State.Read(func(l *job.Live) {
		unresolved = l.Unresolved()
		switch {
		case e.Problem == nil && !b.RefuseLocked:
			lock = admission.Locked(l, e.sub)
		case e.Problem == nil:
		case e.Problem.Holder != 0:
			blocked = endsByItself(l.Job(e.Problem.Holder))
		default:
			blocked = unresolved == e.unresolved
		}
	})
	if blocked {
		return nil
	}
	if lock != nil && b.visibleJob(ctx, job.ID(lock.Holder)) != nil && b.waitsFor(lock) {
		e.Problem = refused(lock)
		return nil
	}
	outcome, err := b.cfg.Submit(ctx, e.sub)
	if err == nil {
		b.admitted = b.admitted || outcome.Kind == intake.SubmissionAdmitted
		return b.take(ctx, e, outcome)
	}
	refusal, ok := refuse.As(err)
	if !ok || slices.Contains([]refuse.Code{refuse.CodeNotLeader, refuse.CodeUnavailable, refuse.CodeTimeout}, refusal.Code) {
		return err
	}
	e.Problem = refused(refusal)
	e.unresolved = unresolved
	if !b.waitsFor(refusal) {
		e.State = BatchDone
	}
	return nil
}

// waitsFor reports whether a refusal passes without an operator, and the caller wants to wait for that.
func (b *batchCall) waitsFor(r *refuse.Refusal) bool {
	if r.Code == refuse.CodeFenceHeld && !b.RefuseLocked {
		holder, err := b.cfg.State.Job(job.ID(r.Holder))
		return err == nil && holder != nil && holder.State != job.StateUnknown
	}
	// The jobs that fill the quota of a table may be UNKNOWN, unless they are those of the batch.
	return r.Code == refuse.CodeQuotaTable && b.count(BatchOpen) > 0 && !b.RefuseLocked || refused(r).IsSharedQuota()
}

// endsByItself reports whether a job, which may be nil, has a lock that needs no operator.
func endsByItself(holder *job.Record) bool {
	return holder != nil && !settled(holder.State, holder.HoldsFence())
}

// visibleJob returns a job if the caller may see it, or else nil.
func (s *Server) visibleJob(ctx context.Context, id job.ID) *job.Record {
	rec, _ := s.record(ctx, id) // it is nil after any error
	return rec
}

func (b *batchCall) show(ctx context.Context, e *batchEntry) BatchItem {
	if e.rec != nil && e.rec.Revision != e.Answer.Job.Revision || e.State == BatchOpen {
		e.Answer.Job = new(b.view(e.rec))
	}
	if e.State != BatchDone && e.Problem != nil && e.Problem.Holder != 0 {
		if holder := b.visibleJob(ctx, e.Problem.Holder); holder != nil {
			e.Holder = new(b.view(holder))
		}
	}
	return e.BatchItem
}
