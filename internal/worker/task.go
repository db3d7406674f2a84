package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
)

// Why a task is stopped.
var (
	errCancelled = errors.New("the job was cancelled")
	errDeadline  = errors.New("the job's deadline passed")
	errStopped   = errors.New("the worker stopped")
)

// task is a job on this worker, from its acceptance to its report.
type task struct {
	dispatch *backend.TLanceIndexJobDispatch
	access   access
	life     context.Context // its end kills the job's process
	stop     context.CancelCauseFunc
	probed   bool             // its store has passed the probe lately
	figures  map[string]int64 // of what it has committed so far
	share    int64            // of memory, for a short job; to use more it must hold large
	large    semaphore
	grown    bool // it holds large

	mu         sync.Mutex
	at         backend.TLanceIndexJobProgress
	since      time.Time // when its stage began
	pid        int
	memory     int64 // of that process, when last measured
	committing bool  // or settling: it cannot be taken back, and only the table knows how it went
}

// run runs a job and reports how it ended. Its context is the life of this process.
func (w *Worker) run(ctx context.Context, d *backend.TLanceIndexJobDispatch, to *endpoint.Endpoint) {
	life, cancel := context.WithTimeoutCause(ctx, to.TimeLeft(d), errDeadline)
	defer cancel()
	life, stop := context.WithCancelCause(life)
	defer stop(nil)
	t := &task{dispatch: d, access: accessOf(ctx, d), life: life, stop: stop, committing: d.GetSettle()}
	t.at = backend.TLanceIndexJobProgress{InvocationID: d.InvocationID, Stage: "waiting"}
	w.mu.Lock()
	w.tasks[d.InvocationID] = t
	if w.stopping.Err() != nil {
		t.cancel(errStopped)
	}
	w.mu.Unlock()

	began := time.Now()
	result := w.perform(t)
	w.log.Info("a job ended", "job", d.JobID, "outcome", result.GetOutcome(), "code", result.ResultCode.String(), "message", result.GetSanitizedMessage(),
		"took", time.Since(began).Round(time.Millisecond).String())
	t.show(0, event{Stage: "reporting"})
	w.deliver(ctx, to, result)

	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.tasks, d.InvocationID)
}

// perform has a child process do the job, once a slot is free. It returns the report when no process works on it any more.
func (w *Worker) perform(t *task) *report.TLanceIndexJobReport {
	release := w.slots.acquire(t)
	if release == nil {
		return t.report(t.died(nil), shared.TLanceIndexTerminationProof_NEVER_LAUNCHED)
	}
	defer release()
	var c, kept *child
	if t.short() {
		key := t.access.credentials()
		c = w.pool.take(key)
		defer func() { w.pool.give(key, kept) }()
		t.share, t.large = w.sizes.share, w.slots.large
		defer t.shrink()
	}
	if c == nil {
		var err error
		if c, err = w.start(w.cfg.Ray && !t.short(), t.access.hidden...); err != nil {
			return t.report(t.died(err), shared.TLanceIndexTerminationProof_NEVER_LAUNCHED)
		}
	}
	store := storeOf(t.dispatch)
	t.probed = w.probes.passed(store)
	end := t.follow(c)
	if end.Probed {
		w.probes.pass(store)
	}
	if t.short() && t.endedCleanly(c, end) && !c.spent() {
		kept = c
	} else {
		c.end()
	}
	if end.Event == "" {
		end = t.died(c.death())
	}
	r := t.report(end, shared.TLanceIndexTerminationProof_CHILD_REAPED)
	if c.starved.Load() {
		r.MemoryBytes = new(c.limit) // what the child had, whatever a cluster has
	}
	return r
}

// endedCleanly reports whether nothing of the job is left in its process. After an error, Lance may still be writing.
func (t *task) endedCleanly(c *child, end event) bool {
	orderly := end.Outcome == job.OutcomeDone || end.Outcome == job.OutcomeNothingToDo || end.Outcome == job.OutcomeSealed
	return orderly && t.life.Err() == nil && !c.starved.Load()
}

// follow gives the job to a child and returns its result, or nothing if it ended without one.
func (t *task) follow(c *child) event {
	defer context.AfterFunc(t.life, c.kill)()
	t.show(c.pid, event{Stage: "starting"})
	request := struct {
		backend.TLanceIndexJobDispatch
		Probed bool     `json:"probed"`
		Hidden []string `json:"hidden_variables,omitempty"`
	}{*t.dispatch, t.probed, t.access.hidden}
	request.DatasetURI, request.StorageOptions = t.access.uri, t.access.options
	request.InvocationSecret = nil // it is for the report alone
	t.checkMemory(c)
	c.jobs++
	c.send(&request)
	for e := range t.watch(c) {
		switch e.Event {
		case "progress":
			t.show(c.pid, e)
		case "memory":
			c.need = e.Need
		case "figures":
			t.figures = e.Figures
		case "ready":
			if !c.starved.Load() && t.mayCommit() {
				c.send("commit")
			}
		case "again":
			t.again()
		case "result":
			return e
		}
	}
	return event{}
}

// mayCommit lets the job commit, unless it was stopped. From here on it cannot be cancelled.
func (t *task) mayCommit() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.life.Err() != nil {
		return false
	}
	t.committing = true
	t.at = backend.TLanceIndexJobProgress{InvocationID: t.dispatch.InvocationID, Stage: "committing"}
	return true
}

// again notes that nothing was committed, and that the job starts anew.
func (t *task) again() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.committing = false
}

// cancel stops the job, unless it has begun to commit.
func (t *task) cancel(why error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.committing {
		t.stop(why)
	}
}

// show notes how far the job is, and which process works on it.
func (t *task) show(pid int, e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pid = pid
	if e.Stage != t.at.Stage {
		t.since = time.Now()
	}
	t.at.LeftMs = nil
	if took := time.Since(t.since); took > time.Second && e.Done > 0 && e.Total > e.Done {
		left := int64(float64(took.Milliseconds()) * float64(e.Total-e.Done) / float64(e.Done))
		t.at.LeftMs = &left
	}
	t.at.Stage, t.at.Done, t.at.Total, t.at.Unit = e.Stage, &e.Done, &e.Total, &e.Unit
}

// progress is what a heartbeat tells of the job.
func (t *task) progress() *backend.TLanceIndexJobProgress {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := t.at
	if t.pid != 0 && t.memory > 0 {
		at.MemoryBytes = new(t.memory)
	}
	return &at
}

// died says how a job ended whose process did not. Without leave to commit, it cannot have committed.
func (t *task) died(why error) event {
	end := event{Outcome: job.OutcomeFailed, Figures: t.figures}
	if t.life.Err() != nil {
		end.Outcome, why = job.OutcomeStopped, context.Cause(t.life)
	}
	end.Retry = !errors.Is(why, errDeadline)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.committing:
		end.Outcome, end.Message = job.OutcomeUnknown, fmt.Sprintf("it is not known whether the commit succeeded: %v", why)
		return end
	case t.kind().Idempotent:
		end.Message = fmt.Sprintf("it was not finished: %v", why)
	default:
		end.Message = fmt.Sprintf("nothing was committed: %v", why)
	}
	end.Back = errors.Is(why, errStopped)
	return end
}

// short reports whether the job takes a short slot and a warm process.
func (t *task) short() bool { return t.dispatch.GetSettle() || t.kind().Mutation.Short() }

func (t *task) kind() mutation.Def { return mutation.OnWire(int64(t.dispatch.MutationType)).Def() }
