package job

import "fmt"

// Our own workers can prove how a job ended, so such a job may be sent again. An attempt that was lost may still commit.
// The workers see to it that only one attempt of a job does, and that none does after the job was settled.

// Attempt is a dispatch that has ended.
type Attempt struct {
	Number    int32      `cbor:"1,keyasint" json:"number"`
	Settle    bool       `cbor:"2,keyasint,omitzero" json:"settle,omitzero" doc:"whether it only found out how the job ended"`
	BackendID BackendID  `cbor:"3,keyasint" json:"backend_id"`
	StartedAt Millis     `cbor:"4,keyasint" json:"started_at"`
	EndedAt   Millis     `cbor:"5,keyasint" json:"ended_at"`
	Code      ResultCode `cbor:"6,keyasint" json:"code"`
	Message   string     `cbor:"7,keyasint,omitzero" json:"message,omitzero"`

	Outcome WorkerOutcome `cbor:"8,keyasint,omitzero" json:"outcome,omitzero" level:"2" doc:"what happened, as the worker says it"`
}

// MaxAttempts bounds job.max_attempts, and the attempts that are kept of a job.
const MaxAttempts = 20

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

// OnlySettles reports whether a job must go to one of our workers.
func (r *Record) OnlySettles() bool {
	return r.Dispatch.Settles || r.Settling != "" || r.Spec.Mutation.Upkeep()
}

// endAttempt ends the job, or has it sent again.
func endAttempt(v View, p Position, c Complete, r *Record) (Change, *Refusal) {
	outcome := Classify(r.Spec.Mutation, r.Spec.IfExists, c.Code, c.MetadataAdvanced)
	over := r.Dispatch.EndedAt > 0
	settling := r.Settling != "" && !r.Dispatch.Settle // the next attempt will
	if over && (c.MayRetry || settling) && outcome.State != StateCommitted {
		return unchanged(r), nil // it was given up, and its report adds nothing
	}
	return one(transition(r, p, c.Header, EventCompleted, resultReason(c.Code, c.Proof), func(r *Record) {
		if !over {
			r.endDispatch(c, outcome)
		}
		if outcome, ended := r.verdict(c, outcome, v.Settings().MaxAttempts); ended {
			if r.Cancelled != nil && outcome.State == StateNotCommitted {
				outcome.Reason = ReasonCancelled
			}
			r.State, r.Refresh.State = outcome.State, outcome.Refresh
			r.Result = &Result{
				Code: c.Code, Reason: outcome.Reason, Message: cut(joined(r.Settling, c.Message), MaxMessage),
				MetadataAdvanced: c.MetadataAdvanced, At: c.At, Commit: c.Commit, Work: c.Work,
				Outcome: c.Outcome, Figures: c.Figures,
			}
			r.Settling, r.InDoubt = "", false
		}
	})), nil
}

// endDispatch frees the slot, and notes how the attempt ended. One that was never sent is none.
func (r *Record) endDispatch(c Complete, outcome Outcome) {
	d := &r.Dispatch
	d.SlotHeld, d.EndedAt = false, c.At
	d.addProof(c.Proof, c.At)
	r.Memory = max(r.Memory, c.Memory)
	if c.NotEnqueued || c.HandedBack {
		return
	}
	r.InDoubt = r.InDoubt || outcome.State == StateUnknown && !d.Settle && !r.Spec.Mutation.Upkeep()
	ended := Attempt{
		Number: r.NextAttempt(), Settle: d.Settle, BackendID: d.BackendID, StartedAt: d.StartedAt, EndedAt: c.At,
		Code: c.Code, Message: c.Message, Outcome: c.Outcome,
	}
	if n := len(r.Attempts); n == MaxAttempts || n > 0 && r.Attempts[n-1].Settle {
		r.Attempts = r.Attempts[:n-1] // the newest tells enough
	}
	r.Attempts = append(r.Attempts, ended)
}

// verdict says how the job ended. It is false while the job goes on: with another attempt, or with one that settles it.
func (r *Record) verdict(c Complete, outcome Outcome, most int32) (Outcome, bool) {
	drop := r.Spec.Mutation == MutationDrop
	switch {
	case outcome.State == StateCommitted:
		return outcome, true
	case r.Dispatch.Settle && c.Code == CodeNativeNotFound: // the table does not tell
		return Outcome{State: StateUnknown, Refresh: RefreshNotRequired, Reason: ReasonNone}, true
	case r.Dispatch.Settle:
		return outcome, c.Code == CodeNativeCommitConflict
	case !r.Spec.Mutation.Builds() && c.Code == CodeNativeNotFound:
		return outcome, true
	case c.MayRetry && r.Cancelled == nil && (drop || c.NotEnqueued || c.HandedBack || r.NextAttempt() <= most):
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
	case c.MayRetry:
		r.Settling = fmt.Sprintf("attempt %d was the last", r.NextAttempt()-1)
	default:
		r.Settling = c.Message
	}
}

func joined(why, message string) string {
	if why == "" || why == message {
		return message
	}
	return why + ": " + message
}
