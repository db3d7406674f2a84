package rpc

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
)

func TestOnlyTheTextOfAnOldWorkerIsTranslated(t *testing.T) {
	const full = "not enough disk space at /t: the job needs about 2 GB"
	for _, c := range []struct {
		outcome, message string
		sent             *string
		want             reason.Code
	}{
		{"refused", full, nil, reason.DiskFull},
		{"refused", "a compaction would rewrite i: the table is used with Lance 0.25, and the BTREE index", nil, reason.ReaderTooOld},
		{"stopped", "nothing was committed: the job's deadline passed", nil, reason.DeadlineExceeded},
		{"refused", "something else", nil, ""},
		{"done", full, nil, ""},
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

func TestSkippedIndexesOfOldAndNewWorkers(t *testing.T) {
	const old = "the table is used with Lance 0.25; upgrade the application"
	r := &report.TLanceIndexJobReport{SanitizedMessage: new("indexed 5 rows in a; skipped b: " + old)}
	expect := func(want ...job.SkippedIndex) {
		t.Helper()
		if got := resultReport(r).Result.Skipped; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	expect(job.SkippedIndex{Index: "b", Code: reason.ReaderTooOld, Detail: old})
	r.Reason = new("")
	expect()
	r.SkippedJSON = new(`[{"index": "c: d", "code": "OF_A_LATER_RELEASE", "detail": "no"}, {"index": ""}]`)
	expect(job.SkippedIndex{Index: "c: d", Code: reason.Refused, Detail: "no"})
}
