package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// IndexGoal is what a command or a form says of vector indexes. What is nil stays, and a zero value brings back the default.
type IndexGoal struct {
	Recall  *float64
	MaxSize *int64
	Metric  *string
}

func (g IndexGoal) setsAny() bool {
	return g.Recall != nil && *g.Recall != 0 || g.MaxSize != nil && *g.MaxSize != 0 || g.Metric != nil && *g.Metric != ""
}

// Set changes one index.
func (g IndexGoal) Set(x *rule.Index) {
	if g.Recall != nil {
		x.Recall = *g.Recall
	}
	if g.MaxSize != nil {
		x.MaxSize = *g.MaxSize
	}
	if g.Metric != nil {
		x.Set = slices.DeleteFunc(slices.Clone(x.Set), func(pair string) bool { return strings.HasPrefix(strings.ToLower(pair), "metric=") })
		if *g.Metric != "" {
			x.Set = append(x.Set, "metric="+*g.Metric)
		}
	}
}

// Ask puts the goal into a request for one build.
func (g IndexGoal) Ask(s *job.Submission) {
	var x rule.Index
	g.Set(&x)
	s.Recall, s.MaxSize = x.Recall, x.MaxSize
	if len(x.Set) > 0 {
		given := x.Properties()
		maps.Copy(given, s.Properties)
		s.Properties = given
	}
}

// Apply changes the indexes of a rule that are or may be for vectors. A rule for one table that asks for none begins to
// ask for those that the table has, or else for one on its only vector column.
func (g IndexGoal) Apply(r *rule.Rule, inspect func(table string) (Table, error)) error {
	if g == (IndexGoal{}) {
		return nil
	}
	vector := rule.Index.MayBeVector
	if !r.Pattern() && g.setsAny() {
		if t, err := inspect(r.Tables); err == nil { // else it may not be there yet
			vector = func(x rule.Index) bool { return x.MayBeVector() && !t.hasScalar(x.Column) }
			if !slices.ContainsFunc(r.Indexes, vector) {
				r.Indexes = append(r.Indexes, t.vectorIndexes()...)
			}
		}
	}
	if g.setsAny() && !slices.ContainsFunc(r.Indexes, vector) {
		return problem(refuse.CodeInvalid, fmt.Sprintf("recall, size and metric are for a vector index, and the rule for %s asks for none", r.Tables),
			"add the vector column to the rule's indexes, as with: --index COLUMN")
	}
	for i := range r.Indexes {
		if vector(r.Indexes[i]) {
			g.Set(&r.Indexes[i])
		}
	}
	return nil
}

// columns says of each column, by its path, whether it holds vectors.
func (t Table) columns() map[string]bool {
	paths, lists, vector := map[int32]string{}, map[int32]bool{}, map[string]bool{}
	for _, f := range t.Fields { // parents come first
		path := strings.TrimPrefix(paths[f.ParentID]+"."+f.Name, ".")
		if lists[f.ParentID] {
			path = paths[f.ParentID]
		}
		paths[f.ID], lists[f.ID], vector[path] = path, strings.HasSuffix(f.Type, "list"), lance.ParseLogicalType(f.Type).Dimension > 0
	}
	return vector
}

func (t Table) hasScalar(column string) bool {
	for path, vector := range t.columns() {
		if !vector && strings.EqualFold(path, column) {
			return true
		}
	}
	return false
}

// vectorIndexes are the table's own, as a rule asks for them; without any, one on its only vector column.
func (t Table) vectorIndexes() (indexes []rule.Index) {
	var columns []string
	for path, vector := range t.columns() {
		if vector {
			columns = append(columns, path)
		}
	}
	for _, x := range t.Indexes {
		if !slices.Contains(columns, x.Path) || slices.ContainsFunc(indexes, func(r rule.Index) bool { return r.IndexName() == x.Name }) {
			continue
		}
		asked := rule.Index{Column: x.Path}
		if asked.IndexName() != x.Name {
			asked.Name = x.Name
		}
		if x.Metric != "" { // so that a lost index comes back for the same queries
			asked.Set = []string{"metric=" + x.Metric}
		}
		indexes = append(indexes, asked)
	}
	if len(indexes) == 0 && len(columns) == 1 {
		indexes = []rule.Index{{Column: columns[0]}}
	}
	return indexes
}
