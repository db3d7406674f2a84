package view

import (
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// PrintPlan prints what changed rules lead to. Beside JSON it repeats their warnings, for a script that does not know the keys.
func PrintPlan(c *output.Console, p flow.PlanResult, dryRun bool) error {
	if c.JSON() {
		c.Aside(func(out *output.Page) {
			unprotectedText(out, p.Unprotected)
			gapsText(out, p.Dropped, nil)
		})
	}
	return c.Print(p, func(out *output.Page) { planText(out, p, dryRun) })
}

func planText(out *output.Page, p flow.PlanResult, dryRun bool) {
	for _, c := range p.Rules {
		out.Printf("%s rule for %s: %s\n", changeOf(c), c.Tables, text.Rule(*c.New))
	}
	if len(p.Rules) == 0 {
		out.Line("the rules are as they were")
	}
	protections(out, p)
	jobs := len(p.Work) + p.More
	for _, w := range p.Work {
		if w.Stuck {
			jobs--
		}
	}
	follow := "follow"
	if dryRun {
		follow = "would follow"
	} else if jobs == 1 {
		follow = "follows"
	}
	out.Printf("%s under these rules, %s %s\n", text.Counted(p.Tables, "table"), text.Counted(jobs, "job"), follow)
	halted(out, p.Halted)
	switch {
	case p.Others > 0:
		out.Printf("a more specific rule counts for %s; see: %v\n", text.Counted(p.Others, "table"), remedy.Lancemaster("rule", "list"))
	case p.Tables == 0:
		out.Printf("New tables are found by themselves. See the names of those that exist: %v\n", remedy.Lancemaster("catalog", "tables", "CATALOG"))
	}
	gapsText(out, p.Warnings, p.Skipped)
	shown := output.First(out, output.Many, p.Work)
	if len(shown) > 0 {
		out.Blank()
		t := out.Table("TABLE", "WORK")
		t.Wraps = true
		for _, w := range shown {
			text := w.Text
			if w.Metric != "" {
				text += ", for " + w.Metric + " " + w.MetricSource.Words()
			}
			if w.Waits != "" {
				text += "; it waits: " + w.Waits
			}
			t.Row(w.Table, text)
		}
		t.End()
	}
	out.More("", len(p.Work)+p.More-len(shown))
	if slices.ContainsFunc(p.Work, func(w report.PlannedJob) bool { return !w.Stuck && w.MetricSource == indextype.MetricUnknown }) {
		out.Printf("note: an index for another metric than your queries send goes unused; lancemaster learn finds out which that is\n")
	}
	workWarningsText(out, p.Plan)
	for _, f := range p.Failed[:min(len(p.Failed), output.Many)] {
		out.Printf("not read: %s: %s\n", f.Table, f.Error)
	}
	for _, b := range p.Blocked[:min(len(p.Blocked), output.Many)] {
		out.Printf("needs attention: %s: %s\n", b.Table, b.Error)
	}
	cleanupText(out, p.Plan)
	// A preview stores no rule, so a whole command would lack the protections in its flags.
	advice := flow.AdvisedColumns(p.IndexAdvice, nil, func(tables string) remedy.Step {
		flags := flow.AdvisedFlags(rule.Rule{Tables: tables}, p.IndexAdvice, nil)
		return remedy.Do(fmt.Sprintf("give the rule for %s, beside any other --index that it has: %s", tables, flags))
	})
	out.Notices(output.Labelled(advice))
	if dryRun {
		out.Printf("\nThis is a preview: nothing was changed.\n")
	}
}

// workWarningsText says what applications will notice of planned work, and which filters do not apply.
func workWarningsText(out *output.Page, plan report.Plan) {
	var warnings []string
	for _, w := range plan.Work {
		for _, warning := range w.Warnings {
			warnings = append(warnings, w.Table+": "+warning)
		}
	}
	warnings = append(warnings, plan.IgnoredFilters...)
	shown := output.First(out, output.Few, warnings)
	for _, warning := range shown {
		out.Printf("warning: %s\n", warning)
	}
	out.More("", len(warnings)-len(shown))
}

func Rules(out *output.Page, list api.Rules) {
	t := out.Table("TABLES", "LAG", "VERSIONS", "CHANGED", "SAYS").Wide("BY")
	for _, r := range list.Rules {
		t.Row(r.Tables, times.Duration(r.MaxLag()), text.Retention(r), out.Age(r.UpdatedAt), text.RuleExtras(r), r.UpdatedBy)
	}
	t.End()
}

func RuleText(r *rule.Rule) string {
	if r == nil {
		return ""
	}
	return text.Rule(*r)
}

func changeOf(c job.RuleChange) string {
	switch {
	case c.New == nil:
		return "removed"
	case c.Old == nil:
		return "new"
	}
	return "changed"
}

// gapsText says where rules and tables do not meet.
func gapsText(out *output.Page, warnings []string, skipped []report.Skipped) {
	for _, w := range warnings {
		out.Printf("warning: %s\n", w)
	}
	shown := output.First(out, output.Many, skipped)
	for _, s := range shown {
		out.Printf("skipped: %s: %s\n", s.Table, s.Reason)
	}
	out.More("", len(skipped)-len(shown))
}

func halted(out *output.Page, why string) {
	if why != "" {
		out.Printf("No job can start: %s\n", why)
	}
}
