package admission

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// checkGoal makes the checks of a request's recall, size and filter columns that need no table.
func checkGoal(p *plan) error {
	goal := p.asked()
	if refusal := indextype.CheckGoal(p.sub.Mutation, goal); refusal != nil {
		return refusal
	}
	if goal.Binding() && p.onlyOthers {
		return refuse.New(refuse.CodeInvalid, "only lancemaster workers can meet a recall target, a size bound or a filter, and none is registered",
			remedy.Run("ask without them, or start one with", remedy.Lancemaster("worker")))
	}
	goal.NoWorse = p.sub.Mutation == mutation.Replace && p.sub.Actor == job.ActorSystem
	goal.NoFilters = p.declinesFilters()
	p.spec.Goal = goal
	return nil
}

// asked is the goal as the request states it.
func (p *plan) asked() indextype.Goal {
	goal := indextype.Goal{Recall: p.sub.Recall, MaxSize: p.sub.MaxSize, MaxShare: p.sub.MaxShare}
	if len(p.sub.Filters) > 0 {
		goal.Filters = p.sub.Filters
	}
	return goal
}

// declinesFilters reports whether a person's request has an empty list of filter columns, where it would inherit some.
func (p *plan) declinesFilters() bool {
	inherits := p.sub.Mutation == mutation.Replace || p.sub.Mutation == mutation.Check
	return inherits && p.sub.Actor != job.ActorSystem && p.sub.Filters != nil && len(p.sub.Filters) == 0
}

// leavesChoice reports whether the worker may choose the index, as far as the request and the cluster say.
func (p *plan) leavesChoice() bool {
	return p.workers && indextype.LeavesChoice(p.sub.IndexType, p.sub.Properties)
}

// rebuildGoal completes the goal of a REPLACE. A person's is held to that of the old index, unless it says how to build it.
// A recall and filter columns that it names take the place of the old ones.
func (s *Service) rebuildGoal(p *plan, d *lance.Dataset, old lance.Index, vectors bool) error {
	// A target may change the type of a vector index. The type of another one says which queries it answers.
	p.spec.Goal.Choose = p.leavesChoice() && p.asked().Binding() && (old.Vector() || vectors)
	if p.onlyOthers {
		return nil
	}
	if p.sub.Actor == job.ActorSystem {
		return s.followEarlierChoice(p, old)
	}
	qualities, err := s.qualities(p, d)
	if err != nil {
		return err
	}
	kept := planner.QualityOf(qualities, old.Name).Goal
	if p.sub.Filters == nil && len(kept.Filters) > 0 && (p.leavesChoice() || p.sub.Recall != 0) {
		p.spec.Goal.Filters = kept.Filters
		p.spec.Goal.InheritedFilters = true
	}
	if p.sub.Recall == 0 {
		p.inheritTarget(kept, old)
	}
	return nil
}

// followEarlierChoice holds a new choice only to its target, if the old index was a worker's choice, too. What that had
// beyond the target was nobody's wish. A graph that has missed the target is not built again.
func (s *Service) followEarlierChoice(p *plan, old lance.Index) error {
	stored, err := s.state.TableRecord(p.target.TableKey())
	if err != nil {
		return err
	}
	if st := stored.PlannerStatus().Clone().Index(old.Name); st != nil && st.Quality.Goal.Choose && p.spec.Goal.Choose {
		p.spec.Goal.NoWorse = false
		p.spec.Goal.SkipGraphs = st.Quality.RulesOutGraphs(p.sub.Recall)
	}
	return nil
}

// inheritTarget holds a rebuild that names no recall to the goal of the old index, or says that it is not.
func (p *plan) inheritTarget(kept indextype.Goal, old lance.Index) {
	goal := &p.spec.Goal
	if len(goal.Filters) > 0 && !p.leavesChoice() {
		goal.Recall = kept.Recall
	} else if kept.Recall != 0 && !p.leavesChoice() {
		p.detail = fmt.Sprintf("%s has the recall target %g, which this build need not meet, as it names a type or parameters;"+
			" to insist on it, add --recall %[2]g", old.Name, kept.Recall)
	}
	if !kept.Binding() || !p.leavesChoice() {
		return
	}
	goal.Inherited = true
	goal.Recall = kept.Recall
	*goal = goal.WithBound(cmp.Or(goal.Bound(), kept.Bound()))
	if kept.Choose && len(goal.Filters) > 0 { // the usual number of partitions would miss the target
		goal.Choose = true
	}
	for _, metric := range p.sub.Properties { // the only one; what was chosen for another metric may not suit it
		goal.Choose = goal.Choose || kept.Choose && !strings.EqualFold(metric, string(old.Metric))
	}
	if goal.Choose && !p.asked().Binding() && old.Type.Estimates() { // nobody has asked for another kind
		*goal = goal.WithBound(cmp.Or(goal.Bound(), indextype.BelowColumn()))
	}
	if kept.Recall != 0 && !goal.Choose {
		p.detail = fmt.Sprintf("%s keeps its type and its recall target; to let the worker choose the type, add --recall %g", old.Name, kept.Recall)
	}
}

func (s *Service) qualities(p *plan, d *lance.Dataset) ([]planner.IndexQuality, error) {
	stored, err := s.state.TableRecord(p.target.TableKey())
	if err != nil {
		return nil, err
	}
	return planner.Qualities(s.ruleOf(p), d, stored.PlannerStatus()), nil
}

func (s *Service) ruleOf(p *plan) (rule *rule.Rule) {
	s.state.Read(func(l *job.Live) { rule = l.RuleInForce(p.target) })
	return rule
}

// defineType fills in the type and the properties. With a choice they are a guess.
func defineType(p *plan, column indextype.Column) *refuse.Refusal {
	asked := p.sub.IndexType
	p.column = column
	if p.spec.Goal.Choose {
		p.choices = indextype.Choices(asked, p.sub.Properties, column, p.settings)
	}
	if len(p.choices) > 0 {
		asked = string(p.choices[0])
		column.Rows = column.RowsFor(p.choices[0])
	}
	kind, properties, refusal := indextype.Choose(asked, p.sub.Properties, column, p.settings, p.workers)
	if refusal != nil && p.spec.Goal.Choose && indextype.LacksOnlyRows(p.sub.Properties, column, p.settings) {
		refusal.Message = "the table has no rows, and a vector index needs at least one"
		refusal.Step = remedy.Do("write some first")
	}
	if refusal != nil {
		return refusal
	}
	if refusal := p.spec.Define(kind, properties, p.sub.Properties, column, p.settings); refusal != nil {
		return refusal
	}
	return job.CheckGoalFits(p.spec)
}
