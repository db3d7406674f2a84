package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/value"
)

func (a *cli) tableListCmd() *cobra.Command {
	var q report.Query
	var state string
	cmd := a.leaf(&cobra.Command{
		Use:   "list",
		Short: "List tables with their state, size and recall, the worst first",
		Long: `List tables with their state, size and recall, the worst first. Once there is a rule, only the tables under rules
are listed; --state no-rule lists the others.`,
		Example: `  lancemaster table list
  lancemaster table list --search items
  lancemaster table list --sort reclaimable --limit 10`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		if err := readTableQuery(&q, state); err != nil {
			return err
		}
		return show(a, func(c *client.Client) (report.Listing, error) {
			l, err := c.Tables(ctx, q)
			if err == nil && l.Summary.Rules == 0 && q.Condition == "" {
				q.Condition = report.NoRule
				return c.Tables(ctx, q)
			}
			return l, err
		}, func(out *page, l report.Listing) { tableListing(out, l, q) })
	})
	f := cmd.Flags()
	f.StringVar(&q.Search, "search", "", "only tables with this text in their name")
	f.StringVar(&state, "state", "", "only tables in this state: "+strings.Join(tableStates, ", "))
	f.StringVar(&q.Sort, "sort", "worst", strings.Join(report.Sorts, ", ")+"; the largest first, and the lowest recall")
	f.IntVar(&q.Limit, "limit", 100, "tables at most, 1 to 10000")
	a.complete(cmd, "state", tableStates...)
	a.complete(cmd, "sort", report.Sorts...)
	return cmd
}

var tableStates = []string{"attention", "behind", "degraded", "due", "healthy", "no-rule"}

func readTableQuery(q *report.Query, state string) error {
	sort, known := value.Word(q.Sort, report.Sorts...)
	if !known {
		return usagef("--sort %q is none of %s", q.Sort, strings.Join(report.Sorts, ", "))
	}
	q.Sort, q.Descending = sort, !slices.Contains([]string{"worst", "name", "recall"}, sort)
	for _, c := range report.Conditions {
		if _, is := value.Word(state, string(c), c.Words()); is {
			q.Condition = c
		}
	}
	if state != "" && q.Condition == "" {
		return usagef("--state %q is none of %s", state, strings.Join(tableStates, ", "))
	}
	return nil
}

func tableListing(out *page, l report.Listing, q report.Query) {
	s := l.Summary
	switch {
	case len(l.Tables) > 0:
		tableRows(out, l.Tables)
		fmt.Fprintln(out)
	case q.Search != "" || s.Rules > 0 && q.Condition != "":
		fmt.Fprintln(out, "no table fits")
	case s.Rules == 0:
		fmt.Fprintln(out, "there is no table in any catalog; see where they are looked for: lancemaster catalog list")
	case s.Tables == 0:
		fmt.Fprintln(out, "no table is under a rule yet; new ones are found within 5 minutes")
	}
	if s.Rules == 0 && len(l.Tables) > 0 {
		catalog, _, _ := strings.Cut(l.Tables[0].Name, "/")
		fmt.Fprintf(out, "There is no rule, so nothing is maintained. Make one with: lancemaster keep %s\n", safetext.Quoted(catalog+"/**"))
	}
	if s.Tables > 0 {
		fmt.Fprintf(out, "%s.\n", tableCounts(s))
		halted(out, s.Halted)
	}
	if r := s.Requests; r.List > 0 {
		fmt.Fprintf(out, "Polling takes about %d HEAD, %d GET and %d LIST requests a day: %.2f USD on Amazon S3.\n", r.Head, r.Get, r.List, r.USD)
	}
	gapsText(out, l.Warnings, l.Skipped)
	if l.More > 0 {
		fmt.Fprintf(out, "%d are not shown; see them with --limit\n", l.More)
	}
}

// tableCounts says how many tables under rules are in each state.
func tableCounts(s report.Summary) string {
	var counts []string
	unlisted := s.Tables
	for _, c := range report.Conditions {
		unlisted -= s.Conditions[c]
		words := map[report.Condition]string{report.Due: "with work due", report.Late: "behind their rule", report.Attention: "in need of attention"}[c]
		if n := s.Conditions[c]; n > 0 {
			counts = append(counts, fmt.Sprintf("%s %s", text.Grouped(int64(n)), cmp.Or(words, c.Words())))
		}
	}
	if unlisted > 0 {
		counts = append(counts, text.Grouped(int64(unlisted))+" known only from the journal")
	}
	return text.Counted(s.Tables, "table") + " under rules: " + strings.Join(counts, ", ")
}

func tableRows(out *page, tables []report.TableHealth) {
	t := newTable(out, "TABLE", "STATE", "ROWS", "SIZE", "INDEXES", "RECALL", "NEXT").wide("UNINDEXED", "RECLAIMABLE", "RULE", "POLLED").last("PROBLEM")
	for _, v := range tables {
		var next, rows, size, indexes string
		if c := v.Soonest(); c != nil {
			if next = strings.ToLower(c.Mutation.String()); c.At.Time().After(out.now) {
				next += " in " + out.age(c.At)
			}
		}
		if v.LookedAt != 0 {
			indexes = strconv.Itoa(len(v.Health.Indexes))
		}
		if v.LookedAt != 0 && v.Health.Rows >= 0 {
			rows = strconv.FormatInt(v.Health.Rows, 10)
		}
		if v.LookedAt != 0 && v.Health.LiveBytes >= 0 {
			size = text.Bytes(v.Health.LiveBytes)
		}
		t.row(v.Name, v.Condition.Words(), rows, size, indexes, text.LowestRecall(v.Quality), next,
			v.UnindexedRows, text.Bytes(v.Reclaimable), v.Rule, out.age(v.LookedAt), v.Trouble())
	}
	t.end()
}

// gapsText says where rules and tables do not meet.
func gapsText(out *page, warnings []string, skipped []report.Skipped) {
	for _, w := range warnings {
		fmt.Fprintf(out, "warning: %s\n", w)
	}
	shown := skipped
	if !out.wide {
		shown = shown[:min(len(shown), worstShown)]
	}
	for _, s := range shown {
		fmt.Fprintf(out, "skipped: %s: %s\n", s.Table, s.Reason)
	}
	if more := len(skipped) - len(shown); more > 0 {
		fmt.Fprintf(out, "%d more are skipped; see them with -o wide\n", more)
	}
}

func halted(out *page, why string) {
	if why != "" {
		fmt.Fprintf(out, "No job can start: %s\n", why)
	}
}
