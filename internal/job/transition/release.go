package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// ForceReleaseWarning is shown to an operator who releases an UNKNOWN job, and stored with the release.
const ForceReleaseWarning = "the old worker may still overwrite, remove or bring back the index;" +
	" the outcome of this job stays UNKNOWN"

// forceRelease releases what an UNKNOWN job holds. Repeated, it is a success
// whatever revision it carries: the answer to the first may have been lost.
func forceRelease(v job.View, p job.Position, c job.ForceRelease) (job.Change, *refuse.Refusal) {
	r, refusal := find(v, c.Job)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if r.ForceRelease != nil {
		return unchanged(r), nil
	}
	if refusal := Releasable(r); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := refuse.CheckNote("the note", c.Note); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := refuse.CheckNote("the warning", c.Warning); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := atRevision(r, c.Expected, "force released"); refusal != nil {
		return job.Change{}, refusal
	}
	return one(transition(r, p, c.Header, job.EventForceReleased, safetext.FirstLine(c.Note), func(r *job.Record) {
		r.ForceRelease = &job.Release{Actor: c.Actor, At: c.At, Note: c.Note, Warning: c.Warning}
		r.Dispatch.SlotHeld = false
		if r.State != job.StateUnknown {
			r.Result = &job.Result{Code: job.CodeNoTrustedResult, Reason: job.ReasonNone, Message: r.Settling, At: c.At}
			r.State, r.Settling = job.StateUnknown, ""
		}
	})), nil
}

// Releasable says why a job cannot be force released. Our workers find out how a job ended, so it is for other backends, and
// for tables that no worker reaches any more.
func Releasable(r *job.Record) *refuse.Refusal {
	switch last := len(r.Attempts) - 1; {
	case r.State == job.StateUnknown && r.HoldsFence(), r.Settling != "" && last >= 0 && r.Attempts[last].Settle:
		return nil
	case r.OnlySettles():
		return refuse.New(refuse.CodeWrongState, fmt.Sprintf("job %d needs no force release: lancemaster workers find out how it ended", r.ID),
			remedy.Run("see what it waits for", r.ID.Command("explain")))
	}
	return wrongState(fmt.Sprintf("job %d was not force released: it is %s", r.ID, r.State),
		"only an UNKNOWN job can be force released; others are resolved by their outcome")
}

// releaseSlot releases the slot of a terminal job whose worker an operator knows
// to be gone. The outcome, the fence and the quota stay as they are.
func releaseSlot(v job.View, p job.Position, c job.ReleaseSlot) (job.Change, *refuse.Refusal) {
	if refusal := refuse.CheckNote("the note", c.Note); refusal != nil {
		return job.Change{}, refusal
	}
	r, refusal := at(v, c.Job, c.Expected, "relieved of its slot", job.StateCommitted, job.StateNotCommitted, job.StateUnknown)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if !r.HoldsSlot() {
		return job.Change{}, wrongState(fmt.Sprintf("job %d holds no slot", r.ID), "nothing needs to be done")
	}
	return one(transition(r, p, c.Header, job.EventSlotReleased, safetext.FirstLine(c.Note), func(r *job.Record) {
		r.Dispatch.SlotHeld = false
		r.SlotRelease = &job.Release{Actor: c.Actor, At: c.At, Note: c.Note}
	})), nil
}

// removeResolved removes jobs that hold nothing and were closed before a time.
func removeResolved(v job.View, c job.RemoveResolved) (job.Change, *refuse.Refusal) {
	if c.Limit < 1 || c.Limit > job.MaxRemoveBatch {
		return job.Change{}, refuse.Invalid("the number of jobs to remove is %d; it must be between 1 and %d", c.Limit, job.MaxRemoveBatch)
	}
	if c.Before > c.At {
		return job.Change{}, refuse.Invalid("jobs are removed that were closed before a time to come")
	}
	var change job.Change
	for _, id := range v.Closed(c.Before, int(c.Limit)) {
		r := v.Job(id)
		if r == nil || r.Open() || r.ClosedAt >= c.Before {
			// The index of closed jobs is wrong about this one. A job that holds something is never removed.
			continue
		}
		change.Jobs = append(change.Jobs, job.JobChange{Old: r})
		change.Forget(v, r)
	}
	change.Answer.Count = len(change.Jobs)
	return change, nil
}
