package admission

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func checkQueries(p *plan) error {
	if len(p.sub.Queries) > 0 && p.sub.Mutation != mutation.Check {
		return invalid("leave them out", "queries go with CHECK only, not with %s", p.sub.Mutation)
	}
	return nil
}

// takeQueries keeps the caller's own vectors for a CHECK. They are for one index: the named one, else the only one that
// they fit.
func takeQueries(p *plan, d *lance.Dataset) error {
	if len(p.sub.Queries) == 0 {
		return nil
	}
	given := len(p.sub.Queries[0])
	var fit, others []string
	for _, x := range d.Indexes {
		switch n := dimension(d, x); {
		case n == 0 || p.target.IndexName != "" && x.Name != p.target.IndexName:
		case n == given:
			fit = append(fit, x.Name)
		default:
			others = append(others, fmt.Sprintf("%s has %d", x.Name, n))
		}
	}
	slices.Sort(fit) // an index is listed once for each segment
	slices.Sort(others)
	switch fit, others = slices.Compact(fit), slices.Compact(others); {
	case len(fit) > 1:
		return invalid("name one of them", "the queries fit several indexes: %s", strings.Join(fit, ", "))
	case len(fit) == 0 && len(others) > 0:
		return invalid("give vectors of the same model as the column's", "the queries have %d dimensions, and %s", given, strings.Join(others, ", "))
	case len(fit) == 0 && p.target.IndexName != "":
		return invalid("leave them out", "queries are for a vector index, and %q is none", p.target.IndexName)
	case len(fit) == 0:
		return invalid("leave them out", "queries are for a vector index, and the table has none")
	}
	queries, refusal := intake.EncodeQueries(p.sub.Queries, given)
	if refusal != nil {
		return refusal
	}
	p.target.IndexName, p.spec.Queries = fit[0], queries
	return nil
}

// dimension is that of the vectors that an index finds, or 0.
func dimension(d *lance.Dataset, x lance.Index) int {
	if !x.Vector() || len(x.FieldIDs) == 0 {
		return 0
	}
	column, err := d.Column(d.PathOf(x.FieldIDs[0]))
	if err != nil {
		return 0
	}
	return int(max(column.Type().Dimension, lance.ParseLogicalType(column.Items).Dimension))
}
