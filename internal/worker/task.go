package worker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
	"github.com/lancemaster/lancemaster/internal/worker/keyring"
	"github.com/lancemaster/lancemaster/internal/worker/plans"
)

// Why a task is stopped.
var (
	errCancelled = errors.New("the job was cancelled")
	errAbandoned = fmt.Errorf("%w", errCancelled) // and does not go on elsewhere
	errDeadline  = errors.New("the job's deadline passed")
	errStopped   = errors.New("the worker stopped")
)

// task is a job on this worker, from its acceptance to its report.
type task struct {
	dispatch *backend.TLanceIndexJobDispatch
	access   access
	masters  *endpoint.Endpoint
	life     context.Context // its end kills the job's process
	stop     context.CancelCauseFunc
	probed   bool             // its store has passed the probe lately
	figures  map[string]int64 // of what it has committed so far
	earlier  map[string]int64 // the part of that from processes that ran out of memory
	share    int64            // of memory, for a short job; to use more it must hold large
	large    semaphore
	grown    bool // it holds large

	files    *tablefs.FS   // for plans, and for what pylance cannot do in an object store
	requests *atomic.Int64 // that were made through it

	checkpointed bool           // its build keeps a checkpoint in the table
	drafts       []string       // the lists of its process's uncommitted files
	removes      leftovers      // in place of the job
	interrupted  []interruption // earlier attempts on its table

	mu         sync.Mutex
	at         backend.TLanceIndexJobProgress
	since      time.Time // when its stage began
	first      int64     // what was done then, as by an earlier attempt
	pid        int
	memory     int64 // of that process, when last measured
	committing bool  // or settling: it cannot be taken back, and only the table knows how it went
	deferred   error // why it was to stop meanwhile
}

// run runs a job and reports how it ended. Its context is the life of this process.
func (w *Worker) run(ctx context.Context, d *backend.TLanceIndexJobDispatch, to *endpoint.Endpoint) {
	life, cancel := context.WithTimeoutCause(ctx, to.TimeLeft(d), errDeadline)
	defer cancel()
	requests := new(atomic.Int64)
	life, stop := context.WithCancelCause(objectstore.WithMeter(life, func(objectstore.Request) { requests.Add(1) }))
	defer stop(nil)
	t := &task{dispatch: d, access: accessOf(ctx, d), masters: to, files: &w.files, requests: requests, life: life, stop: stop, committing: d.GetSettle()}
	t.at = backend.TLanceIndexJobProgress{InvocationID: d.InvocationID, Stage: "waiting"}
	if err := w.openRing(t); err != nil {
		t.stop(err)
	}
	w.mu.Lock()
	w.tasks[d.InvocationID] = t
	if w.stopping.Err() != nil {
		t.cancel(errStopped)
	}
	w.mu.Unlock()

	began := time.Now()
	result := w.perform(t)
	if t.access.ring != nil {
		t.access.ring.Close()
	}
	level := slog.LevelInfo
	if result.GetOutcome() == string(job.OutcomeFailed) {
		level = slog.LevelWarn
	}
	w.log.Log(ctx, level, "a job ended", "job", d.JobID, "outcome", result.GetOutcome(), "code", result.ResultCode.String(), "message", result.GetSanitizedMessage(),
		"took", time.Since(began).Round(time.Millisecond).String())
	t.show(0, event{Stage: "reporting"})
	if t.short() && t.kind().Idempotent { // a lost report of another kind would leave more in doubt
		<-w.slots.backlog.join()
	}
	w.deliver(ctx, to, result)

	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.tasks, d.InvocationID)
}

// perform has a child process do the job, once a slot is free. It returns the report when no process works on it any more.
func (w *Worker) perform(t *task) *report.TLanceIndexJobReport {
	if pin.Changes(t.kind().Mutation) { // a few requests, which need neither a process nor a slot
		return t.report(t.changePins(), shared.TLanceIndexTerminationProof_CHILD_REAPED)
	}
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
	proof := shared.TLanceIndexTerminationProof_NEVER_LAUNCHED
	for how := (launch{ray: w.cfg.Ray && !t.short(), hidden: t.access.hidden, vended: t.access.vended()}); ; how.retries++ {
		if c == nil || how.retries > 0 {
			var err error
			if c, err = w.start(how); err != nil {
				return t.report(t.died(err), proof)
			}
		}
		proof = shared.TLanceIndexTerminationProof_CHILD_REAPED
		end := w.attempt(t, c)
		if t.short() && how.retries == 0 && t.endedCleanly(c, end) && !c.spent() {
			kept = c
		} else {
			c.end()
		}
		if end.Event == "" {
			w.discardDrafts(t)
		}
		if end.Event != "" || !c.starved.Load() || how.retries == memoryRetries || !t.mayRetry() {
			return w.conclude(t, c, end)
		}
		w.log.Warn("a job ran out of memory, and starts again with smaller buffers", "job", t.dispatch.JobID, "job_memory", c.limit)
		t.earlier = t.figures
	}
}

// attempt has one process work on the job.
func (w *Worker) attempt(t *task, c *child) event {
	store := storeOf(t.dispatch)
	t.probed = w.probes.passed(store)
	t.interrupted = w.interruptions.of(t.dispatch.DatasetURI)
	began := time.Now()
	end := t.follow(c)
	w.interruptions.note(t, began, end)
	if end.Probed {
		w.probes.pass(store)
	}
	return end
}

// conclude returns the report of a job, given the last event of its last process.
func (w *Worker) conclude(t *task, c *child, end event) *report.TLanceIndexJobReport {
	if end.Event == "" {
		end = t.died(c.death())
	}
	if t.checkpointed && errors.Is(context.Cause(t.life), errAbandoned) {
		w.abandon(t)
	}
	r := t.report(end, shared.TLanceIndexTerminationProof_CHILD_REAPED)
	if c.starved.Load() || end.Starved {
		r.MemoryBytes = new(c.limit) // what the child had, whatever a cluster has
	}
	return r
}

// plus adds what earlier processes of the job have committed to the figures of the present one.
func (t *task) plus(figures map[string]int64) map[string]int64 {
	if len(t.earlier) == 0 {
		return figures
	}
	sum := maps.Clone(t.earlier)
	for name, n := range figures {
		sum[name] += n
	}
	return sum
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
		leftovers
		Probed      bool           `json:"probed"`
		Hidden      []string       `json:"hidden_variables,omitempty"`
		Interrupted []interruption `json:"interrupted,omitempty"`
	}{*t.dispatch, t.removes, t.probed, t.access.hidden, t.interrupted}
	request.DatasetURI, request.StorageOptions = t.access.uri, t.access.forProcess()
	request.InvocationSecret = nil // it is for the report alone
	if c.jobs == 0 {               // a warm process was measured at the end of its last job
		t.checkMemory(c)
	}
	c.jobs++
	c.send(&request)
	planner := plans.Planner{Limits: tiers.Default}
	for e := range t.watch(c) {
		switch e.Event {
		case "progress":
			t.show(c.pid, e)
		case "memory":
			c.need = e.Need
		case "figures":
			t.figures = t.plus(e.Figures)
		case "checkpoint":
			t.checkpointed = true
		case "drafts":
			t.drafts = e.Drafts
			c.send(nil)
		case "ready":
			if !c.starved.Load() && t.mayCommit() {
				c.send("commit")
			}
		case "permit":
			t.askPermit(c)
		case "clones":
			c.send(t.masters.Lent(t.life, t.dispatch, e.Question))
		case "plan":
			c.send(t.plan(c, &planner, e.Plan))
		case "object_version":
			c.send(t.objectVersion(c, e))
		case "noncurrent":
			c.send(t.noncurrent(c, e))
		case "create_object":
			c.send(t.createObject(c, e))
		case "again":
			t.again()
		case "result":
			e.Figures = t.plus(e.Figures)
			return e
		}
	}
	return event{}
}

// askPermit passes the leader's permit on to the job, and stops one that gets none. The job's deadline bounds the wait.
func (t *task) askPermit(c *child) {
	at := t.progress()
	waited := false
	err := t.access.awaitLastingKey(t.life)
	if err == nil {
		err = t.masters.Permit(t.life, t.dispatch, func() {
			waited = true
			t.show(c.pid, event{Stage: "waiting for a permit"})
		})
	}
	if t.kind().Mutation == mutation.Cleanup {
		t.mu.Lock()
		denial, revocable := cmp.Or(err, t.deferred), t.committing
		t.mu.Unlock()
		if denial != nil && revocable { // it puts back the versions that it has retired
			c.send(denial.Error())
			return
		}
		err = denial
	}
	if err != nil {
		t.stop(err)
		return
	}
	if waited {
		t.show(c.pid, event{Stage: at.Stage, Done: at.GetDone(), Total: at.GetTotal(), Unit: at.GetUnit()})
	}
	c.send(nil)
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
	if t.committing {
		t.deferred = why
	} else {
		t.stop(why)
	}
}

// show notes how far the job is, and which process works on it.
func (t *task) show(pid int, e event) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pid = pid
	if e.Stage != t.at.Stage || e.Unit != t.at.GetUnit() {
		t.since = time.Now()
		t.first = e.Done
	}
	t.at.LeftMs = nil
	if took := time.Since(t.since); took > time.Second && e.Done > t.first && e.Total > e.Done {
		left := int64(float64(took.Milliseconds()) * float64(e.Total-e.Done) / float64(e.Done-t.first))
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
	if t.pid != 0 && t.access.lacksKey() != nil {
		at.Stage = "waiting for a key"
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
	if !end.Retry {
		end.Reason = reason.DeadlineExceeded
	}
	if refusal, refused := errors.AsType[*keyring.RefusedError](why); refused {
		end.Outcome = job.OutcomeDenied
		end.Parts.Action = refusal.Action
	} else if lack := t.access.lacksKey(); lack != nil && !end.Retry {
		why = fmt.Errorf("%w while it waited for a key: %w", why, lack)
	}
	if errors.Is(why, syscall.ENOSPC) || errors.Is(why, syscall.EDQUOT) {
		end.Reason = reason.DiskFull
	}
	if _, starved := errors.AsType[starvedError](why); starved {
		end.Parts.Action = "raise --job-memory, or use a larger machine"
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, crashed := errors.AsType[crashError](why); crashed && !t.committing {
		end.Reason = reason.Failed // an unexplained error, which is lasting if it comes twice
	}
	switch {
	case t.committing:
		end.Outcome = job.OutcomeUnknown
		end.Parts.Detail = fmt.Sprintf("it is not known whether the commit succeeded: %v", why)
	case t.kind().Idempotent:
		end.Parts.Detail = fmt.Sprintf("it was not finished: %v", why)
	default:
		end.Parts.Detail = fmt.Sprintf("nothing was committed: %v", why)
	}
	if !t.committing && t.checkpointed && !errors.Is(why, errAbandoned) {
		end.Parts.Detail += "; the next build of this index goes on from its checkpoint"
	}
	end.Back = !t.committing && errors.Is(why, errStopped)
	end.Message = end.Parts.Line()
	return end
}

// short reports whether the job takes a short slot and a warm process.
func (t *task) short() bool { return t.dispatch.GetSettle() || t.kind().Mutation.Short() }

func (t *task) kind() mutation.Def { return mutation.OnWire(int64(t.dispatch.MutationType)).Def() }
