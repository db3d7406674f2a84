package job

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/reason"
)

func TestWhyAJobHasNotDoneItsWork(t *testing.T) {
	ended := func(r Result, attempts ...Attempt) Record {
		r.Code = r.Outcome.Code()
		return Record{State: StateNotCommitted, Result: &r, Attempts: attempts}
	}
	for want, r := range map[reason.Code]Record{
		"":                      ended(Result{Outcome: OutcomeNothingToDo, Reason: ReasonIfConditionNoop}),
		reason.DiskFull:         ended(Result{Outcome: OutcomeRefused, Why: reason.DiskFull}),
		reason.Refused:          ended(Result{Outcome: OutcomeRefused}),
		reason.Cancelled:        ended(Result{Outcome: OutcomeStopped, Reason: ReasonCancelled}),
		reason.DeadlineExceeded: ended(Result{Outcome: OutcomeSealed}, Attempt{Why: reason.DeadlineExceeded}, Attempt{Settle: true}),
		reason.AccessDenied:     {State: StateNotCommitted, Result: &Result{Code: CodeCredentialExpired}},
		reason.NotAccepted:      {State: StateNotCommitted, Result: &Result{Code: CodeResourceRejected}, Dispatch: Dispatch{Proof: ProofNotEnqueued}},
		reason.OutcomeUnknown:   {State: StateUnknown, Result: &Result{Code: CodeNativeIO}},
		reason.StoreUnreachable: {State: StateRunning, Dispatch: Dispatch{EndedAt: 1}, Attempts: []Attempt{{Outcome: OutcomeUnreachable}}},
	} {
		if got := r.Why(); got.Code != want {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}
