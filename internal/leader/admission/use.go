package admission

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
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
		rescores := d != nil && d.Application().NeedsExactHits(p.spec.Column)
		goal.ExactDistances = (use.ExactDistances || rescores) && goal.Bound() != indextype.BelowColumn()
		goal.KnowsReaders = goal.Choose && s.knowsReaders(p)
		if goal.Choose && len(goal.Filters) == 0 {
			goal.Unfiltered = s.usageOf(p).Unfiltered(s.ruleOf(p), p.spec.Column, times.MillisOf(s.now()))
		}
	case p.isTried(d):
		s.takeCalls(p)
	case p.sub.Mutation == mutation.Check && d != nil:
		goal.Limits = checkedLimits(p, d, s.ruleOf(p))
	}
}

// knowsReaders reports whether a person has named the oldest reader. The table's history shows only its writers.
func (s *Service) knowsReaders(p *plan) bool {
	var level int32
	s.state.Read(func(l *job.Live) { level = l.Cluster().Level })
	r := s.ruleOf(p)
	isNamed := p.sub.OldestReader != 0 || r != nil && r.OldestReader != 0
	return isNamed && level >= job.LevelOf(indextype.Goal{KnowsReaders: true})
}

// isTried reports whether the job gives a column a scalar or full-text index for a rule: its first, or a BTREE for its BLOOMFILTER.
func (p *plan) isTried(d *lance.Dataset) bool {
	if p.sub.Origin.Rule == "" {
		return false
	}
	isStandIn := func(x lance.Index) bool { return x.Name == p.target.IndexName && x.Type == indextype.BloomFilter }
	upgrades := p.spec.IndexType.MatchesKeys() && d != nil && slices.ContainsFunc(d.Indexes, isStandIn)
	return p.sub.Mutation == mutation.Create || p.sub.Mutation == mutation.Replace && upgrades
}

func (s *Service) takeCalls(p *plan) {
	goal := &p.spec.Goal
	goal.Calls = s.ruleOf(p).CallsFor(p.spec.Column, p.spec.IndexType)
	if goal.Calls == nil {
		return
	}
	seen := s.usageOf(p).Value()
	switch {
	case p.spec.IndexType.MatchesKeys():
		goal.Calls.Whole = seen.Upserts.Proof()
		goal.Calls.Partial = seen.Upserts.Partial
		goal.Upgradable = true
	case p.spec.IndexType == indextype.NGram:
		goal.Calls.SubstringLimit = seen.SubstringLimit(p.spec.Column)
	}
}

func (s *Service) usageOf(p *plan) (seen *usage.Table) {
	s.state.Read(func(l *job.Live) { seen = job.UsageOf(l.Observed(), l.Catalogs(), p.target) })
	return seen
}

// guardKeys is for the indexes of a rule whose type nobody has named. mayLoseRows says that the application's Lance is too old to upsert
// through one, or is not known.
func (s *Service) guardKeys(p *plan, mayLoseRows bool) error {
	if !mayLoseRows || p.sub.Origin.Rule == "" {
		return nil
	}
	if p.sub.Mutation != mutation.Check {
		r := s.ruleOf(p)
		chosen := p.spec.Goal.Choose && (r == nil || !r.AcceptClientBugs)
		p.spec.GuardsKeys = (p.spec.Goal.Calls != nil || chosen) && p.spec.IndexType.MatchesKeys()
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
