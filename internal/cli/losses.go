package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// lostText warns of the protections that tables lose.
func lostText(out *page, lost []report.LostProtection) {
	const few = 5
	for _, l := range lost {
		shown := l.Tables
		if !out.wide {
			shown = shown[:min(len(shown), few)]
		}
		who := clean(strings.Join(shown, ", "))
		if more := l.Count - len(shown); more > 0 {
			who += fmt.Sprintf(" and %d more", more)
		}
		verb := "lose"
		if l.Count == 1 {
			verb = "loses"
		}
		fmt.Fprintf(out, "warning: %s %s a protection of the rule for %s: %s\n", who, verb, l.Rule, l.Protection)
	}
}

// unprotected is a narrower rule that lacks a given protection, with the command line that would give it.
type unprotected struct {
	rule.Unprotected
	Command string `json:"command"`
	InFile  bool   `json:"in_file,omitzero"` // so applying the file again would undo the command
}

func withCommands(rules []rule.Unprotected, edits []rule.Edit, command func(rule.Unprotected) string) (list []unprotected) {
	for _, u := range rules {
		inFile := slices.ContainsFunc(edits, func(e rule.Edit) bool { return e.Replace && e.StoredPattern() == u.Rule })
		list = append(list, unprotected{Unprotected: u, Command: command(u), InFile: inFile})
	}
	return list
}

// protectCommand is the keep that protects the tables of a narrower rule, on the master that this command talks to.
func (a *cli) protectCommand(u rule.Unprotected) string {
	if flags := a.access.flags; flags != nil && flags.Changed("addr") {
		return text.ProtectCommand(u) + " --addr " + safetext.Quoted(a.addr)
	}
	return text.ProtectCommand(u)
}

func (u unprotected) warning() string {
	remedy := "To protect them, run: "
	if u.InFile {
		remedy = "To protect them, change that rule in the file, as this would: "
	}
	return "warning: " + text.Unprotected(u.Unprotected) + ". " + remedy + u.Command
}

func unprotectedText(out *page, list []unprotected) {
	for _, u := range list {
		fmt.Fprintln(out, clean(u.warning()))
	}
}

func selfCleaningText(out *page, tables []string) {
	for _, table := range few(out, tables) {
		fmt.Fprintln(out, "warning: "+clean(text.SelfCleaning(table)))
	}
	if more := len(tables) - len(few(out, tables)); more > 0 {
		fmt.Fprintf(out, "and %d more; see them with -o wide\n", more)
	}
}

// takeOverText warns of the protections that are lost where a wider rule takes over from a removed one.
func takeOverText(out *page, before, after api.Rules) {
	for _, old := range before.Rules {
		if rule.Find(after.Rules, old.Tables) != nil {
			continue
		}
		heir, lost := rule.Heir(after.Rules, &old)
		for _, what := range lost {
			fmt.Fprintf(out, "warning: %s is now under the rule for %s, and loses a protection: %s\n", old.Tables, heir, what)
		}
	}
}

// cleanupText says how much history the next cleanups delete, and how to prevent it.
func cleanupText(out *page, p report.Plan) {
	list := slices.DeleteFunc(slices.Clone(p.Cleanups), func(c report.PlannedCleanup) bool { return c.Bytes == 0 && c.Error == "" })
	if len(list) == 0 {
		return
	}
	var sum lance.Expiry
	var advice []string
	least := ""
	for _, c := range list {
		sum.Versions, sum.Bytes = sum.Versions+c.Versions, sum.Bytes+c.Bytes
		never := strings.ToLower(strings.Join(append(c.Never, mutation.Cleanup.String()), ","))
		if command := fmt.Sprintf("lancemaster keep %s --never %s", safetext.Quoted(c.Rule), never); !slices.Contains(advice, command) {
			advice = append(advice, command)
		}
		if c.Error != "" {
			least = "at least "
		}
	}
	fmt.Fprintf(out, "\nCleanup deletes %s%s for good:\n", least, text.Expiry(sum))
	for i, c := range list {
		if i == worstShown && !out.wide {
			fmt.Fprintf(out, "  and %s more; see them with -o wide\n", text.Counted(len(list)-i, "table"))
			break
		}
		when, what := "now", text.Expiry(c.Expiry)
		if c.At.Time().After(out.now) {
			when = "in " + out.age(c.At)
		}
		if c.Error != "" {
			what = "not counted: " + clean(c.Error)
		}
		fmt.Fprintf(out, "  %s, %s: %s\n", clean(c.Table), when, what)
	}
	if slices.ContainsFunc(list, func(c report.PlannedCleanup) bool { return !c.At.Time().After(out.now) }) {
		fmt.Fprintln(out, "What is due now goes as soon as the rule applies.")
	}
	fmt.Fprintf(out, "To prevent it, give a longer --keep-versions, or run: %s\n", strings.Join(advice, "; "))
}
