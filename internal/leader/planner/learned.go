package planner

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// wantedIndexes returns those that a rule names, and those that serve what it has learned. The rule and the status may be nil.
func wantedIndexes(r *rule.Rule, d *lance.Dataset, status *job.PlannerStatus) []rule.Index {
	r = cmp.Or(r, &rule.Rule{})
	list := slices.Clone(r.Indexes)
	for _, use := range r.Learned {
		column, err := d.Column(use.Column)
		if err != nil { // it was dropped since, and so were its queries
			continue
		}
		at := slices.IndexFunc(list, func(x rule.Index) bool { return use.IsOf(x.Column) })
		switch {
		case !holdsVectors(d, use.Column):
			x, serves := scalarIndex(use)
			if slices.ContainsFunc(d.Indexes, func(has lance.Index) bool { return isOn(has, column) }) {
				x.Type = "" // other queries may need the type that it has
			}
			if serves && at < 0 {
				list = append(list, x)
			}
		case at < 0:
			list = append(list, forSearches(rule.Index{Column: use.Column}, use, status))
		default:
			list[at] = forSearches(list[at], use, status)
		}
	}
	return list
}

// forSearches holds a vector index to a recall target, also under the observed filters. One whose definition the rule
// gives is built as it says.
func forSearches(x rule.Index, use rule.Use, status *job.PlannerStatus) rule.Index {
	if !indextype.LeavesChoice(string(x.Type), x.Properties()) {
		return x
	}
	for _, st := range cmp.Or(status, &job.PlannerStatus{}).Indexes {
		if use.IsOf(st.Column) {
			x.Recall = cmp.Or(x.Recall, st.Quality.Goal.Recall)
		}
	}
	x.Recall = cmp.Or(x.Recall, indextype.DefaultRecall)
	for _, column := range use.Filters {
		if !slices.Contains(x.Filters, column) && len(x.Filters) < indextype.MaxFilters {
			x.Filters = append(slices.Clip(x.Filters), column)
		}
	}
	return x
}

// scalarIndex returns the index that answers a column's operators. Without a type, the worker chooses BTREE or BITMAP.
func scalarIndex(use rule.Use) (x rule.Index, serves bool) {
	x = rule.Index{Column: use.Column}
	switch {
	case use.Has(predicate.Labels):
		x.Type = indextype.LabelList
	case use.Has(predicate.Prefix): // a BITMAP does not answer it
		x.Type = indextype.BTree
	case use.Has(predicate.Equals), use.Has(predicate.Range), use.Key:
	case use.Has(predicate.Contains):
		x.Type = indextype.NGram
	default:
		return x, false
	}
	return x, true
}

// optional reports whether a scalar index is wanted only for observed queries. Nobody has named it, so it may wait for ever.
func (p *planner) optional(x rule.Index) bool {
	use := p.Rule.UseOf(x.Column)
	return use.Column != "" && !holdsVectors(p.Manifest, x.Column) &&
		!slices.ContainsFunc(p.Rule.Indexes, func(named rule.Index) bool { return use.IsOf(named.Column) })
}

// notYet says why a learned scalar index has to wait, or nothing.
func (p *planner) notYet(x rule.Index) reason.Reason {
	if !p.optional(x) {
		return reason.Reason{}
	}
	if p.report.Rows < rule.ScalarRows {
		return reason.TooFewRows.Withf("an index pays for its maintenance only from %s on", counted(rule.ScalarRows, "row")).Then(remedy.Step{})
	}
	types := []indextype.Type{x.Type}
	if x.Type == "" {
		types = []indextype.Type{indextype.BTree, indextype.Bitmap}
	}
	if refusal := p.possibleFeatures(x.Column).Check(p.reader, mutation.Create, types...); refusal != nil {
		return reason.Of(refusal).Then(remedy.Step{}) // nobody has asked for the index
	}
	return reason.Reason{}
}

// possibleFeatures are those that the application's later writes can give an index's table. A worker sees only the present rows,
// which is not enough for an index that nobody has named.
func (p *planner) possibleFeatures(path string) readers.Features {
	have := append(p.Manifest.Features(), readers.Chosen, readers.RewrittenColumns)
	column, _ := p.Manifest.Column(path) // wantedIndexes has found it
	if column.Nullable {
		have = append(have, readers.Nulls)
	}
	if slices.ContainsFunc(p.Manifest.Fields, func(f lance.Field) bool { return f.ParentID == lance.TopLevel && f.ID != column.ID && f.Nullable }) {
		have = append(have, readers.LeadingNulls)
	}
	return have
}

// unknownColumns warns of learned columns that the table lacks, as after a drop or a misspelling.
func (p *planner) unknownColumns() (list reason.Notices) {
	var unknown []string
	for _, use := range p.Rule.Learned {
		for _, path := range append([]string{use.Column}, use.Filters...) {
			if _, err := p.Manifest.Column(path); err != nil && !p.Rule.Pattern() && !slices.Contains(unknown, path) {
				unknown = append(unknown, path)
			}
		}
	}
	for _, path := range unknown {
		why := reason.Column.Withf("its rule has learned the column %q, which it lacks", path)
		list = append(list, why.Then(remedy.Do("correct that in the rule, or take it out")).As(reason.Warning))
	}
	return list
}
