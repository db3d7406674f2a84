package planlog

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
)

// readFilters collects the conditions of a plan. A scan shows the whole filter with quoted values. Only where none does are the
// conditions put together from the parts that indexes and FilterExec nodes apply.
func (q *Query) readFilters(nodes []*node) {
	var whole, parts []predicate.Condition
	seen := map[string]bool{} // a batch repeats its filter for each query vector
	for _, n := range nodes {
		if seen[string(n.text)] {
			continue
		}
		seen[string(n.text)] = true
		switch {
		case n.isScan():
			full, _ := n.filters()
			whole = append(whole, predicate.Logical(full)...)
			q.Verbatim = predicate.Sorted(append(q.Verbatim, predicate.Verbatim(full)...))
		case n.isIndexQuery():
			parts = append(parts, q.readIndexQuery(n)...)
		case n.is("FilterExec") && n.isFreeText():
			below := n.all(nil)
			conditions := q.readFilter(n, columnsRead(below))
			if len(conditions) > 0 && slices.ContainsFunc(below, (*node).isSearch) {
				q.Postfilter = true
				q.Conditions = append(q.Conditions, conditions...)
			} else {
				parts = append(parts, conditions...)
			}
		}
	}
	if len(whole) == 0 {
		whole = parts
	}
	q.Conditions = predicate.Sorted(slices.DeleteFunc(append(q.Conditions, whole...), func(c predicate.Condition) bool { return isVirtual(c.Column) }))
	q.OtherFilter = q.Kind == Search && len(q.Conditions)+len(q.Verbatim) == 0 && slices.ContainsFunc(nodes, limitsRows)
	q.Indexed = sorted(q.Indexed)
	q.ScalarIndexes = sorted(q.ScalarIndexes)
}

// limitsRows reports whether a node is a scan with a filter, or a search of an index that has the passing rows as a second input.
func limitsRows(n *node) bool {
	if n.is("ANNSubIndex") {
		return len(n.children) > 1
	}
	full, _ := n.filters()
	return n.isScan() && full != ""
}

func (q *Query) readIndexQuery(n *node) []predicate.Condition {
	conditions, names := predicate.IndexQuery(strings.TrimPrefix(string(n.text), "query="))
	q.ScalarIndexes = append(q.ScalarIndexes, names...)
	for _, c := range conditions {
		q.Indexed = append(q.Indexed, c.Column)
	}
	return conditions
}

// readFilter returns the conditions on columns that the filter's input has. Any other is a piece of a value.
func (q *Query) readFilter(n *node, input []string) []predicate.Condition {
	text := string(n.text)
	if at := strings.LastIndex(text, ", projection=["); at >= 0 {
		text = text[:at]
	}
	conditions := predicate.Physical(fetchField.ReplaceAllString(text, ""))
	if slices.Contains(conditions, predicate.Condition{Column: "_distance", Operator: predicate.Range}) {
		q.Range = true
	}
	return slices.DeleteFunc(conditions, func(c predicate.Condition) bool {
		return !slices.ContainsFunc(input, func(column string) bool { return topLevel(column) == topLevel(c.Column) })
	})
}

func topLevel(path string) string {
	name, _, _ := strings.Cut(path, ".")
	return strings.Trim(name, "`")
}
