package dispatch

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
)

// Explanation is what the dispatcher's memory says about one open job. It goes
// with the leader's term.
type Explanation struct {
	Job job.ID
	// Wait and Reason say why a PENDING job is not sent; empty for others.
	Wait   WaitCode
	Reason string
	// HoldFiles are the holds that it waits for, as far as the lease files of its table tell them.
	HoldFiles hold.List
	// LastError is the newest error of preparing, marking or refreshing it.
	LastError string
	// NextTry is when the job, or its refresh, is tried again; zero: at the next
	// chance.
	NextTry time.Time
	// Deadline is when a RUNNING job's time is up in this term.
	Deadline time.Time
	// Calling: the backend was called with the job and has not answered yet.
	Calling bool
	// Inherited: the job was marked RUNNING in an earlier term. Whether its call was ever written is not known.
	Inherited bool
	// Refreshing: an attempt at its refresh is under way.
	Refreshing bool
	// SendEnded is when the last byte of the job's send may have been written; it may lie ahead. Only a job that holds
	// a slot has it. Zero: not known, or the send is under way.
	SendEnded time.Time
	// Heard are the epochs of the processes that answered heartbeats at one address, asked for after SendEnded. Two
	// prove that the process which took the job is gone. One alone may be that process, whichever its epoch.
	Heard []int64
}

// Explain returns what is known of a job. It is false on a master that does not
// lead, and for a job that no round has seen and that holds no slot.
func (d *Dispatcher) Explain(rec *job.Record) (Explanation, bool) {
	d.mu.Lock()
	r := d.run
	d.mu.Unlock()
	if r == nil {
		return Explanation{}, false
	}
	x, seen := r.remembers(rec.ID)
	x.Calling = rec.State == job.StateRunning && d.cfg.Sends.Active(rec.ID)
	x.Inherited = r.inherits(rec)
	if !rec.HoldsSlot() {
		return x, seen
	}
	after, host, known := r.sendEnded(rec)
	if !known {
		return x, seen
	}
	x.SendEnded = after
	if status, ok := d.cfg.Liveness.Status(rec.Dispatch.BackendID); ok {
		x.Heard = heardSince(status.Observations, r.term, after, host)
	}
	return x, true
}

// inherits reports whether a job's dispatch held a slot when the term began.
func (r *run) inherits(rec *job.Record) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	invocation, found := r.inherited[rec.ID]
	return found && invocation == rec.Dispatch.InvocationID
}

// remembers returns what the rounds remember of a job.
func (r *run) remembers(id job.ID) (Explanation, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	st, item := r.jobs[id], r.refreshes[id]
	x := Explanation{Job: id}
	now := time.Now()
	if st != nil {
		x.Wait, x.Reason, x.LastError = st.reason.code, st.reason.text, st.lastError
		if st.reason.code == WaitTableHeld && st.holdFiles != nil {
			x.HoldFiles = st.holdFiles.holds
		}
		if st.notBefore.After(now) {
			x.NextTry = st.notBefore
		}
		if st.deadline != nil {
			x.Deadline = st.deadline.at
		}
	}
	if item != nil {
		x.Refreshing, x.LastError = item.running, item.lastError
		if item.notBefore.After(now) {
			x.NextTry = item.notBefore
		}
	}
	return x, st != nil || item != nil
}
