package view

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func TestADeniedJobIsToldOnceAndBriefly(t *testing.T) {
	const ours = "no permission for s3://lake/t.lance"
	why := reason.AccessDenied.With(ours + ": Generic S3 error: " + strings.Repeat("Error performing PUT ", 25))
	now := time.Now()
	failed := api.Job{Why: why}
	failed.Target.Locator = "s3://lake/t.lance"
	failed.Spec.Origin.Rule = "lake/**"
	failed.Result = &job.Result{At: times.MillisOf(now)}
	finding := report.Finding{Severity: report.SeverityAttention, Reason: why, Refused: true, SeenAt: times.MillisOf(now.Add(-3 * time.Hour))}
	table := report.TableHealth{Name: "lake/t", Locator: failed.Target.Locator, Condition: report.Attention, Findings: report.Findings{finding}}

	for wide, whole := range map[bool]bool{false: false, true: true} {
		out := output.Page{Now: now, Wide: wide}
		attentionText(&out, &local.Session{}, api.Status{Attention: []report.TableHealth{table}, Failed: []api.FailedJob{{Job: failed}}})

		if page := out.String(); strings.Count(page, ours) != 1 || strings.Contains(page, "PUT") != whole || !strings.Contains(page, "(seen ") {
			t.Errorf("the page is:\n%s", page)
		}
	}
}

func TestTableShowOnlyCountsWhatNeedsNoAction(t *testing.T) {
	v := report.TableHealth{Findings: report.Findings{{Severity: report.SeverityRoutine, Reason: reason.Fragmented.With("90 small fragments")}}}
	for wide, want := range map[bool]string{false: "-o wide shows 1 finding", true: "90 small fragments"} {
		out := output.Page{Wide: wide}

		TableHealth(&out, v)

		if page := out.String(); !strings.Contains(page, want) || strings.Contains(page, "FRAGMENTED") != wide {
			t.Errorf("the page is:\n%s", page)
		}
	}
}
