package job

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

func TestOnlyTheSameUnexplainedErrorOnTheSameVersionIsLasting(t *testing.T) {
	const first = "cannot write _indices/8d4c3ff4-b5bf-4d4b-919c-edaaff521113/a.lance in 1.5s: status 400 (at version 7)"
	again := strings.NewReplacer("8d4c3ff4", "0a1b2c3d", "1.5s", "12.25s").Replace(first)
	for name, c := range map[string]struct {
		message string
		why     reason.Code
		settles bool
		lasts   bool
	}{
		"with other ids and times": {message: again, why: reason.Failed, lasts: true},
		"on another version":       {message: strings.Replace(first, "version 7", "version 8", 1), why: reason.Failed},
		"another error":            {message: strings.Replace(first, "400", "418", 1), why: reason.Failed},
		"known to pass":            {message: first},
		"while settling":           {message: first, why: reason.Failed, settles: true},
	} {
		r := Record{Attempts: []Attempt{{Message: first, Why: c.why}}, Dispatch: Dispatch{Settle: c.settles}}
		got := r.WithoutFutileRetry(Complete{Message: c.message, Why: c.why, MayRetry: true, Parts: &reason.Parts{}})
		if got.MayRetry == c.lasts || (got.Why == reason.LastingError) != c.lasts || partsOf(got.Message, got.Parts).Detail != c.message {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestAnAttemptThatAHoldHasEndedDoesNotCount(t *testing.T) {
	inJournal := hold.List{{ID: "h"}}
	for name, c := range map[string]struct {
		report Complete
		holds  hold.List
		back   bool
	}{
		"a lease file":               {report: Complete{Outcome: OutcomeConflict, Why: reason.TableHeld}, back: true},
		"no permit":                  {report: Complete{Outcome: OutcomeStopped}, holds: inJournal, back: true},
		"no permit for a cleanup":    {report: Complete{Outcome: OutcomeFailed}, holds: inJournal, back: true},
		"a stop without a hold":      {report: Complete{Outcome: OutcomeStopped}},
		"another writer":             {report: Complete{Outcome: OutcomeConflict, Why: reason.TableBusy}},
		"an error beside a hold":     {report: Complete{Outcome: OutcomeFailed, Why: reason.Failed}, holds: inJournal},
		"too little memory":          {report: Complete{Outcome: OutcomeFailed, Memory: 1}, holds: inJournal},
		"a commit that may yet land": {report: Complete{Outcome: OutcomeUnknown}, holds: inJournal},
	} {
		r := Record{State: StateRunning, Spec: Spec{Mutation: mutation.Compact}}
		c.report.MayRetry = true
		if got := r.HandedBackIfHeld(c.report, c.holds); got.HandedBack != c.back || !got.MayRetry {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestTheJobOfARuleEndsAtALeaseFile(t *testing.T) {
	r := Record{State: StateRunning, Spec: Spec{Mutation: mutation.Undo}}
	r.Spec.Origin.Rule = "lake/**"

	got := r.HandedBackIfHeld(Complete{Outcome: OutcomeConflict, Why: reason.TableHeld, MayRetry: true}, nil)

	if got.HandedBack || got.MayRetry || got.Why != reason.TableBusy {
		t.Errorf("the report is %+v", got)
	}
}
