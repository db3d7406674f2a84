// Package inbox brings what learn has seen to a master: at once, or through a file in the journal's folder, which its next
// master takes in. So learn never has to hold a journal, or to wait for one.
package inbox

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Entry is what is to be saved of one table. Its report names that by its URI.
type Entry struct {
	usage.Report
	Root  string      `json:"root,omitzero"`  // of its catalog, which may move before the entry is taken in
	Flags []rule.Edit `json:"flags,omitzero"` // for its rule
	Adopt bool        `json:"adopt,omitzero"` // see api.Observations
}

// Entries have one for each table.
type Entries []Entry

// With returns them with more. The sum has the id of the earlier report.
func (list Entries) With(more ...Entry) Entries {
	for _, e := range more {
		i, found := slices.BinarySearchFunc(list, e, func(a, b Entry) int { return cmp.Compare(a.Table, b.Table) })
		if !found {
			list = slices.Insert(list, i, e)
			continue
		}
		list[i].Seen = list[i].Plus(e.Seen)
		list[i].Adopt = list[i].Adopt || e.Adopt
		for _, flags := range e.Flags {
			list[i].Flags = append(slices.DeleteFunc(list[i].Flags, func(old rule.Edit) bool { return reflect.DeepEqual(old, flags) }), flags)
		}
	}
	return list
}

// Edits return those that give a table the entry's flags. Its rule begins as a copy of the present one, which may be nil.
func (e Entry) Edits(table string, present *rule.Rule) []rule.Edit {
	present = cmp.Or(present, &rule.Rule{})
	edits := slices.Clone(e.Flags)
	for i := range edits {
		edits[i].Tables = rule.OnlyTable(table)
		edits[i].CopyOf = present.Tables
		edits[i].NeverMode = rule.NeverAdd
		if !edits[i].Vectors.IsZero() {
			aimAt(&edits[i], e.Learned, present)
		}
	}
	return edits
}

// LearnedEdit returns the edit that puts all that is known of a table into its rule.
func (e Entry) LearnedEdit(t report.TableHealth, present *rule.Rule) rule.Edit {
	present = cmp.Or(present, &rule.Rule{})
	edit := rule.Edit{Rule: rule.Rule{Tables: rule.OnlyTable(t.Name)}, CopyOf: present.Tables}
	edit.Learned = slices.Clone(t.Observed.Add(e.Report, 0).Learned)
	return edit
}

// aimAt has the flags for vector indexes apply to the searched columns. A table without searches is left out.
func aimAt(e *rule.Edit, uses []rule.Use, present *rule.Rule) {
	if !slices.ContainsFunc(uses, rule.Use.IsSearched) {
		e.Vectors = rule.IndexGoal{}
		return
	}
	if e.Columns == nil {
		for _, x := range present.Indexes {
			e.Columns = append(e.Columns, x.Word())
		}
	}
	var asked rule.Rule
	asked.AskFor(e.Columns)
	for _, u := range uses {
		if u.IsSearched() && !asked.Names(u.Column) {
			e.Columns = append(slices.Clip(e.Columns), rule.Index{Column: u.Column}.Word())
		}
	}
}
