package rpc

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

func TestOnlyAKnownReasonBecomesACode(t *testing.T) {
	const full = "not enough disk space at /t: the job needs about 2 GB"
	for _, c := range []struct {
		outcome, message string
		sent             *string
		want             reason.Code
	}{
		{"refused", full, nil, ""},
		{"refused", full, new("FILE_OWNER"), reason.FileOwner},
		{"failed", full, new(""), ""},
		{"refused", full, new("OF_A_LATER_RELEASE"), ""},
	} {
		got := resultReport(&report.TLanceIndexJobReport{Outcome: &c.outcome, SanitizedMessage: &c.message, Reason: c.sent}).Result.Why
		if got != c.want {
			t.Errorf("%+v has the code %q", c, got)
		}
	}
}

func TestSkippedIndexesComeOnlyFromTheirField(t *testing.T) {
	r := &report.TLanceIndexJobReport{SanitizedMessage: new("indexed 5 rows in a; skipped b: the table is used with Lance 0.25")}
	expect := func(want ...job.SkippedIndex) {
		t.Helper()
		if got := resultReport(r).Result.Skipped; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	expect()
	r.SkippedJSON = new(`[{"index": "c: d", "code": "OF_A_LATER_RELEASE", "detail": "no"}, {"index": ""}]`)
	expect(job.SkippedIndex{Index: "c: d", Code: reason.Refused, Detail: "no"})
}
