package view

import (
	"encoding/json"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/learn"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Seen shows the calls, and the rules that follow.
func Seen(out *output.Page, res *flow.LearnResult) {
	for _, t := range res.Tables {
		callsText(out, t, res.OfService && !out.Wide)
	}
	if len(res.Tables) > 0 && res.Log.Plans == 0 {
		out.Printf("note: no query plans were seen, so this report is based only on the tables' version history\n")
		out.Step(res.HowToLog)
	}
	if lost := res.Log.Unreadable + res.Log.Dropped; lost > 0 {
		out.Printf("note: %s of %s query plans were ignored, since they were truncated, unreadable or too many\n", text.Grouped(lost), text.Grouped(res.Log.Plans))
	}
	for _, path := range output.First(out, output.Few, res.Elsewhere) {
		out.Printf("note: the log also has queries of %s, which matches no table in this folder\n", path)
	}
	out.Notices(output.Labelled(res.Notices))
	if !res.Changed || len(res.Rules) == 0 {
		return
	}
	out.Printf("note: once a column has an index, your own create_index() on it needs replace=True. To change that column's data type, call drop_index() first\n")
	if res.OfService && !out.Wide {
		return
	}
	out.Printf("\nThis is the result, as a rules file for --rules:\n\n")
	for line := range strings.Lines(rulesYAML(res.Rules)) {
		out.Line(output.Unbroken(strings.TrimSuffix(line, "\n")))
	}
	out.Printf("\n")
	lostText(out, res.Plan.Lost)
	workWarningsText(out, res.Plan)
	cleanupText(out, res.Plan)
}

// callsText lists the calls of a table. Those from before its indexes are only counted, and for a service also those that use them.
func callsText(out *output.Page, t *learn.Table, ofService bool) {
	if t.Logged != "" {
		out.Printf("%s, which the log calls %s:\n", t.Name, t.Logged)
	} else {
		out.Printf("%s:\n", t.Name)
	}
	var listed []learn.Call
	var past, served int64
	for _, c := range t.Calls {
		switch {
		case c.IsPast() && !out.Wide:
			past += c.Count
		case ofService && c.FromHistory && len(c.Scans) == 0:
		case ofService && len(c.Indexes) > 0 && len(c.Scans) == 0:
			served += c.Count
		default:
			listed = append(listed, c)
		}
	}
	if served > 0 {
		out.Printf("  %s used an index\n", safetext.Counted(int(served), "call"))
	}
	if past > 0 {
		out.Printf("  %s scanned before an index was in use\n", safetext.Counted(int(past), "call"))
	}
	shown := output.First(out, output.Many, listed)
	for _, c := range shown {
		out.Printf("  %s\n", strings.TrimSuffix(text.CallCount(c.Kind, c.Count, c.FromHistory)+": "+c.Shape(), ": "))
		if len(c.Indexes) > 0 {
			out.Printf("    uses %s\n", strings.Join(c.Indexes, " and "))
		}
		for _, scan := range c.Scans {
			out.Printf("    scans %s: %s\n", scan.Column, scan.Why)
		}
	}
	out.More("  ", len(listed)-len(shown))
	for _, note := range t.Notes {
		out.Printf("  note: %s\n", note)
	}
}

// Learned says what became of the rules.
func Learned(out *output.Page, res *flow.LearnResult, s *local.Session) {
	forbiddenText(out, res.Forbidden, false)
	switch {
	case len(res.Unruled) > 0:
		out.Printf("Saved, but no rule matches %s, so nothing is built there. Make one with:\n  %v\n", report.FirstNames(res.Unruled), keepCommand(s, res.Unruled[0]))
	case res.Saved && res.BuildsNothing() && s.Address != "":
		out.Printf("Saved. There is no index to build now. The master at %s maintains the tables.\n", s.Address)
	case res.Saved && res.BuildsNothing():
		out.Printf("Saved. There is no index to build now. To maintain the tables as they grow, run:\n  %v\n", s.Command("run"))
	case res.Saved && s.Address != "":
		out.Printf("Saved. The master at %s builds the indexes.\n", s.Address)
		halted(out, res.Plan.HaltedWhy)
	case res.Saved:
		out.Printf("Saved. To build the indexes, run:\n  %v\n", s.Command("run"))
	case res.Changed:
		out.Printf("Not saved. To save these rules, add --yes, or put them into a file and run:\n  %v\n", s.Command("run").With("--rules", "FILE"))
	case len(res.Rules) > 0:
		out.Printf("The rules are unchanged: they already have all that was learned.\n")
	}
}

func keepCommand(s *local.Session, table string) remedy.Command {
	if s.FindsByFolder() {
		return s.Command("run").With("--tables", rule.OnlyTable(table))
	}
	return hint.KeepCommand(table)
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
	explainImplied(&document)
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

// explainImplied puts a comment beside each key "implied", whose value means nothing to a reader.
func explainImplied(n *yaml.Node) {
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Value == "implied" {
			value := n.Content[i+1]
			value.LineComment = "learn made this rule; its other settings follow those of the wider rule"
			if value.Value == rule.ImpliedDefaults {
				value.LineComment = "learn made this rule; its other settings are the defaults"
			}
		}
		explainImplied(child)
	}
}
