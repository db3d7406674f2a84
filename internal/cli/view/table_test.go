package view

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/reason"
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
