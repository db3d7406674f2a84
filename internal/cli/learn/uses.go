package learn

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const l2 = string(lance.L2)

// Uses adds the table's calls to what a rule has learned before. It takes nothing away: a log shows only some of the queries.
func (t *Table) Uses(before []rule.Use) []rule.Use {
	t.sortCalls()
	list := uses(slices.Clone(before))
	for _, c := range t.Calls {
		if c.Kind == planlog.Search {
			list.change(c.Column, func(u *rule.Use) { t.addSearch(u, c) })
		}
		for _, column := range c.Texts {
			list.change(column, func(u *rule.Use) { addTextSearch(u, c) })
		}
		if c.Kind == Upsert {
			list.setKey(c)
			continue
		}
		for _, condition := range c.Conditions {
			if condition.Operator != predicate.Other && !c.Postfilter {
				list.change(condition.Column, func(u *rule.Use) { u.Operators = with(u.Operators, condition.Operator) })
			}
		}
	}
	for i, u := range list {
		list[i].FilteredPercent = t.filteredPercent(u, (&rule.Rule{Learned: before}).UseOf(u.Column))
	}
	return list
}

func (t *Table) addSearch(u *rule.Use, c Call) {
	if t.provesMetric(c) {
		u.Metrics = with(u.Metrics, c.Metric)
	}
	if c.MinLimit > 0 {
		limits := append([]int64{c.MinLimit, c.MaxLimit}, u.Limits...)
		u.Limits = slices.Compact([]int64{min(slices.Min(limits), rule.MaxLimit), min(slices.Max(limits), rule.MaxLimit)})
	}
	// pylance returns twice the cosine distance from a compressed index.
	u.ExactDistances = u.ExactDistances || c.Range || c.Pylance && c.Metric == string(lance.Cosine)
	for _, condition := range c.Conditions {
		_, refusal := planner.FilterColumn(t.schema, condition.Column)
		if refusal == nil && !c.Postfilter && len(u.Filters) < indextype.MaxFilters {
			u.Filters = with(u.Filters, condition.Column)
		}
	}
}

func addTextSearch(u *rule.Use, c Call) {
	u.Text = true
	for _, condition := range c.Conditions {
		if !c.Postfilter && len(u.Filters) < indextype.MaxFilters {
			u.Filters = with(u.Filters, condition.Column)
		}
	}
}

// provesMetric reports whether a search has logged a metric that an index must respect. Through an index, one that names none
// logs that of the index, and so does any search of a Lance that ignores the metric.
func (t *Table) provesMetric(c Call) bool {
	switch {
	case c.Metric == "":
		return false
	case !c.searchesIndex:
		return true
	case t.reader.IgnoresMetric():
		return false
	}
	// Beside scans for another metric, it shows that the index must stay.
	return c.Metric == l2 || slices.ContainsFunc(t.Calls, func(other Call) bool {
		return other.Column == c.Column && !other.searchesIndex && other.Metric != l2 && other.Metric != c.Metric
	})
}

// uses are those of one rule.
type uses []rule.Use

func (list *uses) change(column string, edit func(*rule.Use)) {
	i := slices.IndexFunc(*list, func(u rule.Use) bool { return u.IsOf(column) })
	if i < 0 && len(*list) == rule.MaxIndexes {
		return
	}
	if i < 0 {
		i = len(*list)
		*list = append(*list, rule.Use{Column: column})
	}
	edit(&(*list)[i])
}

// setKey keeps a key that the rule has, which a person may have corrected.
func (list *uses) setKey(upsert Call) {
	if slices.ContainsFunc(*list, func(u rule.Use) bool { return u.Key }) {
		return
	}
	for _, c := range upsert.Conditions {
		list.change(c.Column, func(u *rule.Use) { u.Key = true })
	}
}

// with returns a sorted copy of a set that has one more member.
func with[T ~string](set []T, member T) []T {
	if slices.Contains(set, member) {
		return set
	}
	return slices.Sorted(slices.Values(append([]T{member}, set...)))
}
