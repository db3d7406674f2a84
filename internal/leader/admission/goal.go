package admission

import (
	"github.com/lancemaster/lancemaster/internal/job"
)

// checkGoal makes the checks of a request's recall and size that need no table.
func checkGoal(p *plan) error {
	goal := p.asked()
	if refusal := job.CheckGoal(p.level, p.sub.Mutation, goal); refusal != nil {
		return refusal
	}
	if goal.Binding() && p.onlyOthers {
		return invalid("start one with: lancemaster worker; or ask without them",
			"only lancemaster workers can meet a recall target or a size bound, and none is registered")
	}
	if p.level >= 2 {
		goal.NoWorse = p.sub.Mutation == job.MutationReplace && p.sub.Actor == job.ActorSystem
		p.spec.Goal = goal
	}
	return nil
}

// asked is the goal as the request states it.
func (p *plan) asked() job.Goal { return job.Goal{Recall: p.sub.Recall, MaxSize: p.sub.MaxSize} }

// leavesChoice reports whether the worker may choose the index, as far as the request and the cluster say.
func (p *plan) leavesChoice() bool {
	return p.level >= 2 && p.workers && job.LeavesChoice(p.sub.IndexType, p.sub.Properties)
}

// defineType fills in the type and the properties. With a choice they are a guess.
func defineType(p *plan, column job.Column) *job.Refusal {
	asked := p.sub.IndexType
	p.column = column
	if p.spec.Goal.Choose {
		p.choices = job.Choices(asked, p.sub.Properties, column, p.settings)
	}
	if len(p.choices) > 0 {
		asked = string(p.choices[0])
		column.Rows = column.RowsFor(p.choices[0])
	}
	kind, properties, refusal := job.ChooseIndex(asked, p.sub.Properties, column, p.settings, p.workers)
	if refusal != nil {
		return refusal
	}
	if refusal := p.spec.Define(kind, properties, p.sub.Properties, column, p.settings, p.level); refusal != nil {
		return refusal
	}
	return job.CheckGoalFits(p.spec)
}
