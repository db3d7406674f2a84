package job

import (
	"cmp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/redaction"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

var outcomeReasons = map[WorkerOutcome]reason.Code{
	OutcomeStale: reason.TableChanged, OutcomeUnsupported: reason.Column, OutcomeRefused: reason.Refused,
	OutcomeRejected: reason.IndexRejected, OutcomeDenied: reason.AccessDenied, OutcomeDamaged: reason.TableDamaged,
	OutcomeUnreachable: reason.StoreUnreachable, OutcomeConflict: reason.CommitConflict, OutcomeStopped: reason.WorkerLost,
	OutcomeFailed: reason.Failed, OutcomeUnknown: reason.WorkerLost, OutcomeSealed: reason.WorkerLost,
}

var resultReasons = map[ResultCode]reason.Code{
	CodeStaleAdmission: reason.TableChanged, CodeUnsupportedSchemaContract: reason.Column, CodeCredentialExpired: reason.AccessDenied,
	CodeResourceRejected: reason.Refused, CodeNativeCommitConflict: reason.CommitConflict, CodeNativeNotFound: reason.TableChanged,
	CodeNoTrustedResult: reason.WorkerLost,
}

// reasonOf returns the most precise code that a report allows. Other backends send only a result code.
func reasonOf(named reason.Code, outcome WorkerOutcome, code ResultCode) reason.Code {
	return cmp.Or(named, outcomeReasons[outcome], resultReasons[code], reason.Failed)
}

// Why says why a job has not done its work, or waits for another attempt. For any other job it is zero.
func (r *Record) Why() reason.Reason {
	var why reason.Reason
	switch {
	case r.Result != nil && !r.WentWell():
		parts := partsOf(r.Result.Message, r.Result.Parts)
		parts.Detail = r.Result.Cause()
		why = parts.Reason(r.failureCode())
	case r.Waiting() && len(r.Attempts) > 0:
		a := r.Attempts[len(r.Attempts)-1]
		why = partsOf(a.Message, a.Parts).Reason(reasonOf(a.Why, a.Outcome, a.Code))
	}
	if why.Code == reason.NotAccepted && r.Spec.Mutation.ChoosesRows() {
		return why.Then(redaction.Repeat)
	}
	return unprepared(why).For(r.Target.DisplayName())
}

// The beginnings of the message of a job that the leader could not prepare. The cause and its cure follow.
const (
	NothingSent    = "nothing was sent: "
	NothingRemoved = "no version was removed: "
)

// unprepared corrects the step of such a job, which no other worker would help.
func unprepared(why reason.Reason) reason.Reason {
	if why.Code == reason.NotAccepted && (strings.HasPrefix(why.Detail, NothingSent) || strings.HasPrefix(why.Detail, NothingRemoved)) {
		return why.Then(remedy.Do("remove that cause, and retry the job"))
	}
	return why
}

func (r *Record) failureCode() reason.Code {
	result := r.Result
	switch n := len(r.Attempts); {
	case r.WasCancelled():
		return reason.Cancelled
	case r.State == StateUnknown:
		return reason.OutcomeUnknown
	case result.Why == "" && (result.Code == 0 || r.Dispatch.Proof == ProofNotEnqueued):
		return reason.NotAccepted
	case result.Outcome == OutcomeSealed && n > 1: // the seal only made the end of the attempt before it final
		a := r.Attempts[n-2]
		return reasonOf(a.Why, a.Outcome, a.Code)
	}
	return reasonOf(result.Why, result.Outcome, result.Code)
}

// Why says why the task backs off. Below [reason.Level], that follows from the other fields. The caller names the table.
func (b Backoff) Why() reason.Reason {
	code := b.Code
	switch {
	case b.Cause == CausePreempted:
		code = reason.OtherWorkFirst
	case code != "":
	case b.Cause == CauseCancelled:
		code = reason.Cancelled
	case b.OutOfMemory:
		code = reason.OutOfMemory
	}
	return unprepared(partsOf(b.Message, b.Parts).Reason(reasonOf(code, b.Outcome, 0)))
}

// Idle says why the last compaction found nothing to do. Its detail is empty if that is not known.
func (c CompactionStatus) Idle() reason.Reason {
	if c.Remark != nil {
		return c.Remark.Notice().Reason
	}
	return reason.NotWorthwhile.With(c.Why)
}
