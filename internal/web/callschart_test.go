package web_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// observe saves some calls of now to lake/indexed, and lets time pass.
func (b *browser) observe(kind usage.Kind, indexed bool, count int64, then time.Duration) {
	b.t.Helper()
	now := times.MillisOf(b.master.Now())
	call := usage.Call{Kind: kind, Column: "vec", Count: count, LastAt: now}
	if indexed {
		call.Indexed = count
		call.IndexedAt = now
	}
	seen := usage.Seen{Calls: []usage.Call{call}, History: usage.HistoryAt(now, kind, indexed, count)}
	b.master.Must(b.t, job.Observe{Header: job.Header{At: now, Actor: "learn"}, Reports: []usage.Report{{Seen: seen, Table: "lake/indexed", ID: now.String()}}})
	b.master.Pass(then)
}

func TestTheChartOfCallsHasItsFiguresAsText(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	if b.see("/tables/lake/indexed", 200); strings.Contains(b.page, "Index use") {
		t.Error("a table without calls has their chart")
	}
	b.observe(usage.Search, false, 1200, time.Minute)
	b.observe(usage.Lookup, false, 7, time.Minute)
	b.send("/do/check", url.Values{"table": {"lake/indexed"}, "index": {"Vec_IvfPq"}, "back": {"/jobs/1"}}, 200)
	b.attempt(job.Complete{Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Measurements: []job.Measurement{{
		Index: "Vec_IvfPq", Column: "vec", Type: "IVF_PQ", Queries: 100, Recall: new(0.97), QueryMillis: 2, ScanMillis: 40, Rows: 256,
	}}})
	if b.see("/", 200, "no observed call has used it", "2.0 ms"); strings.Contains(b.page, "40.0 ms") {
		t.Error("an unused index is credited with a gain")
	}

	b.observe(usage.Search, true, 3400, 30*times.Day)

	b.see("/", 200, "40.0 ms")
	b.see("/tables/lake/indexed", 200, "calls per 5 seconds", "<b>Searches</b> <small>1,200 scanned, 3,400 used an index", "<b>Lookups</b> <small>7 scanned, 0 used",
		"<td>2026-03-01 12:00:05 UTC</td><td>1,200</td><td>0</td>", `<td colspan="2">job 1: check</td>`)

	b.observe(usage.Search, true, 1, 0)

	b.see("/tables/lake/indexed", 200, "calls per 12 hours", "<td>2026-03-01 12:00:00 UTC</td><td>1,200</td><td>3,400</td>")
}
