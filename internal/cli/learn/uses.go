package learn

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const l2 = string(lance.L2)

// uses returns what follows from some calls for the table's indexes.
func (t *Table) uses(calls []Call) (list []rule.Use) {
	for _, c := range calls {
		var more []rule.Use
		if c.Kind == usage.Search {
			more = append(more, t.searchUse(c))
		}
		for _, column := range c.Texts {
			if _, indexed := t.textIndexOn(column); !indexed {
				more = append(more, rule.Use{Column: column, Text: true, Filters: prefilters(c)})
			}
		}
		for _, condition := range c.Conditions {
			if c.Kind == usage.Upsert {
				more = append(more, rule.Use{Column: condition.Column, Key: true})
			} else if condition.Operator != predicate.Other && !c.Postfilter {
				more = append(more, rule.Use{Column: condition.Column, Operators: []predicate.Operator{condition.Operator}})
			}
		}
		list = rule.Union(list, more)
	}
	return list
}

func (t *Table) searchUse(c Call) rule.Use {
	// pylance returns twice the cosine distance from a compressed index.
	u := rule.Use{Column: c.Column, ExactDistances: c.Range || c.Pylance && c.Metric == string(lance.Cosine)}
	if t.provesMetric(c) {
		u.Metrics = []string{c.Metric}
	}
	if c.MinLimit > 0 {
		u.Limits = []int64{c.MinLimit, c.MaxLimit}
	}
	u.Filters = slices.DeleteFunc(prefilters(c), func(column string) bool {
		_, refusal := planner.FilterColumn(t.schema, column)
		return refusal != nil
	})
	return u
}

func prefilters(c Call) (columns []string) {
	for _, condition := range c.Conditions {
		if !c.Postfilter {
			columns = append(columns, condition.Column)
		}
	}
	return columns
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

// with returns a sorted copy of a set that has one more member.
func with[T ~string](set []T, member T) []T {
	if slices.Contains(set, member) {
		return set
	}
	return slices.Sorted(slices.Values(append([]T{member}, set...)))
}
