package cli

import (
	"encoding/csv"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/oldtext"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// mostAdvised is for how many columns an index is advised at once. The next run names the others.
const mostAdvised = 10

func advised(a report.IndexAdvice) []report.UnindexedColumn {
	return a.Unindexed[:min(len(a.Unindexed), mostAdvised)]
}

// advisedFlags returns the --index flags with which a rule follows the advice, or nothing if it does. They replace the
// rule's list, so they repeat it. They name no metric: queries without one would adopt it, and their scores would change.
func advisedFlags(r rule.Rule, a report.IndexAdvice, prose []proseColumn) string {
	misspelled := func(x rule.Index) bool {
		return slices.ContainsFunc(a.Unknown, func(u report.UnknownColumn) bool { return u.Rule == r.Tables && u.Column == x.Column })
	}
	if slices.ContainsFunc(r.Indexes, func(x rule.Index) bool { return misspelled(x) && !reflect.DeepEqual(x, rule.Index{Column: x.Column}) }) {
		return "" // its metric or its target would be lost; a person has to correct the name
	}
	r.Indexes = slices.DeleteFunc(slices.Clone(r.Indexes), misspelled)
	changed := false
	for i, x := range r.Indexes {
		if slices.ContainsFunc(prose, func(p proseColumn) bool { return p.Rule == r.Tables && p.asked(x) }) {
			r.Indexes[i] = rule.Index{Column: x.Column, Name: x.Name, Type: indextype.Inverted}
			changed = true
		}
	}
	for _, c := range advised(a) {
		more := r
		more.Indexes = append(slices.Clone(r.Indexes), rule.Index{Column: c.Column})
		if _, refusal := rule.Check(more); c.Rule == r.Tables && refusal == nil {
			r = more
			changed = true
		}
	}
	if !changed {
		return ""
	}
	var flags []string
	for _, x := range r.Indexes {
		flags = append(flags, "--index "+indexArgument(x))
	}
	return strings.Join(flags, " ")
}

// indexArgument writes an index so that it passes the shell, the flag's list of comma-separated values, and its trimming.
func indexArgument(x rule.Index) string {
	if strings.TrimSpace(x.Column) != x.Column {
		x.Column = "`" + strings.ReplaceAll(x.Column, ".", "`.`") + "`"
	}
	var field strings.Builder
	_ = csv.NewWriter(&field).WriteAll([][]string{{x.Word()}}) // it writes to memory
	return safetext.Quoted(strings.TrimSuffix(field.String(), "\n"))
}

// proseColumn holds long texts, and has got an index that finds only whole values.
type proseColumn struct {
	Table  string `json:"table"`
	Column string `json:"column"`
	Rule   string `json:"rule"`
}

func (p proseColumn) asked(x rule.Index) bool {
	return x.Type == "" && strings.EqualFold(strings.ReplaceAll(x.Column, "`", ""), p.Column)
}

// noteWarnings keeps what a worker has said of the indexes that a job built or checked.
func (res *runResult) noteWarnings(j api.Job) {
	if j.Result == nil {
		return
	}
	table := text.TableName(j.Target)
	for _, m := range j.Result.Measurements {
		warnings := m.Warnings
		if m.LongTexts && j.Spec.Origin.Rule != "" {
			res.Prose = append(res.Prose, proseColumn{Table: table, Column: j.Spec.Column, Rule: j.Spec.Origin.Rule})
			warnings = warnings[min(len(warnings), 1):] // the worker's command needs a master that stays, so a run gives its own
		}
		for _, warning := range warnings {
			res.IndexWarnings = append(res.IndexWarnings, fmt.Sprintf("%s, index %s: %s", table, m.Index, oldtext.For(warning, table)))
		}
	}
}

// nextRuns returns a command for each rule that should ask for other indexes. The next run would undo one that changes a
// rule of the file, so those rules are returned apart, with their flags.
func (r *runner) nextRuns() (commands, inFile []string) {
	for _, one := range r.result.Rules {
		flags := advisedFlags(one, r.result.IndexAdvice, r.result.Prose)
		if flags == "" {
			continue
		}
		if slices.ContainsFunc(r.edits, func(e rule.Edit) bool { return e.Replace && e.StoredPattern() == one.Tables }) {
			inFile = append(inFile, fmt.Sprintf("the rule for %s in %s, as these flags would: %s", one.Tables, r.file, flags))
			continue
		}
		if one.Tables != r.allTables {
			flags = "--tables " + safetext.Quoted(one.Tables) + " " + flags
		}
		commands = append(commands, r.command()+" "+flags)
	}
	return commands, inFile
}

// planAdviceText gives no whole command. A preview stores no rule, so that would lack the protections in its flags.
func planAdviceText(out *page, p report.Plan) {
	advisedColumnsText(out, p.IndexAdvice)
	var rules []string
	for _, c := range advised(p.IndexAdvice) {
		if !slices.Contains(rules, c.Rule) {
			rules = append(rules, c.Rule)
		}
	}
	for _, tables := range few(out, rules) {
		if flags := advisedFlags(rule.Rule{Tables: tables}, p.IndexAdvice, nil); flags != "" {
			out.item("next: give the rule for %s, beside any other --index that it has: %s", tables, flags)
		}
	}
}

func advisedColumnsText(out *page, a report.IndexAdvice) {
	for i, line := range advisedColumns(a, nil) {
		if i == 0 {
			fmt.Fprintln(out, "\nWould gain from an index")
		}
		out.item("%s", line)
	}
}

// advisedColumns has a line for each column that should get another index.
func advisedColumns(a report.IndexAdvice, prose []proseColumn) (lines []string) {
	for _, c := range advised(a) {
		lines = append(lines, fmt.Sprintf("%s: column %s has %s vectors and no index", andOthers(c.Tables[0], c.Count), c.Column, text.Grouped(c.Vectors)))
	}
	for _, p := range prose[:min(len(prose), mostAdvised)] {
		lines = append(lines, fmt.Sprintf("%s: column %s needs a full-text index to find words", p.Table, p.Column))
	}
	if more := len(a.Unindexed) + len(prose) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more, which -o json shows", more))
	}
	return lines
}
