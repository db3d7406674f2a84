package job

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Our own workers can prove how a job ended, so such a job may be sent again. An attempt that was lost may still commit.
// The workers see to it that only one attempt of a job does, and that none does after the job was settled.

// Attempt is a dispatch that has ended.
type Attempt struct {
	Number    int32        `cbor:"1,keyasint" json:"number"`
	Settle    bool         `cbor:"2,keyasint,omitzero" json:"settle,omitzero" doc:"whether it only found out how the job ended"`
	BackendID BackendID    `cbor:"3,keyasint" json:"backend_id"`
	StartedAt times.Millis `cbor:"4,keyasint" json:"started_at"`
	EndedAt   times.Millis `cbor:"5,keyasint" json:"ended_at"`
	Code      ResultCode   `cbor:"6,keyasint" json:"code"`
	Message   string       `cbor:"7,keyasint,omitzero" json:"message,omitzero"`

	Outcome WorkerOutcome `cbor:"8,keyasint,omitzero" json:"outcome,omitzero" level:"2" doc:"what happened, as the worker says it"`
	Why     reason.Code   `cbor:"9,keyasint,omitzero" json:"-" level:"4"`
	Parts   *reason.Parts `cbor:"10,keyasint,omitzero" json:"-" level:"5"` // of Message; nil: it has only text
}

// MaxTransaction bounds the id of a transaction, in bytes.
const MaxTransaction = 64

// Commit proves that a job changed the table.
type Commit struct {
	Version     int64  `cbor:"1,keyasint" json:"version" doc:"that the job made"`
	Transaction string `cbor:"2,keyasint" json:"transaction" max:"64"`
}

// Waiting reports whether the job can be sent now.
func (r *Record) Waiting() bool {
	return r.State == StatePending || r.State == StateRunning && r.Dispatch.EndedAt > 0
}

// NextAttempt returns the number of the attempt that a dispatch would be.
func (r *Record) NextAttempt() int32 {
	if n := len(r.Attempts); n > 0 {
		return r.Attempts[n-1].Number + 1
	}
	return 1
}

// unreachable reports whether the attempt only found the store down. It left nothing behind, and does not count.
func (a Attempt) unreachable() bool { return a.Outcome == OutcomeUnreachable && a.Code.PreInvocation() }

// AwaitsStore reports whether the newest ended attempt found the store down.
func (r *Record) AwaitsStore() bool {
	n := len(r.Attempts)
	return n > 0 && r.Attempts[n-1].unreachable()
}

// Stalled reports whether a job is tried again and again until its store or table recovers. Nobody should keep a slot
// free for it.
func (r *Record) Stalled() bool {
	n := len(r.Attempts)
	return !r.State.Terminal() && (r.AwaitsStore() || n > 0 && r.Attempts[n-1].Settle)
}

// counted is the number of attempts that count against job.max_attempts. Only the newest can be one that does not.
func (r *Record) counted() int {
	if r.AwaitsStore() {
		return len(r.Attempts) - 1
	}
	return len(r.Attempts)
}

// OnlySettles reports whether a job must go to one of our workers.
func (r *Record) OnlySettles() bool {
	return r.Dispatch.Settles || r.Settling != "" || r.Spec.Mutation.Upkeep()
}

// endAttempt ends the job, or has it sent again.
func endAttempt(v View, p Position, c Complete, r *Record) (Change, *refuse.Refusal) {
	outcome := Classify(r.Spec.Mutation, r.Spec.IfExists, c.Code, c.MetadataAdvanced)
	over := r.Dispatch.EndedAt > 0
	settling := r.Settling != "" && !r.Dispatch.Settle // the next attempt will
	if over && (c.MayRetry || settling) && outcome.State != StateCommitted {
		return unchanged(r), nil // it was given up, and its report adds nothing
	}
	level := v.Cluster().Level
	return one(transition(r, p, c.Header, EventCompleted, resultReason(c.Code, c.Proof), func(r *Record) {
		if !over {
			r.endDispatch(c, outcome, level)
		}
		outcome, ended := r.verdict(c, outcome, int(v.Settings().MaxAttempts))
		switch {
		case ended:
			r.finish(c, outcome)
		case level >= OutcomeLevel && r.settlesInVain(c.At):
			r.giveUpSettling(c, level)
		}
		if level >= OutcomeLevel {
			r.skipRefresh(v.Catalog(r.Target.Catalog), c.At)
		}
	})), nil
}

// finish gives the job its result.
func (r *Record) finish(c Complete, outcome Outcome) {
	if r.Cancelled != nil && outcome.State == StateNotCommitted {
		outcome.Reason = ReasonCancelled
	}
	r.State, r.Refresh.State = outcome.State, outcome.Refresh
	r.Result = &Result{
		Code: c.Code, Reason: outcome.Reason, Message: safetext.Cut(joined(r.Settling, c.Message), safetext.MaxMessage),
		MetadataAdvanced: c.MetadataAdvanced, At: c.At, Commit: c.Commit, Work: c.Work,
		Outcome: c.Outcome, Figures: c.Figures, Measurements: c.Measurements, Integrity: c.Integrity, Why: c.Why, Skipped: c.Skipped,
		Parts: c.Parts, Remarks: c.Remarks,
	}
	r.Settling, r.InDoubt, r.Spec.Queries = "", false, ""
}

// endDispatch frees the slot, and notes how the attempt ended. One that was never sent is none.
func (r *Record) endDispatch(c Complete, outcome Outcome, level int32) {
	d := &r.Dispatch
	d.SlotHeld, d.EndedAt = false, c.At
	d.addProof(c.Proof, c.At)
	r.Memory = max(r.Memory, c.Memory)
	if c.NotEnqueued || c.HandedBack {
		return
	}
	r.InDoubt = r.InDoubt || outcome.State == StateUnknown && !d.Settle && !r.Spec.Mutation.Upkeep()
	r.dispelDoubt()
	ended := Attempt{
		Number: r.NextAttempt(), Settle: d.Settle, BackendID: d.BackendID, StartedAt: d.StartedAt, EndedAt: c.At,
		Code: c.Code, Message: c.Message, Outcome: c.Outcome, Why: c.Why, Parts: c.Parts,
	}
	// Settling must not displace the last attempt: that one says how long a commit may still come.
	n := len(r.Attempts)
	full := n >= settings.MaxAttempts && (!d.Settle || level < OutcomeLevel)
	if full || n > 0 && r.Attempts[n-1].Settle || r.AwaitsStore() && !d.Settle {
		r.Attempts = r.Attempts[:n-1] // the newest tells enough
	}
	r.Attempts = append(r.Attempts, ended)
}

// verdict says how the job ended. It is false while the job goes on: with another attempt, or with one that settles it.
func (r *Record) verdict(c Complete, outcome Outcome, most int) (Outcome, bool) {
	drop := r.Spec.Mutation == mutation.Drop
	switch {
	case outcome.State == StateCommitted:
		return outcome, true
	case r.Dispatch.Settle && c.Code == CodeNativeNotFound: // the table does not tell
		return Outcome{State: StateUnknown, Refresh: RefreshNotRequired, Reason: ReasonNone}, true
	case r.Dispatch.Settle:
		return outcome, c.Code == CodeNativeCommitConflict && c.Outcome != OutcomeConflict // a seal that lost proves nothing
	case !r.Spec.Mutation.Builds() && c.Code == CodeNativeNotFound:
		return outcome, true
	case c.MayRetry && !c.Outcome.Permanent() && r.Cancelled == nil && (drop || c.NotEnqueued || c.HandedBack || r.counted() < most):
		return Outcome{}, false
	case !r.InDoubt && outcome.State == StateUnknown:
		return Outcome{State: StateNotCommitted, Refresh: RefreshNotRequired, Reason: ReasonNone}, true
	case !r.InDoubt:
		return outcome, true
	}
	r.settle(c)
	return Outcome{}, false
}

// settle has a worker end the job for good, and find out whether an attempt has committed.
func (r *Record) settle(c Complete) {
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
func (r *Record) settlesInVain(now times.Millis) bool {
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
	wait := lateCommit
	lost := slices.ContainsFunc(r.Attempts, func(a Attempt) bool { return !a.Settle && a.Code == CodeNoTrustedResult })
	if lost || n > settings.MaxAttempts || r.QuarantinedAt > 0 || r.AwaitsStore() {
		wait += time.Duration(r.Spec.ExecuteDeadline)
	}
	return tries >= leastSettles && now >= since+times.Millis(wait.Milliseconds())
}

// giveUpSettling ends the job as UNKNOWN. c is the end of the last try.
func (r *Record) giveUpSettling(c Complete, level int32) {
	const part = safetext.MaxMessage / 3 // so that the next step is never cut off
	r.Settling = safetext.Cut(r.Settling, part)
	parts := reason.Parts{
		Detail: "no worker could find out whether the job changed the table (" + safetext.Cut(c.Message, part) + "); no attempt runs any more",
		Action: "repair the table, look at its indexes, and submit the job again if needed",
	}
	end := Complete{Header: c.Header, Code: CodeNoTrustedResult, Outcome: OutcomeUnknown, Message: parts.Line(), Parts: parts.Beside(parts.Line())}
	r.finish(withinLevel(end, level), Outcome{State: StateUnknown, Refresh: RefreshNotRequired, Reason: ReasonNone})
}

func joined(why, message string) string {
	if why == "" || why == message {
		return message
	}
	return why + ": " + message
}

// Short reports whether the job's next or present attempt takes a worker's short slot, and not a build slot.
func (r *Record) Short() bool {
	if r.HoldsSlot() {
		return r.Dispatch.Settle || r.Spec.Mutation.Short()
	}
	return r.Settling != "" || r.Spec.Mutation.Short()
}
