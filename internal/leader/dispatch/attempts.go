package dispatch

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// This file is about jobs of our own workers, which may be sent again; see job/attempt.go.

// settleTime is how long a worker may take to find out how a job ended.
const settleTime = 10 * time.Minute

// timeOf returns how long the next dispatch of a job may run. All attempts share the job's time.
func (r *run) timeOf(rec *job.Record) time.Duration {
	if rec.Settling != "" {
		return settleTime
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if st := r.jobs[rec.ID]; st != nil && st.deadline != nil && rec.Dispatch.Settles {
		return max(time.Until(st.deadline.at), time.Second)
	}
	return time.Duration(rec.Spec.ExecuteDeadline)
}

// deadlineID says which dispatches of a job share a deadline.
func deadlineID(rec *job.Record) string {
	if rec.Dispatch.Settles && !rec.Dispatch.Settle {
		return "all"
	}
	return rec.Dispatch.InvocationID
}

// noteEnd notes that a job's attempt has ended, and how long the next one waits: longer each time. After the first worker
// that was lost, the job goes on at once. r.mu is held.
func (st *jobState) noteEnd(rec *job.Record, now time.Time) {
	d := rec.Dispatch
	if d.EndedAt == 0 || d.InvocationID == st.ended {
		return
	}
	st.ended = d.InvocationID
	st.ends++
	if !rec.AwaitsStore() { // a hold may have ended the attempt
		st.holdFiles = nil
	}
	lost := false
	if n := len(rec.Attempts); n > 0 && rec.Attempts[n-1].EndedAt == d.EndedAt {
		st.lastError, lost = rec.Attempts[n-1].Message, rec.Attempts[n-1].Code == job.CodeNoTrustedResult
	}
	switch {
	case rec.AwaitsStore():
		st.notBefore = now.Add(storeWait(rec, st.ends))
	case !lost || st.ends > 1:
		st.notBefore = now.Add(backoff(st.ends, maxPrepareBackoff))
	}
}

// storeWait is how long a job waits after an attempt that found the store down. It begins no attempt that its deadline
// would cut off: that one would be in doubt, and no worker could settle it.
func storeWait(rec *job.Record, ends int) time.Duration {
	d, wait := rec.Dispatch, backoff(ends, maxStoreBackoff)
	took, left := time.Duration(d.EndedAt-d.StartedAt)*time.Millisecond, time.Duration(d.DeadlineAt-d.EndedAt)*time.Millisecond
	if rec.Settling == "" && left <= wait+2*took {
		return max(left, 0) + firstBackoff
	}
	return wait
}

// sweepHopeless ends the jobs that need more memory than any worker has that could do them.
func (r *run) sweepHopeless(s *state) time.Time {
	var due []proposal
	for _, rec := range s.waiting {
		if rec.Memory > 0 && rec.Settling == "" && r.allTooSmall(rec, s.backends) {
			last := rec.Attempts[len(rec.Attempts)-1]
			due = append(due, proposal{rec, "no worker has enough memory for a job", job.Complete{
				Header: r.header(), Identity: rec.Identity(), Code: job.CodeResourceRejected, Proof: job.ProofNone,
				Message: message(last.Message), Parts: last.Parts, Why: reason.OutOfMemory,
			}})
		}
	}
	return r.proposeAll(due, slog.LevelInfo)
}

func (r *run) allTooSmall(rec *job.Record, backends []*job.Backend) bool {
	for _, b := range backends {
		status, ok := r.d.cfg.Liveness.Status(b.ID)
		other := rec.Spec.Engine != "" && status.Worker != nil && !status.Worker.Runs(rec.Spec.Engine)
		if b.Worker && (!ok || !other && !TooSmall(status.Worker, rec)) {
			return false
		}
	}
	return true
}

// sweepLost gives up the attempts of workers that are gone or silent, and returns when the next one may be. What such a
// worker does all the same, the next attempt finds out.
func (r *run) sweepLost(s *state) time.Time {
	var next time.Time
	var due []proposal
	for _, rec := range s.running {
		if !rec.Dispatch.Settles || rec.Waiting() || r.d.cfg.Sends.Active(rec.ID) {
			continue
		}
		why, at := r.lost(rec, s.settings.LostAfter)
		if why == "" {
			next = earliest(next, at)
			continue
		}
		due = append(due, proposal{rec, "a worker was lost; its job goes to another", job.Complete{
			Header: r.header(), Identity: rec.Identity(), Code: job.CodeNoTrustedResult, Message: why, Proof: job.ProofNone, MayRetry: true,
		}})
	}
	return earliest(next, r.proposeAll(due, slog.LevelWarn))
}

// lost says why a job's worker is taken for lost, or when it may be.
func (r *run) lost(rec *job.Record, after time.Duration) (why string, due time.Time) {
	d := rec.Dispatch
	status, ok := r.d.cfg.Liveness.Status(d.BackendID)
	if !ok {
		return "", time.Time{} // this master leads no more
	}
	if status.ProcessEpoch != 0 && status.ProcessEpoch != d.ProcessEpoch {
		return fmt.Sprintf("worker %d was restarted", d.BackendID), time.Time{}
	}
	// A leader may have died right before it sent the job.
	if sent, _, known := r.sendEnded(rec); known && status.Worker != nil && status.OKAsked.After(sent) && !status.Worker.Has(d.InvocationID) {
		return fmt.Sprintf("worker %d does not have the job", d.BackendID), time.Time{}
	}
	r.mu.Lock()
	heard := r.remembered(rec.ID).sentAt
	r.mu.Unlock()
	for _, sign := range []time.Time{status.FirstAsked, status.LastOK} {
		if sign.After(heard) {
			heard = sign
		}
	}
	if due = heard.Add(after); time.Now().Before(due) {
		return "", due
	}
	if status.TooOld {
		return fmt.Sprintf("worker %d is older than release 0.8.0", d.BackendID), time.Time{}
	}
	return fmt.Sprintf("worker %d did not answer for %s", d.BackendID, times.FormatDuration(after)), time.Time{}
}
