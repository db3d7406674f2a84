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
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// protections warns of what changed rules take away, or fail to give.
func protections(out *output.Page, p flow.PlanResult) {
	droppedText(out, p.Dropped)
	lostText(out, p.Lost)
	unprotectedText(out, p.Unprotected)
	shown := output.First(out, output.Few, p.SelfCleaning)
	for _, table := range shown {
		out.Printf("warning: %s\n", text.SelfCleaning(table))
	}
	out.More("", len(p.SelfCleaning)-len(shown))
}

func lostText(out *output.Page, lost []report.LostProtection) {
	for _, l := range lost {
		shown := output.First(out, output.Few, l.Tables)
		who := strings.Join(shown, ", ")
		if more := l.Count - len(shown); more > 0 {
			who += fmt.Sprintf(" and %d more", more)
		}
		verb := "lose"
		if l.Count == 1 {
			verb = "loses"
		}
		out.Printf("warning: %s %s a protection of the rule for %s: %s\n", who, verb, l.Rule, l.Protection)
	}
}

func unprotectedText(out *output.Page, list []flow.Unprotected) {
	for _, u := range list {
		action := "run"
		if u.InFile {
			action = "change that rule in the file, as this would"
		}
		out.Printf("warning: %s. To protect them, %s: %s\n", text.Unprotected(u.Unprotected), action, output.Unbroken(u.Command))
	}
}

// forbiddenText names every job for which changed rules are too late, and the first of those that they stop.
func forbiddenText(out *output.Page, jobs []job.ForbiddenJob, dryRun bool) {
	var stopped []job.ForbiddenJob
	for _, f := range jobs {
		if f.TooLate {
			out.Printf("warning: %s; see: %v\n", text.Forbidden(f, dryRun), f.Job.Command("show"))
		} else {
			stopped = append(stopped, f)
		}
	}
	shown := output.First(out, output.Many, stopped)
	for _, f := range shown {
		out.Printf("%s\n", text.Forbidden(f, dryRun))
	}
	out.More("", len(stopped)-len(shown))
}

// RemovedRules names the jobs of removed rules, and warns of the protections that are lost where a wider rule takes over.
func RemovedRules(out *output.Page, before, after api.Rules) {
	forbiddenText(out, after.Forbidden, false)
	for _, old := range before.Rules {
		if now := rule.Find(after.Rules, old.Tables); old.IsImplied() || now != nil && !now.IsImplied() {
			continue
		}
		heir, lost := rule.Heir(after.Rules, &old)
		for _, what := range lost {
			out.Printf("warning: %s is now under the rule for %s, and loses a protection: %s\n", old.Tables, heir, what)
		}
	}
}

func totalExpiry(cleanups []report.PlannedCleanup) (sum liveness.Expiry) {
	for _, c := range cleanups {
		sum.Versions += c.Versions
		sum.Bytes += c.Bytes
	}
	return sum
}

func cleanupWords(out *output.Page, c report.PlannedCleanup) (when, what string) {
	when, what = "now", text.Expiry(c.Expiry)
	if c.At.Time().After(out.Now) {
		when = "in " + out.Age(c.At)
	}
	if c.Error != "" {
		what = "not counted: " + c.Error
	}
	return when, what
}

// cleanupText says how much history the next cleanups delete, and how to prevent it.
func cleanupText(out *output.Page, p report.Plan) {
	list := slices.DeleteFunc(slices.Clone(p.Cleanups), func(c report.PlannedCleanup) bool { return c.Bytes == 0 && c.Error == "" })
	if len(list) == 0 {
		return
	}
	total := text.Expiry(totalExpiry(list))
	if slices.ContainsFunc(list, func(c report.PlannedCleanup) bool { return c.Error != "" }) {
		total = "at least " + total
	}
	out.Printf("\nCleanup deletes %s for good:\n", total)
	shown := output.First(out, output.Many, list)
	for _, c := range shown {
		when, what := cleanupWords(out, c)
		out.Item("%s, %s: %s", c.Table, when, what)
	}
	out.More("  ", len(list)-len(shown))
	if slices.ContainsFunc(p.Notices, func(n reason.Notice) bool { return n.Code == reason.DeletionsHeld }) {
		out.Line("Until the rules are confirmed, a run deletes only what its own flags or rules file ask for.")
	} else if slices.ContainsFunc(list, func(c report.PlannedCleanup) bool { return !c.At.Time().After(out.Now) }) {
		out.Line("What is due now is deleted as soon as the rule applies.")
	}
	var rules []string
	for _, c := range list {
		if !slices.Contains(rules, c.Rule) {
			rules = append(rules, c.Rule)
			out.Printf("To prevent it, give a longer --keep-versions, or run: %v\n", hint.RetentionCommand(c.Rule, times.Forever))
		}
	}
}
