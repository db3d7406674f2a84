package admission

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// takeUse gives a build, or a check of a vector index, what the table's rule has learned of the calls on its column. The
// dataset is nil if this master cannot read it.
func (s *Service) takeUse(p *plan, d *lance.Dataset) {
	goal := &p.spec.Goal
	switch {
	case p.onlyOthers:
	case p.sub.Mutation.Builds() && p.spec.IndexType.IsVector():
		use := s.ruleOf(p).UseOf(p.spec.Column)
		goal.Limits = indextype.OtherLimits(use.Limits)
		goal.FilteredPercent = use.FilteredPercent
		rescores := d != nil && p.level >= rule.LearnedLevel && d.Application().NeedsExactHits(p.spec.Column)
		goal.ExactDistances = use.ExactDistances || rescores
	case p.sub.Mutation == mutation.Create && p.sub.Origin.Rule != "" && p.level >= indextype.TrialLevel:
		goal.Calls = s.ruleOf(p).CallsFor(p.spec.Column, p.spec.IndexType)
	case p.sub.Mutation == mutation.Check && d != nil:
		goal.Limits = checkedLimits(p, d, s.ruleOf(p))
	}
}

// guardKeys is for the indexes that nobody has named. mayLoseRows says that the application's Lance is too old to upsert
// through one, or is not known.
func (s *Service) guardKeys(p *plan, mayLoseRows bool) error {
	if !mayLoseRows || p.level < job.KeyGuardLevel || p.sub.Origin.Rule == "" {
		return nil
	}
	if p.sub.Mutation != mutation.Check {
		p.spec.GuardsKeys = p.spec.Goal.Calls != nil && p.spec.IndexType.MatchesKeys()
		return nil
	}
	stored, err := s.state.TableRecord(p.target.TableKey())
	if st := stored.PlannerStatus().Clone().Index(p.target.IndexName); st != nil {
		p.spec.GuardsKeys = st.Quality.Author == job.AuthorRule && !s.ruleOf(p).Names(st.Column)
	}
	return err
}

// checkedLimits returns those of the vector indexes that a check measures if all have the same, since a job has one list.
func checkedLimits(p *plan, d *lance.Dataset, r *rule.Rule) []int64 {
	var lists [][]int64
	for _, x := range d.Indexes {
		if !p.checks(x.Name) || len(x.FieldIDs) == 0 {
			continue
		}
		limits := indextype.OtherLimits(r.UseOf(d.PathOf(x.FieldIDs[0])).Limits)
		if x.Vector() || len(limits) > 0 { // an old manifest does not tell the type
			lists = append(lists, limits)
		}
	}
	lists = slices.CompactFunc(lists, slices.Equal)
	if len(lists) != 1 {
		return nil
	}
	return lists[0]
}
