package job

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

func statusAfter(r *Record) *PlannerStatus {
	s := (&PlannerStatus{Indexes: []IndexStatus{{Name: "a"}}}).After(r, CurrentLevel, time.Minute)
	s.noteRefusals(r, CurrentLevel, time.Minute)
	return s
}

func TestABackoffKeepsTheStepOfItsJob(t *testing.T) {
	parts := reason.PartsOf("it is; so", remedy.Run("mend it with", remedy.Lancemaster("repair", remedy.Table)))
	failed := ended(mutation.Optimize, 1, Result{
		Code: CodeResourceRejected, Outcome: OutcomeRefused, Why: reason.MemWAL, Message: parts.Line(), Parts: parts.Beside(parts.Line()),
	})
	skipping := ended(mutation.Optimize, 1, Result{
		Code: CodeNativeOK, Outcome: OutcomeDone, Skipped: []SkippedIndex{{Index: "a", Code: reason.MemWAL, Detail: parts.Line()}},
		Remarks: reason.Remarks{{Code: reason.MemWAL, Subject: "a", Parts: parts}},
	})
	skipping.State = StateCommitted

	for lead, r := range map[string]*Record{"job 0 failed: ": failed, "job 0 skipped it: ": skipping} {
		b := statusAfter(r).Backoffs[0]

		why := b.Why()
		if why.Code != reason.MemWAL || why.Detail != lead+parts.Detail || !slices.Equal(why.Command, parts.Command) {
			t.Errorf("got %+v", why)
		}
		if b.Message != lead+parts.Line() || b.Parts.Detail != "" {
			t.Errorf("stored %q and %+v, want the whole line, once", b.Message, b.Parts)
		}
	}
}

func TestAnIdleCompactionIsKnownByItsCode(t *testing.T) {
	r := ended(mutation.Compact, 1, Result{
		Code: CodeNativeNotFound, Outcome: OutcomeNothingToDo, Message: "nonsense", Parts: &reason.Parts{},
		Remarks: reason.Remarks{
			{Code: reason.ReaderTooOld, Parts: reason.Parts{Detail: "one", Action: "wait"}},
			{Code: reason.NotWorthwhile, Parts: reason.Parts{Detail: "two"}},
		},
	})
	r.Result.Reason = Classify(mutation.Compact, false, CodeNativeNotFound, true).Reason

	why := statusAfter(r).Compaction.Idle()

	if why.Code != reason.ReaderTooOld || why.Line() != "one; two; wait" {
		t.Errorf("got %+v", why)
	}
}
