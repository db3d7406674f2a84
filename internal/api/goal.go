package api

import (
	"maps"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// SetGoal puts a goal into a request for one build.
func SetGoal(s *intake.Submission, g rule.IndexGoal) {
	var x rule.Index
	g.Set(&x)
	s.Recall = x.Recall
	s.MaxSize, s.MaxShare = x.MaxSize, x.MaxShare
	s.Filters = g.Filters
	if len(x.Set) > 0 {
		given := x.Properties()
		maps.Copy(given, s.Properties)
		s.Properties = given
	}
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

func (t Table) schema() rule.Schema {
	s := rule.Schema{VectorIndexes: t.vectorIndexes(), CheckFilter: t.checkFilter}
	for path, vector := range t.columns() {
		if !vector {
			s.ScalarColumns = append(s.ScalarColumns, path)
		}
	}
	return s
}

// Columns returns a manifest that has only the table's fields, to resolve paths in.
func (t Table) Columns() *lance.Dataset {
	d := &lance.Dataset{Version: t.Version}
	for _, f := range t.Fields {
		d.Fields = append(d.Fields, lance.Field{ID: f.ID, ParentID: f.ParentID, Name: f.Name, LogicalType: f.Type})
	}
	return d
}

func (t Table) checkFilter(column string) *refuse.Refusal {
	_, refusal := planner.FilterColumn(t.Columns(), column)
	return refusal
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
