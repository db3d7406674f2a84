package flow

import (
	"encoding/csv"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api/text"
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
	return indexFlags(r.Indexes)
}

func indexFlags(indexes []rule.Index) (flags remedy.Command) {
	for _, x := range indexes {
		flags = append(flags, "--index", indexArgument(x))
	}
	return flags
}

// indexArgument writes an index so that it passes the flag's list of comma-separated values, and its trimming.
func indexArgument(x rule.Index) string {
	if strings.TrimSpace(x.Column) != x.Column {
		x.Column = "`" + strings.ReplaceAll(x.Column, ".", "`.`") + "`"
	}
	var field strings.Builder
	_ = csv.NewWriter(&field).WriteAll([][]string{{x.Word()}}) // it writes to memory
	return strings.TrimSuffix(field.String(), "\n")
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
