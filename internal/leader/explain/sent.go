package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// running says how long a job has left and whether its backend still answers.
func (x *explanation) running() {
	d := x.rec.Dispatch
	switch {
	case x.memory.Calling:
		x.called()
	case x.rec.Orphaned():
		x.say(Orphaned, remedy.Run("look at the table; then release its lock", x.forceRelease()),
			"the process of backend %d that it was for is gone, so no report will come; nobody can tell whether it changed the table", d.BackendID)
		x.deadline()
	case x.memory.Inherited:
		x.unconfirmed()
		x.deadline()
	default:
		x.say(Running, nothing, "it was sent to backend %d at %s; its report is awaited", d.BackendID, at(d.StartedAt))
		x.deadline()
	}
	x.backend()
	x.slot()
	x.say(FenceHeld, nothing, "it locks %s until its outcome is known and the catalog's metadata is refreshed", x.rec.Target.Locks())
}

// called says how long a backend has to answer that it takes the job.
func (x *explanation) called() {
	d := x.rec.Dispatch
	x.say(Sending, nothing, "backend %d was called with it at %s and has not answered yet; without an answer within %s (backend.rpc_timeout) it becomes UNKNOWN",
		d.BackendID, at(d.StartedAt), span(x.settings.RPCTimeout))
}

// unconfirmed says what a leader knows of a job that an earlier one marked RUNNING. The protocol has no call to ask a backend.
func (x *explanation) unconfirmed() {
	d := x.rec.Dispatch
	next := remedy.Do(fmt.Sprintf("look for job %d in the backend's log; if it runs there, wait", x.rec.ID))
	if x.rec.HoldsSlot() {
		_, restart := x.heard()
		next = remedy.Run(next.Next+"; if not, "+restart+", which frees the slot; then", x.forceRelease())
	}
	x.say(Unconfirmed, next, "an earlier leader assigned it to backend %d at %s, and it is not known whether the backend ever got it;"+
		" it is never sent again, as that could apply it twice", d.BackendID, at(d.StartedAt))
	x.detail("invocation %s", d.InvocationID)
}

// deadline says how long a backend has to report.
func (x *explanation) deadline() {
	d := x.rec.Dispatch
	until := x.memory.Deadline
	if until.IsZero() {
		until = time.UnixMilli(int64(d.DeadlineAt))
	}
	x.say(Deadline, nothing, "%s are left of its %s, until %s; without a report by then it becomes UNKNOWN and keeps its lock",
		span(until.Sub(x.now)), x.rec.Spec.ExecuteDeadline, clock(until))
}

// backend says what the heartbeats know of the process that the job was sent to.
func (x *explanation) backend() {
	d := x.rec.Dispatch
	status, known := x.e.cfg.Liveness.Status(d.BackendID)
	switch {
	case !x.registered():
		x.say(BackendRemoved, nothing, "%s is no longer registered", x.runner())
	case known && status.ProcessEpoch != 0 && status.ProcessEpoch != d.ProcessEpoch:
		x.say(BackendRestarted, nothing, "%s has restarted since the job was sent; if the old process took the job, the job died with it", x.runner())
		x.detail("process epoch %d, not %d", status.ProcessEpoch, d.ProcessEpoch)
	case known && status.Alive:
		text := fmt.Sprintf("%s answers its heartbeats, the last one %s ago", x.runner(), span(x.now.Sub(status.LastOK)))
		if status.LastError != "" {
			text = fmt.Sprintf("%s answered a heartbeat %s ago, but not the newest one: %s",
				x.runner(), span(x.now.Sub(status.LastOK)), status.LastError)
		}
		x.say(BackendAlive, nothing, "%s", text)
	default:
		x.say(BackendSilent, status.Step(), "%s %s", x.runner(), x.silent(d.BackendID))
	}
}

// slot says what would free the slot, where one is held.
func (x *explanation) slot() {
	if !x.rec.HoldsSlot() {
		return
	}
	d := x.rec.Dispatch
	text := fmt.Sprintf("it holds a slot on backend %d, since nothing proves that its process is gone; a termination proof frees it,"+
		" or the backend's restart, seen as two heartbeats of different processes after the send", d.BackendID)
	heard, restart := x.heard()
	next := nothing
	if x.rec.State.Terminal() {
		text += ", or an operator who knows"
		next = remedy.Run(restart+", or, when you know that its process is gone", x.rec.ID.Command("release-slot", "--note", "TEXT"))
	}
	x.say(SlotHeld, next, "%s%s", text, heard)
}

// heard says how far the proof by two heartbeats has come, and what completes it.
func (x *explanation) heard() (text, restart string) {
	const once = "restart the backend"
	ended, heard := x.memory.SendEnded, x.memory.Heard
	settled := x.rec.State.Terminal() || x.memory.Inherited // no report may ever come
	switch {
	case ended.IsZero() || !x.registered():
		return "", once
	case len(heard) == 1 && heard[0] != x.rec.Dispatch.ProcessEpoch:
		return "; only one process was heard since the send, which proves nothing: it may be the one that took the job", once + " once more"
	case settled && ended.After(x.now):
		return fmt.Sprintf("; heartbeats count from %s on, since the master that sent it may have been writing until then", clock(ended)),
			"let the backend answer a heartbeat after " + clock(ended) + ", then restart it"
	case settled && len(heard) == 0:
		return "; no process was heard since the send", "let the backend answer a heartbeat, then restart it"
	default:
		return "", once
	}
}

// registered reports whether the backend that the job was sent to still is.
func (x *explanation) registered() bool {
	return slices.ContainsFunc(x.backends, func(b *job.Backend) bool { return b.ID == x.rec.Dispatch.BackendID })
}

// unknown says what an UNKNOWN job holds and what would release it.
func (x *explanation) unknown() {
	rec := x.rec
	x.doubt()
	if rec.HoldsFence() {
		next := "make sure that its process is gone, then"
		for _, e := range slices.Concat([]job.Evidence{{Proof: rec.Dispatch.Proof, At: rec.Dispatch.ProofAt}}, rec.Dispatch.Evidence) {
			if e.Proof.Proves() {
				next = fmt.Sprintf("its process is gone since %s, so you can release the lock", at(e.At))
			}
		}
		x.say(FenceHeld, remedy.Run(next, x.forceRelease()),
			"it locks %s, and counts against the quotas of its table, its catalog and the cluster, until an operator releases it",
			rec.Target.Locks())
		if wait := x.e.cfg.ReleasableIn(rec); wait > 0 {
			x.say(TooEarly, nothing, "it can be force released in %s at the earliest, and until then that is refused as TOO_EARLY: the master that sent it may still have been writing", span(wait+time.Second))
		}
	}
	if r := rec.ForceRelease; r != nil {
		x.say(ForceReleased, nothing, "%s force released it at %s (%s); %s", r.Actor, at(r.At), r.Note, r.Warning)
	}
	x.slotReleased()
	if rec.HoldsSlot() {
		x.slot()
		x.backend()
	}
	x.lateRefresh()
}

func (x *explanation) forceRelease() remedy.Command {
	return x.rec.ID.Command("force-release", "--note", "TEXT")
}

// lookAtTable says how to see whether the index is there.
func (x *explanation) lookAtTable() remedy.Step {
	if locator := x.rec.Target.Locator; uri.Scheme(locator) == "file" {
		return remedy.Run("look at the table", remedy.Lancemaster("table", "inspect", locator))
	}
	return remedy.Do("look at the table with a Lance client")
}

// doubt says why the outcome is UNKNOWN, and what is known anyway: a backend may have reported too late.
func (x *explanation) doubt() {
	rec := x.rec
	if len(rec.LateResults) == 0 {
		x.say(OutcomeUnknown, x.lookAtTable(), "%s", x.ended())
		x.resultCodes()
		return
	}
	x.say(OutcomeUnknown, nothing, "%s", x.ended())
	x.resultCodes()
	for _, l := range rec.LateResults {
		says := "which does not tell whether the table was changed"
		switch job.Classify(rec.Spec.Mutation, rec.Spec.IfExists, l.Code, l.MetadataAdvanced).State {
		case job.StateCommitted:
			says = "so the table was changed"
		case job.StateNotCommitted:
			says = "so the table was not changed"
		default:
		}
		if l.Message != "" {
			says += ": " + l.Message
		}
		x.say(LateResult, nothing, "too late to count, its backend reported at %s that %s, %s", at(l.At), l.Code.Meaning(), says)
		x.detail("%s", l.Code)
	}
}

func (x *explanation) lateRefresh() {
	f := x.rec.LateRefresh
	switch f.State {
	case job.RefreshRequired, job.RefreshRunning:
		x.say(LateRefresh, nothing, "the catalog's metadata is being refreshed once for the late result; that locks nothing")
	case job.RefreshDone:
		x.say(LateRefresh, nothing, "the refresh for the late result was done at %s", at(f.FinishedAt))
	case job.RefreshFailed:
		if f.LastFailure != nil {
			x.say(LateRefresh, remedy.Do("refresh the catalog by hand if readers depend on it"),
				"the one refresh for the late result failed at %s: %s", at(f.LastFailure.At), f.LastFailure.Message)
		}
	case job.RefreshNotRequired:
	}
}

// known says what a job with a known outcome still waits for.
func (x *explanation) known() {
	if x.rec.HoldsFence() {
		x.refresh()
		x.say(FenceHeld, nothing, "it locks %s until the refresh is done", x.rec.Target.Locks())
	}
	x.slotReleased()
	x.slot()
	if x.rec.HoldsSlot() {
		x.backend()
	}
}

func (x *explanation) refresh() {
	f := x.rec.Refresh
	if x.catalog == nil {
		x.say(CatalogMissing, remedy.Run("", remedy.Lancemaster("catalog", "create", x.rec.Target.Catalog)),
			"its catalog %q does not exist, so nobody knows how to refresh it", x.rec.Target.Catalog)
	}
	switch {
	case x.memory.Refreshing || f.State == job.RefreshRunning:
		x.say(RefreshRunning, nothing, "attempt %d at its metadata refresh is under way", max(f.Attempt, 1))
	case f.State == job.RefreshFailed:
		next := x.memory.NextTry
		if next.IsZero() && f.LastFailure != nil {
			next = time.UnixMilli(int64(f.LastFailure.At)).Add(x.settings.RefreshRetryInterval)
		}
		failure := "no reason was recorded"
		if f.LastFailure != nil {
			failure = fmt.Sprintf("%s at %s", f.LastFailure.Message, at(f.LastFailure.At))
		}
		x.say(RefreshFailed, remedy.Run("fix what the error names; the refresher is shown by", remedy.Lancemaster("catalog", "show", x.rec.Target.Catalog)),
			"attempt %d at its metadata refresh failed: %s; it is tried again in %s, at %s",
			f.Attempt, failure, span(next.Sub(x.now)), clock(next))
	default:
		text := "its metadata refresh is due and begins when its turn comes"
		if x.memory.LastError != "" {
			text += "; the last try failed: " + x.memory.LastError
		}
		x.say(RefreshRequired, nothing, "%s", text)
	}
}
