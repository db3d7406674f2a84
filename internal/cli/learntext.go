package cli

import (
	"encoding/json"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// shownCalls is how many shapes of one table are shown without -o wide.
const shownCalls = 20

// seenText shows the calls, and the rules that follow.
func (l *learner) seenText(out *page) {
	res := &l.result
	for _, t := range res.Tables {
		callsText(out, t)
	}
	if len(res.Tables) > 0 && res.Log.Plans == 0 {
		out.printf("note: no query plans were seen, so this is only what the history shows\n")
		out.step("next: ", l.howToLog())
	}
	if lost := res.Log.Unreadable + res.Log.Dropped; lost > 0 {
		out.printf("note: %s of %s plans were cut, unreadable or too many, and do not count\n", text.Grouped(lost), text.Grouped(res.Log.Plans))
	}
	for _, path := range few(out, res.Elsewhere) {
		out.printf("note: the log also has queries of %s, which matches no table in this folder\n", path)
	}
	for _, warning := range res.Warnings {
		out.printf("warning: %s\n", warning)
	}
	if !res.Changed {
		return
	}
	out.printf("\nThis follows, in the form of a file for --rules:\n\n")
	for line := range strings.Lines(rulesYAML(res.Rules)) {
		out.printf("%s\n", strings.TrimSuffix(line, "\n"))
	}
	out.printf("\n")
	lostText(out, res.Plan.Lost)
	workWarningsText(out, res.Plan)
	if slices.ContainsFunc(l.tables, func(t *watchedTable) bool { return t.seen != nil && t.rule == nil }) {
		out.printf("note: a rule also has its table compacted and cleaned up; see --never and --keep-versions\n")
	}
	cleanupText(out, res.Plan)
}

var callNames = map[planlog.Kind][2]string{
	planlog.Search: {"search", "searches"},
	planlog.Text:   {"text search", "text searches"},
	planlog.Lookup: {"lookup", "lookups"},
	planlog.Count:  {"count", "counts"},
	planlog.Delete: {"delete", "deletes"},
	learn.Upsert:   {"upsert", "upserts"},
}

func callsText(out *page, t *learn.Table) {
	if t.Logged != "" {
		out.printf("%s, which the log calls %s:\n", t.Name, t.Logged)
	} else {
		out.printf("%s:\n", t.Name)
	}
	shown := t.Calls
	if !out.wide {
		shown = shown[:min(len(shown), shownCalls)]
	}
	for _, c := range shown {
		name := callNames[c.Kind][min(c.Count, 2)-1]
		if c.FromHistory {
			name += " in the history"
		}
		out.printf("  %s %s\n", text.Grouped(c.Count), strings.TrimSuffix(name+": "+c.Shape(), ": "))
		if len(c.Indexes) > 0 {
			out.printf("    uses %s\n", strings.Join(c.Indexes, " and "))
		}
		for _, scan := range c.Scans {
			out.printf("    scans %s: %s\n", scan.Column, scan.Why)
		}
	}
	if more := len(t.Calls) - len(shown); more > 0 {
		out.printf("  and %d more, which -o wide shows\n", more)
	}
	for _, note := range t.Notes {
		out.printf("  note: %s\n", note)
	}
}

// endText says what became of the rules.
func (l *learner) endText(out *page) {
	res := &l.result
	run := "lancemaster run " + safetext.Quoted(res.Folder) + l.sameMaster()
	switch {
	case res.Saved && l.own == nil:
		out.printf("Saved. The master at %s builds the indexes.\n", l.address)
		halted(out, res.Plan.Halted)
	case res.Saved:
		out.printf("Saved. To build the indexes, run:\n  %s\n", run)
	case res.Changed:
		out.printf("Not saved. To save it, give --yes, or put it into a file and run:\n  %s --rules FILE\n", run)
	case len(res.Rules) > 0:
		out.printf("The rules have all of this already.\n")
	}
}

// rulesYAML writes rules as a file has them, with a line for each index and each learned column.
func rulesYAML(rules []rule.Rule) string {
	rules = slices.Clone(rules)
	for i := range rules {
		rules[i].UpdatedAt = 0
		rules[i].UpdatedBy = ""
	}
	// None of this fails: rules are JSON, and that is YAML.
	data, _ := json.Marshal(api.Rules{Rules: rules})
	var document yaml.Node
	_ = yaml.Unmarshal(data, &document)
	restyle(&document, 0)
	var file strings.Builder
	encoder := yaml.NewEncoder(&file)
	encoder.SetIndent(2)
	_ = encoder.Encode(&document)
	return file.String()
}

// restyle leaves the quotes to the encoder, and breaks the lines of all above the entries of a rule's lists.
func restyle(n *yaml.Node, depth int) {
	const entryDepth = 5 // document, file, rules, rule, list
	n.Style = 0
	if n.Kind != yaml.ScalarNode && (depth >= entryDepth || n.Kind == yaml.SequenceNode && len(n.Content) > 0 && n.Content[0].Kind == yaml.ScalarNode) {
		n.Style = yaml.FlowStyle
	}
	for _, child := range n.Content {
		restyle(child, depth+1)
	}
}
