package transition

import (
	"fmt"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// ruleView is what changed rules depend on.
type ruleView interface {
	Cluster() job.Cluster
	Rules() []*rule.Rule
	Catalog(name string) *catalog.Catalog
	Settings() settings.Settings
}

// TryRules returns what given rules would change, or why they would be refused.
func TryRules(v ruleView, put []rule.Rule) ([]job.RuleChange, *refuse.Refusal) {
	change, refusal := changeRules(v, job.ChangeRules{Put: put})
	return append([]job.RuleChange{}, change.Rules...), refusal
}

// ruleAt refuses to change a rule that is not as the caller has seen it.
func ruleAt(old *rule.Rule, tables string, expected *times.Millis) *refuse.Refusal {
	if expected == nil || old == nil && *expected == 0 || old != nil && old.UpdatedAt == *expected {
		return nil
	}
	return rule.ChangedMeanwhile(tables)
}

// changeRules changes rules together: all or none. One that says the same as before stays as it is.
func changeRules(v ruleView, c job.ChangeRules) (job.Change, *refuse.Refusal) {
	var change job.Change
	next := map[string]*rule.Rule{}
	given := map[string]bool{}
	for _, r := range v.Rules() {
		next[r.Tables] = r
	}
	set := func(tables string, r *rule.Rule) {
		change.Rules = append(change.Rules, job.RuleChange{Tables: tables, Old: next[tables], New: r, At: c.At, Actor: c.Actor})
		if r == nil {
			delete(next, tables)
		} else {
			next[tables] = r
		}
	}
	for _, tables := range c.Remove {
		if next[tables] == nil {
			return job.Change{}, refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no rule for %+q", safetext.Clipped(tables)), remedy.Run("see", remedy.Lancemaster("rule", "list")))
		}
		set(tables, nil)
		given[tables] = true
	}
	for _, ru := range c.Put {
		r, refusal := rule.Check(ru)
		if refusal != nil {
			return job.Change{}, refusal
		}
		if refusal := r.CheckDeadline(); refusal != nil {
			return job.Change{}, refusal
		}
		for _, word := range r.Never { // an older master would refuse a kind that it does not know
			kind, _ := mutation.Parse(word)
			if refusal := mutation.CheckLevel(v.Cluster().Level, kind); refusal != nil {
				return job.Change{}, refusal
			}
		}
		name, _, _ := strings.Cut(r.Tables, "/")
		if catalog := v.Catalog(name); catalog == nil || catalog.Root == "" {
			return job.Change{}, refuse.New(refuse.CodeNotFound, fmt.Sprintf("%+q is under no catalog that has a root", safetext.Clipped(r.Tables)), remedy.Run("see", remedy.Lancemaster("catalog", "list")))
		}
		if least := job.LeastRetention(v.Cluster().Level, v.Settings()); r.KeepVersions != 0 && r.KeepVersions < least {
			return job.Change{}, refuse.With(refuse.CodeInvalid, fmt.Sprintf("the rule for %+q keeps versions for %s; jobs may need those of the last %s", safetext.Clipped(r.Tables), r.KeepVersions, least),
				keepLonger(v.Cluster().Level))
		}
		if given[r.Tables] {
			return job.Change{}, refuse.Invalid("the rule for %+q is given twice", safetext.Clipped(r.Tables))
		}
		given[r.Tables] = true
		if rule.Same(&r, next[r.Tables]) {
			continue
		}
		if refusal := ruleAt(next[r.Tables], r.Tables, c.Expected); refusal != nil {
			return job.Change{}, refusal
		}
		r.UpdatedAt = c.At
		r.UpdatedBy = c.Actor
		set(r.Tables, &r)
	}
	if len(next) > rule.MaxRules {
		return job.Change{}, refuse.Invalid("a cluster has at most %d rules", rule.MaxRules).
			Then(remedy.Do("let one with ** stand for many"))
	}
	change.Answer = job.Answer{Existing: len(change.Rules) == 0, Count: len(change.Rules)}
	return change, nil
}
