package admission

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

// takeMandate refuses a job that is to keep to its table's rule and does not, and notes what it relies on.
func (p *plan) takeMandate() *refuse.Refusal {
	if !p.keepsToRule() {
		return nil
	}
	m := p.newMandate()
	rec := &job.Record{State: job.StatePending, Target: p.target, Spec: p.spec}
	rec.Spec.Mandate = m
	inForce := rec.Excerpt(p.rules.RuleFor(rec))
	m.Rule = p.assumedRule(rec, inForce)
	if refusal := transition.CheckAdmission(p.rules, rec); refusal != nil {
		if p.retries != nil {
			return job.NotRetried(p.retries, refusal.Code, p.rules.Forbids(rec), remedy.Do("to do it anyway, submit a new job"))
		}
		return refusal
	}
	m.Rule, m.AutoCleanup = inForce, p.autoCleanup
	p.spec.Mandate = m
	return nil
}

func (p *plan) newMandate() *job.Mandate {
	names := p.found.OtherNames(p.rules.Catalogs)
	return &job.Mandate{
		AnyHour:    p.sub.Mandate.AnyHour || !p.spec.OfRule() && !p.spec.HeedRules,
		OtherNames: names[:min(len(names), job.MaxOtherNames)], UncertainName: p.found.Doubt != "" || len(names) > job.MaxOtherNames,
	}
}

// keepsToRule reports whether the job gets a mandate. The planner's dry runs may be for rules that are not in force.
func (p *plan) keepsToRule() bool {
	if p.sub.DryRun && p.sub.Actor == job.ActorSystem {
		return false
	}
	return p.spec.OfRule() || p.spec.HeedRules || p.spec.Reclaim || p.protection != nil
}

// assumedRule returns the rule as the request takes it to be. The job must pass what the rule in force adds to that.
func (p *plan) assumedRule(rec *job.Record, inForce rule.Rule) rule.Rule {
	switch old := p.retries; {
	case p.spec.HeedRules: // it overrides nothing, but may name its reader
		return rule.Rule{OldestReader: inForce.OldestReader}
	case !p.spec.OfRule():
		return inForce
	case old == nil:
		return rec.Excerpt(&p.sub.Mandate.Rule)
	case old.Spec.Mandate != nil: // a retry has taken all else from the rule in force
		inForce.Indexes, inForce.Learned = old.Spec.Mandate.Rule.Indexes, old.Spec.Mandate.Rule.Learned
	case old.Spec.Mutation.Builds() && (inForce.Tables != old.Spec.Origin.Rule || inForce.UpdatedAt > old.CreatedAt):
		inForce.Indexes = []rule.Index{{}} // nobody knows which index it asked for
	}
	return inForce
}
