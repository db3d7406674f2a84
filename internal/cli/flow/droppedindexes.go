package flow

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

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
	flags := indexFlags(slices.Concat(dropped, kept))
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
	if x.MaxSize != 0 {
		goal.MaxSize = &x.MaxSize
		flags = append(flags, "--max-size", text.Size(x.MaxSize))
	}
	for _, column := range x.Filters {
		goal.Filters = append(goal.Filters, column)
		flags = append(flags, "--filter", text.FormatColumns([]string{column}))
	}
	return goal, flags
}
