package view

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Status shows what was done, what runs, and what needs attention, the most urgent first.
func Status(out *output.Page, s *local.Session, status api.Status) {
	switch sum := status.Summary; {
	case sum.Tables > 0:
		out.Printf("%s.\n", tableCounts(sum))
	case sum.Rules == 0:
		out.Line("There is no rule, so nothing is maintained.")
	default:
		out.Line("No table that matches a rule has been found.")
	}
	statusCard(out, s, status)
	if out.Wide {
		gainsText(out, "Measured with lancemaster's test queries", text.Measures(status.Gains))
	}
	out.Blank()
	attentionText(out, s, status)
	for _, j := range status.Losses {
		subject := fmt.Sprintf("job %d, %s, %s ago", j.ID, text.TableName(j.Target), out.Age(j.Result.At))
		out.Notice(lossNotice(subject, j))
	}
	conditionText(out, s, status, report.Late)
	conditionText(out, s, status, report.Degraded)
	warningsText(out, s, status)
	for _, n := range output.First(out, output.Few, status.Advice) {
		out.Notice(output.Notice{Label: output.Note, Subject: n.Subject, Reason: s.Locate(n.Reason, "", "")})
	}
	delaysText(out, s, status)
	masterHint(out, s)
}

func statusCard(out *output.Page, s *local.Session, status api.Status) {
	c := out.Card()
	defer c.End()
	var work []string
	for _, g := range text.Work(status.Gains) {
		work = append(work, g.Figure+" "+g.Of)
	}
	c.Add("last 30 days", cmp.Or(strings.Join(work, ", "), "no rows indexed, and no space freed"))
	c.Add("recall", text.RecallRange(status.Gains))
	if sum := status.Summary; sum.Tables > 0 {
		totals := sum.Calls.Uses()
		for i := range totals {
			if sum.Calls.Tables > 1 && totals[i].Indexed > 0 { // the latest call may be that of a table which needs no index
				totals[i].IndexedAt = totals[i].LastAt
			}
		}
		callLines(out, c, totals)
		if others := sum.Tables - sum.Calls.Tables; others > 0 && sum.Calls.Tables > 0 {
			c.Add("calls", "none observed on "+safetext.Counted(others, "other table"))
		}
	}
	c.Add("size", sizeText(status.Summary))
	if r := status.Summary.Requests; r.List > 0 && s.Own == nil {
		c.Addf("polling", "about %s requests a day", text.Grouped(r.Head+r.Get+r.List))
	}
	holds := output.First(out, output.Few, status.Holds)
	for _, h := range holds {
		c.Addf("held", "%s, %s", report.FirstNames(h.Tables), h.Text())
	}
	if more := len(status.Holds) - len(holds); more > 0 {
		c.Addf("held", "and %d more", more)
	}
	if s.Own != nil {
		if open := status.RunningAll + status.Waiting; open > 0 {
			c.Addf("jobs", "%d left for the next run", open)
		}
		return
	}
	c.Addf("jobs", "%d running, %d waiting, %s online", status.RunningAll, status.Waiting, safetext.Counted(status.Workers, "worker"))
	for _, j := range output.First(out, output.Few, status.Running) {
		c.Addf(fmt.Sprint("job ", j.ID), "%s: %s%s, for %s", subjectOf(j), text.Happened(j), text.HowFar(j), text.Duration(text.Took(j, out.Now)))
	}
}

// sizeText is empty if the tables have no dead bytes.
func sizeText(sum report.Summary) string {
	if sum.Reclaimable+sum.Kept == 0 {
		return ""
	}
	said := text.Bytes(sum.Stored)
	if sum.Reclaimable > 0 {
		said += fmt.Sprintf(", of which about %s are reclaimable", text.Bytes(sum.Reclaimable))
	}
	if sum.Kept > 0 {
		said += fmt.Sprintf("; tags, branches and clones keep %s of deleted rows and old files", text.Bytes(sum.Kept))
	}
	return said
}

func delaysText(out *output.Page, s *local.Session, status api.Status) {
	shown := output.First(out, output.Few, status.Delays)
	for _, d := range shown {
		out.Notice(output.Notice{Label: output.Deferred, Subject: d.Table, Reason: s.Locate(d.Reason, d.Table, d.Locator)})
	}
	if more := len(status.Delays) + status.MoreDelays - len(shown); more > 0 {
		out.Printf("%s: and %d more\n", output.Deferred, more)
	}
}

func attentionText(out *output.Page, s *local.Session, status api.Status) {
	switch {
	case status.Critical():
		out.Line("Critical: act on this now.")
	case status.Fine():
		out.Line("Nothing needs attention.")
	case status.Summary.Incomplete:
		out.Line(notAllRead)
	}
	out.FewNotices(warningNotices(s, status.Warnings, true))
	conditionText(out, s, status, report.Attention)
	others := status.OtherFailures()
	failed := output.First(out, output.Few, others)
	for _, f := range failed {
		n := failureNotice(f.Job)
		n.Subject += ", " + out.Age(f.Result.At) + " ago"
		if f.Times > 1 {
			n.Subject += fmt.Sprintf(" (%d times)", f.Times)
		}
		n.Reason = s.Locate(brief(out, n.Reason), text.TableName(f.Target), f.Target.Locator)
		out.Notice(n)
	}
	if more := len(others) + status.MoreFailed - len(failed); more > 0 {
		out.Printf("failed: and %d more\n", more)
		out.Step(remedy.Run("", remedy.Lancemaster("job", "list", "--state", "failed")))
	}
	list := warningNotices(s, status.Warnings, false)
	for _, gap := range status.Notices.Of(reason.Warning) {
		list = append(list, output.Notice{Label: output.Attention, Reason: gap.Reason})
	}
	out.FewNotices(list)
}

func warningNotices(s *local.Session, warnings []members.Warning, urgent bool) (list []output.Notice) {
	for _, w := range warnings {
		if w.Urgent == urgent {
			why := reason.Reason{Code: reason.Code(w.Code), Detail: w.Message, Step: w.Step}
			list = append(list, output.Notice{Label: output.Attention, Reason: s.Locate(why, "", "")})
		}
	}
	return list
}

// conditionText names the worst tables that have a condition.
func conditionText(out *output.Page, s *local.Session, status api.Status, c report.Condition) {
	tables := output.First(out, output.Few, status.Worst(c))
	for _, t := range tables {
		shown := output.First(out, output.Few, t.Findings.AtLeast(report.SeverityDegraded))
		for _, f := range shown {
			out.Notice(findingNotice(out, s, report.TableFinding{Table: t.Name, Locator: t.Locator, Finding: text.WithLag(f, t)}))
		}
	}
	if all := status.Summary.Conditions[c]; all > len(tables) {
		out.Printf("%s: %s in all\n", severityLabels[report.Severity(c)], safetext.Counted(all, "table"))
		out.Step(remedy.Run("", remedy.Lancemaster("table", "list", "--state", string(c))))
	}
}

func warningsText(out *output.Page, s *local.Session, status api.Status) {
	shown := output.First(out, output.Few, status.Findings)
	for _, f := range shown {
		out.Notice(findingNotice(out, s, f))
	}
	if more := len(status.Findings) + status.MoreFindings - len(shown); more > 0 {
		out.Printf("%s: and %d more\n", output.Warning, more)
	}
}

func gainsText(out *output.Page, heading string, gains []text.Gain) {
	if len(gains) > 0 {
		out.Printf("\n%s\n", heading)
	}
	width := 0
	for _, g := range gains {
		width = max(width, len([]rune(g.Figure)))
	}
	for _, g := range gains {
		out.Item("%s%s  %s", strings.Repeat(" ", width-len([]rune(g.Figure))), g.Figure, g.Of)
	}
}
