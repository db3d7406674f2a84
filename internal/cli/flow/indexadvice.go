package flow

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// mostAdvised is for how many columns an index is advised at once. The next run names the others.
const mostAdvised = 10

func advised(a report.IndexAdvice) []report.UnindexedColumn {
	return a.Unindexed[:min(len(a.Unindexed), mostAdvised)]
}

// AdvisedFlags returns the --index flags with which a rule follows the advice, or nothing if it does. They replace the
// rule's list, so they repeat it. They name no metric: queries without one would adopt it, and their scores would change.
func AdvisedFlags(r rule.Rule, a report.IndexAdvice, prose []ProseColumn) remedy.Command {
	misspelled := func(x rule.Index) bool {
		return slices.ContainsFunc(a.Unknown, func(u report.UnknownColumn) bool { return u.Rule == r.Tables && u.Column == x.Column })
	}
	if slices.ContainsFunc(r.Indexes, func(x rule.Index) bool { return misspelled(x) && !reflect.DeepEqual(x, rule.Index{Column: x.Column}) }) {
		return nil // its metric or its target would be lost; a person has to correct the name
	}
	r.Indexes = slices.DeleteFunc(slices.Clone(r.Indexes), misspelled)
	changed := false
	for i, x := range r.Indexes {
		if slices.ContainsFunc(prose, func(p ProseColumn) bool { return p.Rule == r.Tables && p.asked(x) }) {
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
		return nil
	}
	return hint.IndexFlags(r.Indexes)
}

// ProseColumn holds long texts, and has got an index that finds only whole values.
type ProseColumn struct {
	Table  string `json:"table"`
	Column string `json:"column"`
	Rule   string `json:"rule"`
}

func (p ProseColumn) asked(x rule.Index) bool {
	return x.Type == "" && strings.EqualFold(strings.ReplaceAll(x.Column, "`", ""), p.Column)
}

// AdvisedColumns has a note for each column that should get another index. next returns the step for its rule.
func AdvisedColumns(a report.IndexAdvice, prose []ProseColumn, next func(rule string) remedy.Step) (list reason.Notices) {
	for _, c := range advised(a) {
		why := reason.NoIndex.With(fmt.Sprintf("column %s has %s vectors and no index", c.Column, text.Grouped(c.Vectors)))
		list = append(list, why.Then(next(c.Rule)).As(reason.Note).About(andOthers(c.Tables[0], c.Count)))
	}
	for _, p := range prose[:min(len(prose), mostAdvised)] {
		why := reason.NoIndex.With(fmt.Sprintf("column %s needs a full-text index to find words", p.Column))
		list = append(list, why.Then(next(p.Rule)).As(reason.Note).About(p.Table))
	}
	return list
}

// droppedIndexes warns of the indexes that --index takes out of rules, since their settings go with them.
func droppedIndexes(p report.Plan, edits []rule.Edit) (warnings []string) {
	for _, c := range p.Rules {
		flagged := slices.ContainsFunc(edits, func(e rule.Edit) bool { return e.Columns != nil && e.StoredPattern() == c.Tables })
		if !flagged || c.Old == nil || c.New == nil {
			continue
		}
		dropped := withoutSuccessor(c.Old.Indexes, c.New.Indexes)
		if len(dropped) == 0 {
			continue
		}
		kept := slices.DeleteFunc(slices.Clone(c.New.Indexes), func(x rule.Index) bool {
			misspelled := slices.ContainsFunc(p.Unknown, func(u report.UnknownColumn) bool { return u.Rule == c.Tables && u.Column == x.Column })
			return misspelled || slices.ContainsFunc(dropped, func(old rule.Index) bool { return strings.EqualFold(old.IndexName(), x.IndexName()) })
		})
		warnings = append(warnings, fmt.Sprintf("--index replaces the list, so the rule for %s loses: %s. An index that is built already stays. To bring that back, give: %s",
			c.Tables, text.RuleExtras(rule.Rule{Indexes: dropped}), restoringFlags(kept, dropped)))
	}
	return warnings
}

// withoutSuccessor returns the old indexes that none of the new ones continues, in the sense of [rule.Rule.AskFor].
func withoutSuccessor(old, now []rule.Index) []rule.Index {
	old = slices.Clone(old)
	for _, x := range now {
		i := slices.IndexFunc(old, func(o rule.Index) bool {
			return o.Column == x.Column && o.Name == x.Name && (o.Type == "" || o.Type == x.Type)
		})
		if i >= 0 {
			old = slices.Delete(old, i, i+1)
		}
	}
	return old
}

// restoringFlags asks for both lists, and says where flags fall short: they give all vector indexes the same settings.
func restoringFlags(kept, dropped []rule.Index) string {
	flags := hint.IndexFlags(slices.Concat(dropped, kept))
	var goal rule.IndexGoal
	for _, x := range dropped {
		if own, settings := goalOf(x); x.MayBeVector() && !own.IsZero() {
			goal = own
			flags = append(flags, settings...)
			break
		}
	}
	under := func(x rule.Index) rule.Index {
		if x.MayBeVector() {
			goal.Set(&x)
		}
		return x
	}
	said := flags.String()
	if slices.ContainsFunc(kept, func(x rule.Index) bool { return !reflect.DeepEqual(x, under(x)) }) {
		said += " (these settings then apply to all vector columns of the rule)"
	}
	if slices.ContainsFunc(dropped, func(x rule.Index) bool {
		return !reflect.DeepEqual(x, under(rule.Index{Column: x.Column, Type: x.Type}))
	}) {
		said += " (names and other settings need a file of rules)"
	}
	return said
}

// goalOf returns the settings of an index that have flags, and those flags.
func goalOf(x rule.Index) (goal rule.IndexGoal, flags []string) {
	if metric := x.Properties()["metric"]; metric != "" {
		goal.Metric = &metric
		flags = append(flags, "--metric", metric)
	}
	if x.Recall != 0 {
		goal.Recall = &x.Recall
		flags = append(flags, "--recall", fmt.Sprint(x.Recall))
	}
	if bound := x.Bound(); !bound.IsZero() {
		goal = goal.WithBound(bound)
		flags = append(flags, "--max-size", bound.String())
	}
	for _, column := range x.Filters {
		goal.Filters = append(goal.Filters, column)
		flags = append(flags, "--filter", text.FormatColumns([]string{column}))
	}
	return goal, flags
}
