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
	return a.leaf(&cobra.Command{
		Use:   "status",
		Short: "Show what needs attention, what runs, and what was gained",
		Long: `Show what needs attention, what runs, and what was gained: space freed, rows indexed, recall, and the time of a
query without and with each index. The totals are those of the last 30 days. For a monitor's exit status, use
lancemaster health.`,
		Example: `  lancemaster status
  lancemaster status -o json`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		return show(a, func(c *client.Client) (api.Status, error) { return c.Status(ctx) }, statusText)
	})
}

func statusText(out *page, s api.Status) {
	if s.Summary.Tables > 0 {
		fmt.Fprintf(out, "%s.\n", tableCounts(s.Summary))
	} else if s.Summary.Rules == 0 {
		fmt.Fprintln(out, "There is no rule, so nothing is maintained. See your tables: lancemaster table list")
	}
	if len(s.Warnings)+len(s.Gaps)+len(s.Failed)+s.Summary.Conditions[report.Attention] == 0 {
		fmt.Fprintln(out, "\nNothing needs attention.")
	} else {
		fmt.Fprintln(out, "\nNeeds attention")
		attentionText(out, s)
	}
	if s.Summary.Conditions[report.Late] > 0 {
		fmt.Fprintln(out, "\nBehind their rule")
		conditionText(out, s, report.Late)
	}
	if s.Summary.Conditions[report.Degraded] > 0 {
		fmt.Fprintln(out, "\nDegraded: work is refused, or no rule covers a problem")
		conditionText(out, s, report.Degraded)
	}
	fmt.Fprintf(out, "\nJobs: %d running, %d waiting, %s online\n", s.RunningAll, s.Waiting, text.Counted(s.Workers, "worker"))
	for _, j := range few(out, s.Running) {
		out.item("job %d, %s: %s%s, for %s", j.ID, subjectOf(j), text.Happened(j), text.HowFar(j), text.Duration(text.Took(j, out.now)))
	}
	if gains := text.Gains(s.Gains); len(gains) == 0 {
		fmt.Fprintln(out, "\nNothing was gained in the last 30 days.")
	} else {
		fmt.Fprintln(out, "\nGained in the last 30 days")
		gainsText(out, gains)
	}
	if s.Summary.Reclaimable > 0 {
		fmt.Fprintf(out, "\nThe tables take %s, and about %s can be reclaimed.\n", text.Bytes(s.Summary.Bytes), text.Bytes(s.Summary.Reclaimable))
	}
}

func attentionText(out *page, s api.Status) {
	for _, w := range few(out, s.Warnings) {
		if out.item("%s", w.Message); w.Next != "" {
			out.item("  next: %s", w.Next)
		}
	}
	for _, gap := range few(out, s.Gaps) {
		out.item("%s", gap)
	}
	conditionText(out, s, report.Attention)
	failed := few(out, s.Failed)
	for _, f := range failed {
		times := ""
		if f.Times > 1 {
			times = fmt.Sprintf(" (%d times)", f.Times)
		}
		out.item("job %d, %s, failed %s ago%s: %s", f.ID, subjectOf(f.Job), out.age(f.Result.At), times, text.Happened(f.Job))
	}
	if more := len(s.Failed) + s.MoreFailed - len(failed); more > 0 {
		out.item("and %d more; see: lancemaster job list --state failed", more)
	}
}

// conditionText names the worst tables that have a condition.
func conditionText(out *page, s api.Status, c report.Condition) {
	tables := few(out, s.Worst(c))
	for _, t := range tables {
		out.item("%s: %s", t.Name, cmp.Or(t.Trouble(), "its indexes lag by "+text.Span(time.Duration(t.Lag))))
		for _, refusal := range t.Refusals() {
			if refusal != t.Trouble() {
				out.item("  refused: %s", refusal)
			}
		}
	}
	if all := s.Summary.Conditions[c]; all > len(tables) {
		out.item("%d in all; see: lancemaster table list --state %s", all, c)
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

func gainsText(out *page, gains []text.Gain) {
	width := 0
	for _, g := range gains {
		width = max(width, len([]rune(g.Figure)))
	}
	for _, g := range gains {
		out.item("%s%s  %s", strings.Repeat(" ", width-len([]rune(g.Figure))), g.Figure, g.Of)
	}
}
