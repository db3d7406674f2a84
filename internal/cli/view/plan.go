package view

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// PrintPlan prints what changed rules lead to. Beside JSON it repeats their warnings, for a script that does not know the keys.
func PrintPlan(c *output.Console, p flow.PlanResult, dryRun bool) error {
	if c.JSON() {
		c.Aside(func(out *output.Page) {
			unprotectedText(out, p.Unprotected)
			droppedText(out, p.Dropped)
			forbiddenText(out, p.Forbidden, dryRun)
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
	forbiddenText(out, p.Forbidden, dryRun)
	jobs := len(p.Work) + p.More
	for _, w := range p.Work {
		if w.State.Stopped() {
			jobs--
		}
	}
	follow := "follow"
	if dryRun {
		follow = "would follow"
	} else if jobs == 1 {
		follow = "follows"
	}
	which := "under these rules"
	if p.Sample != nil {
		which = "in a sample"
	}
	out.Printf("%s %s, %s %s\n", safetext.Counted(p.Tables, "table"), which, safetext.Counted(jobs, "job"), follow)
	halted(out, p.HaltedWhy)
	switch {
	case p.Others > 0:
		out.Printf("a more specific rule counts for %s; see: %v\n", safetext.Counted(p.Others, "table"), remedy.Lancemaster("rule", "list"))
	case p.Tables == 0 && p.Sample == nil:
		out.Printf("New tables are found by themselves. See the names of those that exist: %v\n", remedy.Lancemaster("catalog", "tables", "CATALOG"))
	}
	ofRules := slices.DeleteFunc(slices.Clone(p.Notices), isIgnoredFilter)
	gapsText(out, ofRules.Of(reason.Warning), p.Skipped)
	shown := output.First(out, output.Many, p.Work)
	if len(shown) > 0 {
		out.Blank()
		t := out.Table("TABLE", "WORK")
		t.Wraps = true
		for _, w := range shown {
			t.Row(w.Table, plannedWork(w))
		}
		t.End()
	}
	out.More("", len(p.Work)+p.More-len(shown))
	if slices.ContainsFunc(p.Work, func(w report.PlannedJob) bool { return !w.State.Stopped() && w.MetricSource == indextype.MetricUnknown }) {
		out.Printf("note: an index goes unused if your queries use another metric; lancemaster learn finds out which one they use\n")
	}
	workWarningsText(out, p.Plan)
	workNotesText(out, p.Work)
	for _, f := range p.Failed[:min(len(p.Failed), output.Many)] {
		out.Notice(output.Notice{Label: output.NotRead, Subject: f.Table, Reason: f.Notice().Reason})
	}
	for _, b := range p.Blocked[:min(len(p.Blocked), output.Many)] {
		out.Notice(output.Notice{Label: output.Attention, Subject: b.Table, Reason: b.Notice().Reason})
	}
	cleanupText(out, p.Plan)
	// A preview stores no rule, so a whole command would lack the protections in its flags.
	advice := flow.AdvisedColumns(p.IndexAdvice, nil, func(tables string) remedy.Step {
		flags := flow.AdvisedFlags(rule.Rule{Tables: tables}, p.IndexAdvice, nil)
		return remedy.Do(fmt.Sprintf("to index it, add %s to lancemaster run or lancemaster keep. This replaces any earlier --index of the rule for %s", flags, tables))
	})
	out.Notices(output.Labelled(advice))
	if dryRun {
		out.Printf("\nThis is a preview: nothing was changed.\n")
	}
}

// workWarningsText says what applications will notice of planned work, and which filters do not apply.
func workWarningsText(out *output.Page, plan report.Plan) {
	var warnings reason.Notices
	for _, w := range plan.Work {
		for _, n := range w.Notices.Of(reason.Warning) {
			warnings = append(warnings, n.About(w.Table))
		}
	}
	ignored := slices.DeleteFunc(slices.Clone(plan.Notices), func(n reason.Notice) bool { return !isIgnoredFilter(n) })
	out.FewNotices(output.Labelled(append(warnings, ignored.Of(reason.Warning)...)))
}

func isIgnoredFilter(n reason.Notice) bool { return n.Code == reason.FilterIgnored }

// workNotesText shows the first note of each code. That of a metric which the rule names is the same for all of its tables.
func workNotesText(out *output.Page, work []report.PlannedJob) {
	var notes reason.Notices
	for _, w := range work {
		for _, note := range w.Notices.Of(reason.Note) {
			if !slices.ContainsFunc(notes, func(n reason.Notice) bool { return n.Code == note.Code }) {
				notes = append(notes, note)
			}
		}
	}
	out.Notices(output.Labelled(notes))
}

// Rules lists them.
func Rules(out *output.Page, list api.Rules) {
	t := out.Table("TABLES", "LAG", "VERSIONS", "CHANGED", "SAYS").Wide("BY")
	for _, r := range list.Rules {
		says := text.RuleExtras(r)
		if r.IsImplied() {
			says = strings.TrimSuffix("implied by learn: "+says, ": ")
		}
		t.Row(r.Tables, times.Duration(r.MaxLag()), text.Retention(r), out.Age(r.UpdatedAt), says, r.UpdatedBy)
	}
	t.End()
}

func ruleText(r *rule.Rule) string {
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
func gapsText(out *output.Page, warnings reason.Notices, skipped []report.Skipped) {
	out.Notices(output.Labelled(warnings))
	shown := output.First(out, output.Many, skipped)
	for _, s := range shown {
		out.Notice(output.Notice{Label: output.Skipped, Subject: s.Table, Reason: s.Notice().Reason})
	}
	out.More("", len(skipped)-len(shown))
}

func droppedText(out *output.Page, dropped []string) {
	for _, warning := range dropped {
		out.Printf("warning: %s\n", warning)
	}
}

// halted says why no job can start, if that is so.
func halted(out *output.Page, why reason.Reason) {
	if why.Code != "" {
		out.Printf("No job can start: %s\n", inOneLine(why))
	}
}

// RulesHistory lists the changes of rules.
func RulesHistory(out *output.Page, list api.RulesHistory) {
	t := out.Table("AGE", "TABLES", "OLD", "NEW", "BY").Wide("AT")
	for _, c := range list.Changes {
		t.Row(out.Age(c.At), c.Tables, ruleText(c.Old), ruleText(c.New), c.Actor, output.Moment(c.At))
	}
	t.End()
}

func plannedWork(w report.PlannedJob) string {
	if w.Declined() {
		return "skip an index: " + inOneLine(w.Why)
	}
	text := w.Text
	if w.Metric != "" && !strings.Contains(text, "metric="+w.Metric) {
		text += ", for " + w.Metric + " " + w.MetricSource.Words()
	}
	if w.State.IsRefusal() && w.Why.Code != "" {
		text += "; this waits because " + inOneLine(w.Why)
	} else if w.Waits != "" {
		text += "; this waits because " + w.Waits
	}
	return text
}
