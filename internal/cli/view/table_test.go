package view

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func TestTableShowDoesNotAdviseItself(t *testing.T) {
	for _, code := range []reason.Code{reason.ErasureOverdue, reason.IndexLag, reason.IndexWrong, reason.RecallLow} {
		why := code.With("").For("lake/t")
		var out output.Page
		TableHealth(&out, report.TableHealth{
			Findings: report.Findings{
				{Severity: report.SeverityAttention, Reason: why}, {Severity: report.SeverityDegraded, Reason: why, Refused: true},
				{Severity: report.SeverityWarning, Reason: why},
			},
			Next: []planner.Task{{Why: why, Waits: why.Line()}, {Why: why, State: planner.Retrying}},
		})
		if page := out.String(); strings.Count(page, string(code)) != 4 || strings.Contains(page, "table show") {
			t.Errorf("the page is:\n%s", page)
		}
	}
}

func TestStatusNamesWorkThatWaits(t *testing.T) {
	var out output.Page
	delay := report.Delay{Table: "lake/t", Reason: reason.TableBusy.With("others write")}
	delaysText(&out, &local.Session{}, api.Status{Delays: []report.Delay{delay}, MoreDelays: 2})
	if page := out.String(); page != "deferred: lake/t: others write\ndeferred: and 2 more\n" {
		t.Errorf("the page is:\n%s", page)
	}
}

func TestTheListSaysWhileTablesAreUnread(t *testing.T) {
	for _, unread := range []int{0, 3} {
		var out output.Page
		Tables(&out, report.Listing{Summary: report.Summary{Rules: 1, Tables: 5, Unread: unread, Incomplete: unread > 0}}, report.Query{})
		if page := out.String(); strings.Contains(page, "Not all tables were read yet.") != (unread > 0) {
			t.Errorf("with %d unread tables the page is:\n%s", unread, page)
		}
	}
}

func TestTableShowSaysWhatKeepsTheBytes(t *testing.T) {
	space := &liveness.Breakdown{Stored: 6000, Parts: []liveness.Part{
		{Kind: liveness.PartRows, Bytes: 1000}, {Kind: liveness.PartPin, Name: "run\n\x1b[2J", Version: 3, Expires: 86_400_000, Bytes: 2000},
	}}
	for range output.Many + 10 {
		space.Parts = append(space.Parts, liveness.Part{Kind: liveness.PartTag, Name: "week", Bytes: 100})
	}
	var out output.Page

	TableHealth(&out, report.TableHealth{Space: space})

	page := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{"size 6 kB", `2 kB pin run\n\x1b[2J, version 3, until 1970-01-02T00:00:00Z`, "1.1 kB tags, pins, branches and clones: 11 more"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q:\n%s", want, &out)
		}
	}
}

func TestStatusGivesBothSidesOfTheAccount(t *testing.T) {
	var out output.Page

	statusCard(&out, &local.Session{}, api.Status{
		Gains: report.Gains{Added: 43e6, Freed: 9e6, Requests: 1234}, Summary: report.Summary{Stored: 5e6, Kept: 2e6, Requests: report.Requests{Head: 96, List: 4}},
	})

	for _, want := range []string{"43 MB added, 9 MB freed, 1,234 requests by jobs", "clones keep 2 MB", "about 100 requests a day"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the page lacks %q:\n%s", want, &out)
		}
	}
}
