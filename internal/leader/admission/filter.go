package admission

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// takeFilters holds the filter columns of a job against the table, and gives them their stored spelling. A CHECK that
// names none may inherit those of the indexes that it measures.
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

// inheritCheckFilters gives a check the filter columns of its vector indexes if all have the same, since a job has one list.
func (s *Service) inheritCheckFilters(p *plan, d *lance.Dataset) error {
	qualities, err := s.qualities(p, d)
	var lists [][]string
	for _, x := range d.Indexes {
		if filters := planner.QualityOf(qualities, x.Name).Filters; p.checks(x.Name) && (x.Vector() || len(filters) > 0) {
			lists = append(lists, filters)
		}
	}
	lists = slices.CompactFunc(lists, func(a, b []string) bool { return indextype.FilterKey(a) == indextype.FilterKey(b) })
	p.spec.Goal = indextype.Goal{}
	if len(lists) == 1 && len(lists[0]) > 0 {
		p.spec.Goal = indextype.Goal{Filters: lists[0], InheritedFilters: true}
	}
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
