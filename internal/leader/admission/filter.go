package admission

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// takeFilters holds the filter columns of a job against the table, and gives them their stored spelling. A CHECK that
// names none gets those of the indexes that it measures.
func (s *Service) takeFilters(p *plan, d *lance.Dataset) error {
	goal := &p.spec.Goal
	if p.sub.Mutation == mutation.Check && p.sub.Filters == nil {
		return s.inheritCheckFilters(p, d)
	}
	if len(goal.Filters) == 0 {
		return nil
	}
	if p.sub.Mutation == mutation.Check && !slices.ContainsFunc(d.Indexes, func(x lance.Index) bool { return x.Vector() && p.checks(x.Name) }) {
		return invalid("leave them out: other indexes are exact under any filter", "filter columns go with vector indexes only, and the check has none")
	}
	var paths []string
	for _, asked := range goal.Filters {
		path, refusal := planner.FilterColumn(d, asked)
		if refusal != nil {
			return refusal
		}
		if !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	goal.Filters = paths
	return nil
}

func (s *Service) inheritCheckFilters(p *plan, d *lance.Dataset) error {
	qualities, err := s.qualities(p, d)
	var filters []string
	for _, q := range qualities {
		for _, column := range q.Filters {
			if p.checks(q.Index) && !slices.Contains(filters, column) && len(filters) < indextype.MaxFilters {
				filters = append(filters, column)
			}
		}
	}
	p.spec.Goal.Filters = filters
	p.spec.Goal.InheritedFilters = len(filters) > 0
	return err
}

// checks reports whether a CHECK measures an index.
func (p *plan) checks(index string) bool {
	return p.target.IndexName == "" || p.target.IndexName == index
}

// bindRecall gives a build with filter columns the default target if it has none, since they are a promise about a target.
func (p *plan) bindRecall() {
	if goal := &p.spec.Goal; p.sub.Mutation.Builds() && len(goal.Filters) > 0 && goal.Recall == 0 {
		goal.Recall = indextype.DefaultRecall
	}
}
