package transition

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// maxClosedHours is the longest list that a command can have. The dispatcher stops the jobs of any further hours.
const maxClosedHours = 256

// PrepareRules returns the command as the leader journals it, and the jobs that it would forbid now.
func PrepareRules(c job.ChangeRules, l *job.Live) (job.ChangeRules, []job.ForbiddenJob, *refuse.Refusal) {
	c = spellLearned(l, c)
	change, refusal := changeRules(l, c)
	if refusal != nil || change.Answer.Existing {
		return c, nil, refusal
	}
	rules := rulesAfter(l.Rules(), change.Rules)
	book := job.Rulebook{Rules: rules, Catalogs: l.Catalogs(), Observed: l.Observed().After(change.Observed), ClosedHours: job.ClosedHours(rules, c.At.Time())}
	c.ClosedHours = book.ClosedHours[:min(len(book.ClosedHours), maxClosedHours)]
	return c, book.Forbidden(l), nil
}

func rulesAfter(before []*rule.Rule, changes []job.RuleChange) []*rule.Rule {
	after := slices.Clone(before)
	for _, c := range changes {
		after = slices.DeleteFunc(after, func(r *rule.Rule) bool { return r.Tables == c.Tables })
		if c.New != nil {
			after = append(after, c.New)
		}
	}
	return after
}

// stopForbidden cancels the jobs that changed rules forbid, in the same step. Below MandateLevel it only names them, and
// leaves them to the dispatcher.
func stopForbidden(c *job.Change, v job.View, p job.Position, cause job.ChangeRules) {
	if len(c.Rules)+len(c.Observed) == 0 {
		return
	}
	book := job.Rulebook{Rules: rulesAfter(v.Rules(), c.Rules), Catalogs: v.Catalogs(), Observed: v.Observed().After(c.Observed), ClosedHours: cause.ClosedHours}
	book.ImpliesRetention = v.Cluster().Level < rule.RetentionLevel
	c.Answer.Forbidden = book.Forbidden(v)
	if v.Cluster().Level < job.MandateLevel {
		return
	}
	for _, f := range c.Answer.Forbidden {
		stopped, _ := cancel(v, p, job.Stop(cause.Header, v.Job(f.Job), f.Reason)) // one that cannot be is too late
		c.Jobs = append(c.Jobs, stopped.Jobs...)
	}
}

// dispelDoubt spares a stopped build the commit that would settle it: without a permit, no lost attempt can commit.
func dispelDoubt(r *job.Record) {
	if r.Stopped && !r.MayHaveActed() {
		r.InDoubt = false
	}
}
