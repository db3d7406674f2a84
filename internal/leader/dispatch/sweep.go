package dispatch

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
)

// deadline is when a RUNNING job's time is up, on the monotonic clock: a stepped
// wall clock moves nothing.
type deadline struct {
	invocation string
	at         time.Time
	// fixed: counted by this process, or by a wall clock that agrees with the other
	// masters'. Until then an inherited job has its full duration.
	fixed bool
}

// sweepDeadlines ends the RUNNING jobs whose time is up, and returns when the next deadline is. If nothing was sent
// yet, it only closes the latch, and the latch's owner says so. Otherwise nobody can say what the backend did.
func (r *run) sweepDeadlines(s *state) time.Time {
	var next time.Time
	var due []proposal
	for _, rec := range s.running {
		if rec.Settling != "" && rec.Waiting() {
			continue // a worker settles it, whenever one is there
		}
		if rec.Waiting() && r.isHeld(rec.ID) {
			continue // its time starts again after the hold
		}
		now := time.Now()
		e := r.d.cfg.Sends.find(rec.ID, rec.Dispatch.InvocationID)
		at := r.deadlineOf(rec, e, now)
		if now.Before(at) {
			next = earliest(next, at)
			continue
		}
		if e == nil || !r.ownerConcludes(e) {
			due = append(due, proposal{rec, "a job's deadline has passed", r.expiry(rec)})
		}
	}
	return earliest(next, r.proposeAll(due, slog.LevelInfo))
}

// expiry is the result of a job whose time is up.
func (r *run) expiry(rec *job.Record) job.Complete {
	took := time.Duration(rec.Spec.ExecuteDeadline)
	c := job.Complete{
		Header: r.header(), Identity: rec.Identity(), Code: job.CodeNoTrustedResult, Proof: job.ProofNone,
		Message: fmt.Sprintf("the execute deadline of %s passed without a report", took), MayRetry: rec.Dispatch.Settle,
		Why: reason.DeadlineExceeded,
	}
	if rec.Waiting() && rec.AwaitsStore() {
		c.Code, c.Outcome = job.OutcomeUnreachable.Code(), job.OutcomeUnreachable
		c.Why = ""
		parts := reason.Parts{
			Detail: fmt.Sprintf("the store was unreachable until the execute deadline of %s passed (%s)", times.FormatDuration(took), rec.Why().Detail),
			Action: "submit the job again once it is back",
		}.Bounded(message)
		c.Message = parts.Line()
		c.Parts = parts.Beside(c.Message)
	}
	return c
}

// ownerConcludes reports whether the send's owner will say how it ended. It closes the latch. The owner will if the
// latch was never taken, or if a conclusion waits for the journal.
func (r *run) ownerConcludes(e *send) bool {
	e.latch.close()
	s := r.d.cfg.Sends.state(e)
	return !e.latch.sent() || s.conclusion != nil && !s.journaled
}

// deadlineOf returns when a RUNNING job's time is up.
func (r *run) deadlineOf(rec *job.Record, e *send, now time.Time) time.Time {
	full := time.Duration(rec.Spec.ExecuteDeadline)
	if rec.Dispatch.Settle {
		full = settleTime
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	st := r.remembered(rec.ID)
	if id := deadlineID(rec); st.deadline == nil || st.deadline.invocation != id {
		st.deadline = &deadline{invocation: id, at: now.Add(full)}
		if e != nil {
			st.deadline.at, st.deadline.fixed = e.proposedAt.Add(e.duration), true
		}
	}
	// Our workers hold a running attempt to its deadline themselves. The time during which no master led does not count,
	// unless the job only waits for its store.
	if !st.deadline.fixed && (!rec.Dispatch.Settles || rec.AwaitsStore()) && r.d.cfg.ClockAgreement.AgreesWithMajority() {
		st.deadline.fixed = true
		at := now.Add(remaining(rec.Dispatch.DeadlineAt, full, r.d.wall(now)))
		if at.Before(st.deadline.at) {
			st.deadline.at = at
		}
	}
	return st.deadline.at
}

// remaining is the time to a point in wall time, between nothing and full.
func remaining(until times.Millis, full time.Duration, now time.Time) time.Duration {
	left := min(max(int64(until)-nowMillis(now), 0), full.Milliseconds())
	return time.Duration(left) * time.Millisecond
}

// sweepPossibleLive releases the slots of jobs whose backend process is proven gone. The proof is two processes that
// answered at one address, both asked after the send ended. One other epoch proves nothing: it may be the process that
// took the job. It returns when a proposal that failed is due again.
func (r *run) sweepPossibleLive(s *state) time.Time {
	var due []proposal
	for _, rec := range s.inSlots {
		if rec.Dispatch.Settles {
			continue // see sweepLost
		}
		after, host, known := r.sendEnded(rec)
		if !known {
			continue
		}
		status, ok := r.d.cfg.Liveness.Status(rec.Dispatch.BackendID)
		if !ok || !processGone(status.Observations, r.term, after, host) {
			continue
		}
		due = append(due, proposal{rec, "a backend process is gone; its job's slot is released", job.RecordTermination{
			Header: r.header(), Identity: rec.Identity(), Backend: rec.Dispatch.BackendID, Proof: job.ProofProcessEpochGone,
		}})
	}
	return r.proposeAll(due, slog.LevelInfo)
}

// sendEnded returns when the last byte of a job's send may have been written, and the resolved host it went to. host is
// empty if another master sent it. known is false while a send is under way, and for a dispatch that this run knows
// nothing about.
func (r *run) sendEnded(rec *job.Record) (after time.Time, host string, known bool) {
	if e := r.d.cfg.Sends.find(rec.ID, rec.Dispatch.InvocationID); e != nil && e.term == r.term {
		s := r.d.cfg.Sends.state(e)
		return s.endedAt, s.host, !s.endedAt.IsZero()
	}
	if !r.inherits(rec) {
		return time.Time{}, "", false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// The leader that sent it may have been writing for as long as this.
	return r.startedAt.Add(settings.MaxSendWindow + r.rpcTimeout), "", true
}

// processGone is the rule of the two heartbeats.
func processGone(observations []backends.Observation, term uint64, after time.Time, host string) bool {
	return len(heardSince(observations, term, after, host)) > 1
}

// heardSince returns the processes that answered at one address in this term, asked for after a time. Of several
// addresses it takes the one with the most processes. If the send's host is known, only answers of that host count. Its
// name may lead to another machine now, whose answers prove nothing.
func heardSince(observations []backends.Observation, term uint64, after time.Time, host string) []int64 {
	var most []int64
	epochs := make(map[string][]int64)
	for _, o := range observations {
		if o.Term != term || !o.RequestedAt.After(after) || host != "" && hostOf(o.RemoteAddr) != host {
			continue
		}
		heard := epochs[o.RemoteAddr]
		if !slices.Contains(heard, o.ProcessEpoch) {
			heard = append(heard, o.ProcessEpoch)
			epochs[o.RemoteAddr] = heard
		}
		if len(heard) > len(most) {
			most = heard
		}
	}
	return most
}

// hostOf returns an address without its port.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}
