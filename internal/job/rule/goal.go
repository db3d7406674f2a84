package rule

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// IndexGoal is what a command or a form says of vector indexes. What is nil stays, and a zero value brings back the default.
type IndexGoal struct {
	Recall   *float64 `json:"recall,omitzero" doc:"0 brings back the default"`
	MaxSize  *int64   `json:"max_size,omitzero" doc:"in bytes; 0 brings back the default"`
	MaxShare *float64 `json:"max_share,omitzero" doc:"in place of max_size: a share of the column; max_size also takes it, as 25%"`
	Metric   *string  `json:"metric,omitzero" doc:"an empty one brings back the default"`

	Filters []string `json:"filters,omitzero" doc:"columns by which queries filter; an empty list: none"`
}

// IsZero reports whether the goal changes nothing.
func (g IndexGoal) IsZero() bool {
	return g.Recall == nil && g.MaxSize == nil && g.MaxShare == nil && g.Metric == nil && g.Filters == nil
}

// HasBound reports whether it sets or removes the size bound.
func (g IndexGoal) HasBound() bool { return g.MaxSize != nil || g.MaxShare != nil }

// Bound returns that.
func (g IndexGoal) Bound() indextype.SizeBound {
	return indextype.SizeBound{Bytes: *cmp.Or(g.MaxSize, new(int64)), Share: *cmp.Or(g.MaxShare, new(float64))}
}

// WithBound returns a copy that sets one, or removes it if that is zero.
func (g IndexGoal) WithBound(b indextype.SizeBound) IndexGoal {
	g.MaxSize = &b.Bytes
	g.MaxShare = nil
	if b.Share != 0 {
		g.MaxSize = nil
		g.MaxShare = &b.Share
	}
	return g
}

// Schema is what a goal needs to know of a table.
type Schema struct {
	ScalarColumns []string
	VectorIndexes []Index // the table's own, as a rule asks for them; without any, one on its only vector column
	// CheckFilter refuses a column by which the table's queries cannot filter. It is nil if the table is not known.
	CheckFilter func(column string) *refuse.Refusal
}

func (s Schema) checkFilter(column string) *refuse.Refusal {
	if s.CheckFilter == nil {
		return nil
	}
	return s.CheckFilter(column)
}

func (g IndexGoal) setsAny() bool {
	return g.Recall != nil && *g.Recall != 0 || !g.Bound().IsZero() || g.Metric != nil && *g.Metric != "" || len(g.Filters) > 0
}

// Set changes one index.
func (g IndexGoal) Set(x *Index) {
	if g.Recall != nil {
		x.Recall = *g.Recall
	}
	if g.HasBound() {
		*x = x.WithBound(g.Bound())
	}
	if g.Filters != nil {
		x.Filters = append([]string(nil), g.Filters...)
	}
	if g.Metric != nil {
		x.Set = slices.DeleteFunc(slices.Clone(x.Set), func(pair string) bool { return strings.HasPrefix(strings.ToLower(pair), "metric=") })
		if *g.Metric != "" {
			x.Set = append(x.Set, "metric="+*g.Metric)
		}
	}
}

// SetDefaults gives each vector index of a rule the parts of the goal that it does not set itself.
func (g IndexGoal) SetDefaults(r *Rule) *refuse.Refusal {
	own := r.Indexes
	if refusal := g.apply(r, Schema{}); refusal != nil {
		return refusal.Then(remedy.Do("add the vector column, as in indexes: [vector]"))
	}
	for i, x := range own {
		to := &r.Indexes[i]
		to.Recall = cmp.Or(x.Recall, to.Recall)
		*to = to.WithBound(cmp.Or(x.Bound(), to.Bound()))
		if x.Filters != nil {
			to.Filters = x.Filters
		}
		if x.Properties()["metric"] != "" {
			to.Set = x.Set
		}
	}
	return nil
}

// apply changes the indexes of a rule that are or may be for vectors. A rule that asks for none begins to ask for those of
// the schema, which is empty for a pattern and for a table that is yet to come.
func (g IndexGoal) apply(r *Rule, schema Schema) *refuse.Refusal {
	vector := func(x Index) bool {
		return x.MayBeVector() && !slices.ContainsFunc(schema.ScalarColumns, func(column string) bool { return strings.EqualFold(column, x.Column) })
	}
	for _, column := range g.Filters {
		if refusal := schema.checkFilter(column); refusal != nil {
			return refusal
		}
	}
	r.Indexes = slices.Clone(r.Indexes)
	if g.setsAny() && !slices.ContainsFunc(r.Indexes, vector) {
		if len(schema.VectorIndexes) == 0 {
			return refuse.With(refuse.CodeInvalid, fmt.Sprintf("recall, size, metric and filters are for a vector index, and the rule for %s asks for none", r.Tables),
				"add the vector column to the rule's indexes, as with: --index COLUMN")
		}
		r.Indexes = append(r.Indexes, schema.VectorIndexes...)
	}
	for i := range r.Indexes {
		if vector(r.Indexes[i]) {
			g.Set(&r.Indexes[i])
		}
	}
	return nil
}
