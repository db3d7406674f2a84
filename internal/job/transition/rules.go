package transition

import (
	"fmt"
	"maps"
	"slices"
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
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// ruleView is what changed rules depend on.
type ruleView interface {
	Cluster() job.Cluster
	Rules() []*rule.Rule
	Observed() usage.Tables
	Catalog(name string) *catalog.Catalog
	Settings() settings.Settings
}

// TryRules returns what given rules would change in a list of the rules, or why they would be refused.
func TryRules(v ruleView, put []rule.Rule) ([]job.RuleChange, *refuse.Refusal) {
	change, refusal := changeRules(v, spellLearned(v, job.ChangeRules{Put: put}))
	before := v.Observed().Shown(v.Rules())
	after := v.Observed().After(change.Observed).Shown(rulesAfter(v.Rules(), change.Rules))
	changes := []job.RuleChange{}
	for _, given := range put {
		r, _ := rule.Check(given)
		c := job.RuleChange{Tables: r.Tables, Old: rule.Find(before, r.Tables), New: rule.Find(after, r.Tables)}
		if c.New != nil && (!rule.Same(c.Old, c.New) || c.Old.IsImplied() != c.New.IsImplied()) {
			changes = append(changes, c)
		}
	}
	return changes, refusal
}

// ruleAt refuses to change a rule that is not as the caller has seen it.
func ruleAt(old *rule.Rule, tables string, expected *times.Millis) *refuse.Refusal {
	if expected == nil || old == nil && *expected == 0 || old != nil && old.UpdatedAt == *expected {
		return nil
	}
	return rule.ChangedMeanwhile(tables)
}

// draft is the rules and the observations while a command changes them.
type draft struct {
	job.Change
	by       job.Header
	rules    map[string]*rule.Rule
	observed usage.Tables // before the command
}

func newDraft(v ruleView, by job.Header) *draft {
	d := &draft{by: by, rules: map[string]*rule.Rule{}, observed: v.Observed()}
	for _, r := range v.Rules() {
		d.rules[r.Tables] = r
	}
	return d
}

// set stores a rule, or removes it if it is nil.
func (d *draft) set(tables string, r *rule.Rule) {
	d.Rules = append(d.Rules, job.RuleChange{Tables: tables, Old: d.rules[tables], New: r, At: d.by.At, Actor: d.by.Actor})
	if r == nil {
		delete(d.rules, tables)
	} else {
		d.rules[tables] = r
	}
}

// has reports whether a rule is stored just so.
func (d *draft) has(r *rule.Rule) bool {
	old := d.rules[r.Tables]
	return rule.Same(r, old) && r.Implied == old.Implied
}

func (d *draft) put(r rule.Rule) {
	r.UpdatedAt = d.by.At
	r.UpdatedBy = d.by.Actor
	d.set(r.Tables, &r)
}

func (d *draft) sorted() (list []rule.Rule) {
	for _, tables := range slices.Sorted(maps.Keys(d.rules)) {
		list = append(list, *d.rules[tables])
	}
	return list
}

// remove takes a rule away. An implied one stands for what was learned, so that goes with it.
func (d *draft) remove(tables string) *refuse.Refusal {
	old := d.rules[tables]
	table := (&rule.Rule{Tables: tables}).Table()
	if old == nil && d.observed.Of(table) == nil {
		return refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no rule for %+q", safetext.Clipped(tables)), remedy.Run("see", remedy.Lancemaster("rule", "list")))
	}
	if old == nil || old.IsImplied() {
		d.see(table, nil)
	}
	if old != nil {
		d.set(tables, nil)
	}
	return nil
}

// changeRules changes rules together: all or none. One that says the same as before stays as it is.
func changeRules(v ruleView, c job.ChangeRules) (job.Change, *refuse.Refusal) {
	d := newDraft(v, c.Header)
	for _, tables := range c.Remove {
		if refusal := d.remove(tables); refusal != nil {
			return job.Change{}, refusal
		}
	}
	for _, table := range c.Forget {
		d.see(table, nil)
	}
	put, refusal := checkRules(v, c)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if v.Cluster().Level >= usage.Level {
		put = d.takeLearned(put)
	}
	for _, r := range put {
		if d.has(&r) {
			continue
		}
		if refusal := ruleAt(d.rules[r.Tables], r.Tables, c.Expected); refusal != nil && !d.implies(&r) {
			return job.Change{}, refusal
		}
		d.put(r)
	}
	d.dropImplied()
	if len(rule.Written(d.sorted())) > rule.MaxRules || len(d.rules) > 2*rule.MaxRules {
		return job.Change{}, refuse.Invalid("a cluster has at most %d rules", rule.MaxRules).
			Then(remedy.Do("let one with ** stand for many"))
	}
	return d.finish()
}

// checkRules returns those to put in their stored spelling.
func checkRules(v ruleView, c job.ChangeRules) (put []rule.Rule, _ *refuse.Refusal) {
	for _, ru := range c.Put {
		r, refusal := rule.Check(ru)
		if refusal != nil {
			return nil, refusal
		}
		if refusal := r.CheckDeadline(); refusal != nil {
			return nil, refusal
		}
		for _, word := range r.Never { // an older master would refuse a kind that it does not know
			kind, _ := mutation.Parse(word)
			if refusal := mutation.CheckLevel(v.Cluster().Level, kind); refusal != nil {
				return nil, refusal
			}
		}
		if refusal := checkRooted(v, r.Tables); refusal != nil {
			return nil, refusal
		}
		if least := leastRetention(v.Cluster().Level, v.Settings()); r.KeepVersions != 0 && r.KeepVersions < least {
			return nil, refuse.With(refuse.CodeInvalid, fmt.Sprintf("the rule for %+q keeps versions for %s; jobs may need those of the last %s", safetext.Clipped(r.Tables), r.KeepVersions, least),
				keepLonger)
		}
		if slices.Contains(c.Remove, r.Tables) || rule.Find(put, r.Tables) != nil {
			return nil, refuse.Invalid("the rule for %+q is given twice", safetext.Clipped(r.Tables))
		}
		put = append(put, r)
	}
	return put, nil
}

func checkRooted(v ruleView, tables string) *refuse.Refusal {
	name, _, _ := strings.Cut(tables, "/")
	if catalog := v.Catalog(name); catalog == nil || catalog.Root == "" {
		return refuse.New(refuse.CodeNotFound, fmt.Sprintf("%+q is under no catalog that has a root", safetext.Clipped(tables)), remedy.Run("see", remedy.Lancemaster("catalog", "list")))
	}
	return nil
}
