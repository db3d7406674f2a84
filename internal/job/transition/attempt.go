package transition

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// endAttempt ends the job, or has it sent again.
func endAttempt(v job.View, p job.Position, c job.Complete, r *job.Record) (job.Change, *refuse.Refusal) {
	outcome := r.Spec.Classify(c.Code, c.Outcome, c.MetadataAdvanced)
	over := r.Dispatch.EndedAt > 0
	settling := r.Settling != "" && !r.Dispatch.Settle // the next attempt will
	if over && (c.MayRetry || settling) && outcome.State != job.StateCommitted {
		return unchanged(r), nil // it was given up, and its report adds nothing
	}
	level := v.Cluster().Level
	return one(transition(r, p, c.Header, job.EventCompleted, resultReason(c.Code, c.Proof), func(r *job.Record) {
		if !over {
			endDispatch(r, c, outcome, level)
		}
		outcome, ended := verdict(r, c, outcome, int(v.Settings().MaxAttempts))
		switch {
		case ended:
			finish(r, c, outcome)
		case level >= job.OutcomeLevel && settlesInVain(r, c.At):
			giveUpSettling(r, c, level)
		}
		if level >= job.OutcomeLevel {
			skipRefresh(r, v.Catalog(r.Target.Catalog), c.At)
		}
	})), nil
}

// finish gives the job its result.
func finish(r *job.Record, c job.Complete, outcome job.Outcome) {
	if r.Cancelled != nil && outcome.State == job.StateNotCommitted {
		outcome.Reason = job.ReasonCancelled
	}
	r.State, r.Refresh.State = outcome.State, outcome.Refresh
	r.Result = &job.Result{
		Code: c.Code, Reason: outcome.Reason, Message: safetext.Cut(joined(r.Settling, c.Message), safetext.MaxMessage),
		MetadataAdvanced: c.MetadataAdvanced, At: c.At, Commit: c.Commit, Work: c.Work,
		Outcome: c.Outcome, Figures: c.Figures, Measurements: c.Measurements, Integrity: c.Integrity, Why: c.Why, Skipped: c.Skipped,
		Parts: c.Parts, Remarks: c.Remarks, Losses: c.Losses,
	}
	r.Settling, r.InDoubt, r.Spec.Queries = "", false, ""
}

// endDispatch frees the slot, and notes how the attempt ended. One that was never sent is none.
func endDispatch(r *job.Record, c job.Complete, outcome job.Outcome, level int32) {
	d := &r.Dispatch
	d.SlotHeld, d.EndedAt = false, c.At
	addProof(d, c.Proof, c.At)
	r.Memory = max(r.Memory, c.Memory)
	if c.NotEnqueued || c.HandedBack {
		return
	}
	r.InDoubt = r.InDoubt || outcome.State == job.StateUnknown && !d.Settle && !r.Spec.Mutation.Upkeep()
	dispelDoubt(r)
	ended := job.Attempt{
		Number: r.NextAttempt(), Settle: d.Settle, BackendID: d.BackendID, StartedAt: d.StartedAt, EndedAt: c.At,
		Code: c.Code, Message: c.Message, Outcome: c.Outcome, Why: c.Why, Parts: c.Parts,
	}
	// Settling must not displace the last attempt: that one says how long a commit may still come.
	n := len(r.Attempts)
	full := n >= settings.MaxAttempts && (!d.Settle || level < job.OutcomeLevel)
	if full || n > 0 && r.Attempts[n-1].Settle || r.AwaitsStore() && !d.Settle {
		r.Attempts = r.Attempts[:n-1] // the newest tells enough
	}
	r.Attempts = append(r.Attempts, ended)
}

// verdict says how the job ended. It is false while the job goes on: with another attempt, or with one that settles it.
func verdict(r *job.Record, c job.Complete, outcome job.Outcome, most int) (job.Outcome, bool) {
	drop := r.Spec.Mutation == mutation.Drop
	switch {
	case outcome.State == job.StateCommitted:
		return outcome, true
	case r.Dispatch.Settle && c.Code == job.CodeNativeNotFound: // the table does not tell
		return job.Outcome{State: job.StateUnknown, Refresh: job.RefreshNotRequired, Reason: job.ReasonNone}, true
	case r.Dispatch.Settle:
		return outcome, c.Code == job.CodeNativeCommitConflict && c.Outcome != job.OutcomeConflict // a seal that lost proves nothing
	case !r.Spec.Mutation.Builds() && c.Code == job.CodeNativeNotFound:
		return outcome, true
	case c.MayRetry && !c.Outcome.Permanent() && r.Cancelled == nil && (drop || c.NotEnqueued || c.HandedBack || r.CountedAttempts() < most):
		return job.Outcome{}, false
	case !r.InDoubt && outcome.State == job.StateUnknown:
		return job.Outcome{State: job.StateNotCommitted, Refresh: job.RefreshNotRequired, Reason: job.ReasonNone}, true
	case !r.InDoubt:
		return outcome, true
	}
	settle(r, c)
	return job.Outcome{}, false
}

// settle has a worker end the job for good, and find out whether an attempt has committed.
func settle(r *job.Record, c job.Complete) {
	switch {
	case r.Settling != "":
	case r.Cancelled != nil:
		r.Settling = "the job was cancelled"
	case c.MayRetry && !c.Outcome.Permanent():
		r.Settling = fmt.Sprintf("attempt %d was the last", r.NextAttempt()-1)
	default:
		r.Settling = c.Message
	}
}

// leastSettles is how often settling is tried, however late it begins.
const leastSettles = 3

// settlesInVain reports whether settling has failed for so long that no attempt can commit any more. From then on the
// job's lock protects nothing.
func settlesInVain(r *job.Record, now times.Millis) bool {
	n := len(r.Attempts)
	if n == 0 || !r.Attempts[n-1].Settle {
		return false
	}
	tries, since := r.Attempts[n-1].Number, max(r.CreatedAt, r.QuarantinedAt)
	if n > 1 {
		tries, since = tries-r.Attempts[n-2].Number, max(since, r.Attempts[n-2].EndedAt)
	}
	// An attempt that never reported may run until its deadline, and a full list may have dropped one. A store that is
	// down is awaited as long.
	wait := job.LateCommit
	lost := slices.ContainsFunc(r.Attempts, func(a job.Attempt) bool { return !a.Settle && a.Code == job.CodeNoTrustedResult })
	if lost || n > settings.MaxAttempts || r.QuarantinedAt > 0 || r.AwaitsStore() {
		wait += time.Duration(r.Spec.ExecuteDeadline)
	}
	return tries >= leastSettles && now >= since+times.Millis(wait.Milliseconds())
}

// giveUpSettling ends the job as UNKNOWN. c is the end of the last try.
func giveUpSettling(r *job.Record, c job.Complete, level int32) {
	const part = safetext.MaxMessage / 3 // so that the next step is never cut off
	r.Settling = safetext.Cut(r.Settling, part)
	parts := reason.Parts{
		Detail: "no worker could find out whether the job changed the table (" + safetext.Cut(c.Message, part) + "); no attempt runs any more",
		Action: "repair the table, look at its indexes, and submit the job again if needed",
	}
	end := job.Complete{Header: c.Header, Code: job.CodeNoTrustedResult, Outcome: job.OutcomeUnknown, Message: parts.Line(), Parts: parts.Beside(parts.Line())}
	finish(r, job.WithinLevel(end, level), job.Outcome{State: job.StateUnknown, Refresh: job.RefreshNotRequired, Reason: job.ReasonNone})
}

func joined(why, message string) string {
	if why == "" || why == message {
		return message
	}
	return why + ": " + message
}
