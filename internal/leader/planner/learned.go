package planner

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/reason"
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

// doesNotPay says that a learned scalar index would cost more than it gains, or nothing.
func (p *planner) doesNotPay(x rule.Index) reason.Reason {
	if !p.optional(x) || p.report.Rows >= rule.ScalarRows {
		return reason.Reason{}
	}
	return reason.TooFewRows.With(fmt.Sprintf("an index pays for its maintenance only from %s on", counted(rule.ScalarRows, "row")))
}
