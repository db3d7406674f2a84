package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// markRunning gives the permission to send. It takes the backend's slot before any byte leaves. So even after a crash
// every worker has a slot.
func markRunning(v job.View, p job.Position, c job.MarkRunning) (job.Change, *refuse.Refusal) {
	r, refusal := find(v, c.Job)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if !r.Waiting() {
		return job.Change{}, wrongState(fmt.Sprintf("job %d was not marked running: it is %s", r.ID, r.State), "look at the job as it is now")
	}
	if refusal := atRevision(r, c.Expected, "marked running"); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := checkSend(c); refusal != nil {
		return job.Change{}, refusal
	}
	if v.Settings().DispatchPaused {
		return job.Change{}, refuse.With(refuse.CodeDispatchPaused,
			fmt.Sprintf("job %d was not marked running: the setting dispatch.paused is true", c.Job),
			"it stays PENDING; set dispatch.paused=false to go on")
	}
	if len(v.Cluster().Holds) > 0 {
		if why := rulebook(v).HoldsAgainst(r).Why(); why.Code != "" {
			return job.Change{}, wrongState(fmt.Sprintf("job %d was not marked running: %s", r.ID, why.Detail), "it starts when the hold has ended")
		}
	}
	if refusal := checkRoom(v, c.Backend, c.Slots); refusal != nil {
		return job.Change{}, refusal
	}
	worker := v.Backend(c.Backend).Worker
	if !worker && r.OnlySettles() {
		return job.Change{}, refuse.With(refuse.CodeBackendNotActive, fmt.Sprintf("job %d needs a lancemaster worker, and backend %d is none", r.ID, c.Backend),
			"choose another")
	}
	change := transition(r, p, c.Header, job.EventRunning, fmt.Sprintf("backend %d", c.Backend), func(r *job.Record) {
		r.State = job.StateRunning
		r.Permitted = r.Permitted || r.Spec.Mandate != nil && !c.AsksForPermits
		r.Dispatch = job.Dispatch{
			BackendID: c.Backend, ProcessEpoch: c.ProcessEpoch, Revision: c.Expected + 1,
			InvocationID: c.InvocationID, SecretHash: c.SecretHash,
			StartedAt: c.At, DeadlineAt: c.DeadlineAt, SlotHeld: true, Proof: job.ProofNone,
			Settles: worker, Settle: r.Settling != "",
			AsksForPermits: c.AsksForPermits && r.WaitsForHolds() && v.Cluster().Level >= hold.Level,
		}
	})
	if v.Cluster().Level >= reason.PartsLevel {
		change.Event.Backend = c.Backend
	}
	return one(change), nil
}

func checkSend(c job.MarkRunning) *refuse.Refusal {
	if r := refuse.CheckName("the invocation id", c.InvocationID); r != nil {
		return r
	}
	if r := refuse.CheckText("the invocation id", c.InvocationID, job.MaxInvocationID); r != nil {
		return r
	}
	if c.ProcessEpoch <= 0 {
		return refuse.Invalid("the process epoch is %d; it must be positive", c.ProcessEpoch)
	}
	if c.SecretHash == (job.Hash{}) {
		return refuse.Invalid("the hash of the invocation secret is missing")
	}
	if c.DeadlineAt <= c.At {
		return refuse.Invalid("the deadline is not after the dispatch")
	}
	return nil
}

func checkRoom(v job.View, id job.BackendID, slots int32) *refuse.Refusal {
	b, refusal := findBackend(v, id)
	if refusal != nil {
		return refusal
	}
	if b.State != job.BackendActive {
		return refuse.With(refuse.CodeBackendNotActive, fmt.Sprintf("backend %d takes no new jobs: it is %s", id, b.State),
			"choose another, or undrain it")
	}
	held, limit := v.SlotsHeld(id), v.Settings().MaxInflightPerBackend
	if b.Worker && slots > 0 {
		limit = int(slots)
	}
	if held >= limit {
		return refuse.With(refuse.CodeNoSlot, fmt.Sprintf("backend %d has no free slot: %d of %d are held", id, held, limit),
			"wait for one to be released, choose another, or raise dispatch.max_inflight_per_backend")
	}
	return nil
}

// cancel ends a job that has not been sent. One that a worker runs it asks to stop: the worker says how it ended.
func cancel(v job.View, p job.Position, c job.Cancel) (job.Change, *refuse.Refusal) {
	if r := refuse.CheckText("the note", c.Note, safetext.MaxNote); r != nil {
		return job.Change{}, r
	}
	end := cancelPending
	if r := v.Job(c.Job); r != nil && r.State == job.StateRunning {
		end = cancelRunning
	}
	change, refusal := end(v, p, c)
	if len(change.Jobs) > 0 && v.Cluster().Level >= reason.PartsLevel {
		change.Jobs[0].Event.Note = safetext.FirstLine(c.Note)
	}
	return change, refusal
}

func cancelPending(v job.View, p job.Position, c job.Cancel) (job.Change, *refuse.Refusal) {
	e := ending{
		kind: job.EventCancelled, reason: job.ReasonCancelledBeforeDispatch, what: "cancelled", stopped: c.Forbidden,
		message: "cancelled before dispatch; nothing was sent", cancelled: &job.Release{Actor: c.Actor, At: c.At, Note: c.Note},
	}
	if c.Note != "" {
		e.message = safetext.Cut(e.message+": "+c.Note, safetext.MaxMessage)
		e.note = safetext.FirstLine(c.Note)
	}
	return endPending(v, p, c.Header, c.Job, c.Expected, e)
}

func cancelRunning(v job.View, p job.Position, c job.Cancel) (job.Change, *refuse.Refusal) {
	r := v.Job(c.Job)
	switch {
	case !r.Dispatch.Settles:
		return job.Change{}, wrongState(fmt.Sprintf("job %d was not cancelled: it is RUNNING, and backend %d cannot stop a job", r.ID, r.Dispatch.BackendID),
			"wait for its report or its deadline")
	case r.Revision != c.Expected:
		return job.Change{}, atRevision(r, c.Expected, "cancelled")
	case r.Spec.Mutation == mutation.Drop:
		return job.Change{}, wrongState(fmt.Sprintf("job %d was not cancelled: it is a DROP that a worker may have done", r.ID),
			"wait for its end; then create the index again if you want it")
	case r.Cancelled != nil || r.Settling != "":
		return unchanged(r), nil
	}
	return one(transition(r, p, c.Header, job.EventCancelled, safetext.FirstLine(c.Note), func(r *job.Record) {
		r.Cancelled = &job.Release{Actor: c.Actor, At: c.At, Note: c.Note}
		r.Stopped = c.Forbidden
		dispelDoubt(r)
		switch {
		case !r.Waiting():
		case r.InDoubt:
			settle(r, job.Complete{})
		default:
			r.State = job.StateNotCommitted
			r.Result = &job.Result{Reason: job.ReasonCancelled, Message: "cancelled between two attempts", At: c.At}
		}
	})), nil
}

// rejectBeforeDispatch ends a job that turned out to be impossible to send.
func rejectBeforeDispatch(v job.View, p job.Position, c job.RejectBeforeDispatch) (job.Change, *refuse.Refusal) {
	if r := refuse.CheckText("the message", c.Message, safetext.MaxMessage); r != nil {
		return job.Change{}, r
	}
	return endPending(v, p, c.Header, c.Job, c.Expected, ending{
		kind: job.EventRejected, reason: job.ReasonRefusedBeforeDispatch, what: "rejected", message: c.Message,
	})
}

type ending struct {
	kind          job.EventKind
	reason        job.Reason
	what, message string
	note          string // for the history; may be empty
	cancelled     *job.Release
	stopped       bool
}

func endPending(v job.View, p job.Position, h job.Header, id job.ID, expected job.Revision, e ending) (job.Change, *refuse.Refusal) {
	r, refusal := at(v, id, expected, e.what, job.StatePending)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if r.Settling != "" {
		return unchanged(r), nil // it ends already, by what a worker finds out
	}
	why := e.reason.String()
	if e.note != "" {
		why += ": " + e.note
	}
	return one(transition(r, p, h, e.kind, why, func(r *job.Record) {
		r.State, r.Cancelled = job.StateNotCommitted, e.cancelled
		r.Stopped = e.stopped
		r.Result = &job.Result{Reason: e.reason, Message: e.message, At: h.At}
	})), nil
}
