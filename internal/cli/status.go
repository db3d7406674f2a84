package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// statusShown bounds each list of the status, so that it fits a screen.
const statusShown = 5

func (a *cli) statusCmd() *cobra.Command {
	s := a.lookBack()
	return s.addDataFlag(a.leaf(&cobra.Command{
		Use:   "status [DIR|URI]",
		Short: "Show what was done, what runs, and what needs attention",
		Long: `Show what was done in the last 30 days, what runs, and what needs attention. -o wide adds the time of a query without
and with each index. For a monitor's exit status, use lancemaster health.

` + lookBackHelp,
		Example: `  lancemaster status ~/tables
  lancemaster status -o json`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return s.read(ctx, args, func(ctx context.Context) error {
			return show(a, func(c *client.Client) (api.Status, error) { return s.status(ctx, c) }, s.statusText)
		})
	}))
}

// status waits until the session's own master has read its tables. That master has no worker, which is no fault.
func (s *folderSession) status(ctx context.Context, c *client.Client) (api.Status, error) {
	giveUp := s.now().Add(lookBackLimit / 4)
	for {
		status, err := c.Status(ctx)
		if err != nil || s.own == nil {
			return status, err
		}
		if !status.Summary.Incomplete || s.now().After(giveUp) {
			return status.WithoutWorkers(), nil
		}
		select {
		case <-time.After(askEvery):
		case <-ctx.Done():
		}
	}
}

func (s *folderSession) statusText(out *page, status api.Status) {
	switch sum := status.Summary; {
	case sum.Tables > 0:
		fmt.Fprintf(out, "%s.\n", tableCounts(sum))
	case sum.Rules == 0:
		fmt.Fprintln(out, "There is no rule, so nothing is maintained.")
	default:
		fmt.Fprintln(out, "No table under a rule is known.")
	}
	s.statusCard(out, status)
	if out.wide {
		gainsText(out, "Measured", text.Measures(status.Gains))
	}
	fmt.Fprintln(out)
	s.conditionText(out, status, report.Degraded, noticeDegraded)
	s.conditionText(out, status, report.Late, noticeBehind)
	for _, j := range status.Losses {
		subject := fmt.Sprintf("job %d, %s, %s ago", j.ID, text.TableName(j.Target), out.age(j.Result.At))
		out.notice(notice{kind: noticeLoss, subject: subject, message: text.Loss(j.Report().Plan.Loss)})
	}
	s.attentionText(out, status)
	s.masterHint(out)
}

func (s *folderSession) statusCard(out *page, status api.Status) {
	c := newCard(out)
	defer c.end()
	var work []string
	for _, g := range text.Work(status.Gains) {
		work = append(work, g.Figure+" "+g.Of)
	}
	c.add("last 30 days", cmp.Or(strings.Join(work, ", "), "no rows indexed, and no space freed"))
	c.add("recall", text.RecallRange(status.Gains))
	if sum := status.Summary; sum.Reclaimable > 0 {
		c.addf("size", "%s, and about %s to reclaim", text.Bytes(sum.Bytes), text.Bytes(sum.Reclaimable))
	}
	if s.own != nil {
		if open := status.RunningAll + status.Waiting; open > 0 {
			c.addf("jobs", "%d left for the next run", open)
		}
		return
	}
	c.addf("jobs", "%d running, %d waiting, %s online", status.RunningAll, status.Waiting, text.Counted(status.Workers, "worker"))
	for _, j := range few(out, status.Running) {
		c.addf(fmt.Sprint("job ", j.ID), "%s: %s%s, for %s", subjectOf(j), text.Happened(j), text.HowFar(j), text.Duration(text.Took(j, out.now)))
	}
}

func (s *folderSession) attentionText(out *page, status api.Status) {
	if len(status.Warnings)+len(status.Gaps)+len(status.Failed)+status.Summary.Conditions[report.Attention] == 0 {
		fmt.Fprintln(out, "Nothing needs attention.")
	}
	failed := few(out, status.Failed)
	for _, f := range failed {
		n := failureNotice(f.Job)
		n.subject += ", " + out.age(f.Result.At) + " ago"
		if f.Times > 1 {
			n.subject += fmt.Sprintf(" (%d times)", f.Times)
		}
		out.notice(s.byPath(n, text.TableName(f.Target), f.Target.Locator))
	}
	if more := len(status.Failed) + status.MoreFailed - len(failed); more > 0 {
		out.notice(notice{kind: noticeFailed, message: fmt.Sprintf("and %d more", more), next: "lancemaster job list --state failed"})
	}
	s.conditionText(out, status, report.Attention, noticeAttention)
	var list []notice
	for _, w := range status.Warnings {
		list = append(list, notice{kind: noticeAttention, message: w.Message, next: w.Next})
	}
	for _, gap := range status.Gaps {
		list = append(list, notice{kind: noticeAttention, message: gap})
	}
	out.notices(list, false)
}

// conditionText names the worst tables that have a condition.
func (s *folderSession) conditionText(out *page, status api.Status, c report.Condition, kind noticeKind) {
	tables := few(out, status.Worst(c))
	for _, t := range tables {
		message := cmp.Or(t.Trouble(), t.Why().Text())
		if c == report.Late && t.Trouble() == "" {
			message = "its indexes lag by " + text.Span(time.Duration(t.Lag))
		}
		out.notice(s.byPath(notice{kind: kind, subject: t.Name, message: message, why: t.Why()}, t.Name, t.Locator))
		for _, refusal := range t.Refusals() {
			if refusal.Line() != message {
				out.notice(notice{kind: noticeRefused, subject: t.Name, message: refusal.Line()})
			}
		}
	}
	if all := status.Summary.Conditions[c]; all > len(tables) {
		out.notice(notice{kind: kind, message: text.Counted(all, "table") + " in all", next: "lancemaster table list --state " + string(c)})
	}
}

func few[T any](out *page, list []T) []T {
	if out.wide {
		return list
	}
	return list[:min(len(list), statusShown)]
}

// item adds an indented line. It is not cut, since the end of a problem has its next step.
func (p *page) item(format string, args ...any) { p.printf("  "+format+"\n", args...) }

// subjectOf says in few words what a job is about, as "optimize local/items".
func subjectOf(j api.Job) string {
	subject := text.TableName(j.Target)
	if j.Target.IndexName != "" {
		subject = j.Target.IndexName + " of " + subject
	}
	return strings.ToLower(j.Spec.Mutation.String()) + " " + subject
}

func gainsText(out *page, heading string, gains []text.Gain) {
	if len(gains) > 0 {
		fmt.Fprintln(out, "\n"+heading)
	}
	width := 0
	for _, g := range gains {
		width = max(width, len([]rune(g.Figure)))
	}
	for _, g := range gains {
		out.item("%s%s  %s", strings.Repeat(" ", width-len([]rune(g.Figure))), g.Figure, g.Of)
	}
}
