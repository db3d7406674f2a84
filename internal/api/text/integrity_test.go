package text_test

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

func TestALossWithUnknownCommitsIsALowerBound(t *testing.T) {
	const uncounted = " are lost and cannot be counted: rows added there are gone, and rows deleted there come back"
	known := integrity.Loss{RowsLost: 5, ReadableRowsLost: 2, RowsReturned: 1}
	unknown := integrity.Loss{UnknownCommits: 1}
	for loss, want := range map[integrity.Loss]string{
		{}:      "no row is known to be lost",
		known:   "5 rows lost, up to 2 of them readable before the repair; 1 deleted or replaced row brought back",
		unknown: "the changes of 1 commit" + uncounted,
		unknown.Plus(known).Plus(unknown): "at least 5 rows lost, up to 2 of them readable before the repair; at least 1 deleted or replaced row brought back; " +
			"the changes of 2 commits" + uncounted,
	} {
		if got := loss.Words(); got != want {
			t.Errorf("%+v: %s", loss, got)
		}
	}
}

func TestAnUnusedCopyCastsNoDoubt(t *testing.T) {
	report := &integrity.Report{
		Version: 1, Remarks: reason.Remarks{{Severity: reason.Note, Code: reason.CopyUseless}},
		Plan: &integrity.Plan{Automatic: true, Steps: []integrity.Step{{Action: "restore_file"}}},
	}
	if got := text.PlanLoss(report, integrity.Options{Copy: "file:///backup"}); got != text.NoLoss {
		t.Error(got)
	}
}

func TestNoLossIsClaimedOnlyWhereItIsProven(t *testing.T) {
	restore := []integrity.Step{{Action: "restore_file"}}
	for _, c := range []struct {
		plan   integrity.Plan
		backup string
		proven bool
	}{
		{integrity.Plan{Automatic: true, Steps: restore}, "", true},
		{integrity.Plan{Automatic: true, Steps: restore}, "file:///backup", false},
		{integrity.Plan{Steps: restore}, "", false},
		{integrity.Plan{Automatic: true, Obstacle: "a branch"}, "", false},
		{integrity.Plan{Automatic: true, Loss: integrity.Loss{RowsReturned: 1}}, "", false},
	} {
		got := text.PlanLoss(&integrity.Report{Version: 1, Plan: &c.plan}, integrity.Options{Copy: c.backup})
		if strings.Contains(got, text.NoLoss) != c.proven {
			t.Errorf("%+v: %s", c, got)
		}
		if text.PlanLoss(&integrity.Report{Plan: &c.plan}, integrity.Options{}) == text.NoLoss {
			t.Errorf("%+v is proven without a manifest", c)
		}
	}
}

func TestAWarningOfAVerificationIsShown(t *testing.T) {
	warning := reason.Remark{Severity: reason.Warning, Code: reason.RecallLow, Parts: reason.Parts{Detail: "idx has lost recall"}}
	report := &integrity.Report{Version: 1, Remarks: reason.Remarks{warning}}
	lines := text.Integrity(report, integrity.Options{})
	if last := lines[len(lines)-1]; !report.HasNews() || last.Name != "warning" || last.Value != warning.Parts.Detail {
		t.Error(report.HasNews(), lines)
	}
}
