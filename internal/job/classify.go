package job

import (
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
)

// Outcome is what a result means for a job.
type Outcome struct {
	State   State
	Refresh RefreshState
	Reason  Reason
}

// Classify says what a result code means for a mutation. It looks at typed values
// only; no message is ever read. A code it does not know means UNKNOWN, since
// nothing safe follows from it.
func Classify(m mutation.Kind, ifExists bool, code ResultCode, metadataAdvanced bool) Outcome {
	outcome := classify(m, ifExists, code, metadataAdvanced)
	if m.Def().ReadOnly || pin.Changes(m) {
		outcome.Refresh = RefreshNotRequired
	}
	return outcome
}

func classify(m mutation.Kind, ifExists bool, code ResultCode, metadataAdvanced bool) Outcome {
	switch code {
	case CodeStaleAdmission, CodeUnsupportedSchemaContract, CodeCredentialExpired, CodeResourceRejected:
		if metadataAdvanced {
			return Outcome{StateNotCommitted, RefreshRequired, ReasonNone}
		}
		return Outcome{StateNotCommitted, RefreshNotRequired, ReasonNone}
	case CodeNativeOK:
		return Outcome{StateCommitted, RefreshRequired, ReasonNone}
	case CodeNativeCommitConflict:
		return Outcome{StateNotCommitted, RefreshRequired, ReasonNone}
	case CodeNativeNotFound:
		if m.Builds() {
			break
		}
		if ifExists || m.Upkeep() {
			return Outcome{StateNotCommitted, RefreshRequired, ReasonIfConditionNoop}
		}
		return Outcome{StateNotCommitted, RefreshRequired, ReasonNone}
	default:
		// NATIVE_INVALID_ARGUMENT to NATIVE_INTERNAL, no trusted result, and
		// whatever a later contract may bring.
	}
	return Outcome{StateUnknown, RefreshNotRequired, ReasonNone}
}

// Classify says what the report of an attempt means. A build has nothing to do only if its trial has declined the index.
func (s *Spec) Classify(code ResultCode, outcome WorkerOutcome, metadataAdvanced bool) Outcome {
	if s.Goal.Calls != nil && outcome == OutcomeNothingToDo {
		return Outcome{StateNotCommitted, RefreshNotRequired, ReasonIfConditionNoop}
	}
	return Classify(s.Mutation, s.IfExists, code, metadataAdvanced)
}

// Declined reports whether an ended build has found that the application is better off without its index. That is no failure.
func (r *Record) Declined() bool {
	return r.Spec.Goal.Calls != nil && r.State == StateNotCommitted && r.WentWell()
}
