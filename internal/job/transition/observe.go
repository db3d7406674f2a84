package transition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// observe adds reports, and stops the builds that they contradict.
func observe(v job.View, p job.Position, c job.Observe) (job.Change, *refuse.Refusal) {
	d := newDraft(v, c.Header)
	rules := v.Rules()
	for i, r := range c.Reports {
		if refusal := cmp.Or(r.Check(), checkRooted(v, r.Table)); refusal != nil {
			return job.Change{}, refusal
		}
		if slices.ContainsFunc(c.Reports[:i], func(earlier usage.Report) bool { return earlier.Table == r.Table }) {
			return job.Change{}, refuse.Invalid("the table %+q has two reports", safetext.Clipped(r.Table))
		}
		was := d.observed.Of(r.Table)
		next := was.Add(r, c.At)
		d.see(r.Table, next)
		if !was.Matters() && next.Matters() && slices.Contains(c.Adopt, r.Table) && rule.For(rules, r.Table) == nil && len(d.rules) < rule.MaxRules {
			d.put((&rule.Rule{Tables: rule.OnlyTable(r.Table)}).Following(nil))
		}
	}
	change, refusal := d.finish()
	stopForbidden(&change, v, p, job.ChangeRules{Header: c.Header})
	return change, refusal
}

func (d *draft) see(table string, seen *usage.Table) {
	if seen != d.observed.Of(table) {
		d.Observed = append(d.Observed, usage.Change{Table: table, New: seen})
	}
}

func (d *draft) finish() (job.Change, *refuse.Refusal) {
	if len(d.observed.After(d.Observed)) > usage.MaxTables {
		return job.Change{}, refuse.Invalid("a cluster keeps the observations of at most %d tables", usage.MaxTables).
			Then(remedy.Do("give tables that are alike one rule, and observe only some of them"))
	}
	d.Answer = job.Answer{Existing: len(d.Rules)+len(d.Observed) == 0, Count: len(d.Rules)}
	return d.Change, nil
}

// spellLearned says in the journal's terms what a rule for one table means if its learned uses are missing, or empty.
func spellLearned(v ruleView, c job.ChangeRules) job.ChangeRules {
	stored := newDraft(v, c.Header).rules
	c.Forget = spellForgotten(v.Observed(), c.Forget)
	c.Put = slices.Clone(c.Put)
	for i := range c.Put {
		r := &c.Put[i]
		old := stored[r.Tables]
		if !r.IsIntactCopy() || v.Cluster().Level < usage.Level {
			r.Implied = ""
		}
		switch {
		case r.Table() == "" || len(r.Learned) > 0:
		case r.Learned != nil:
			c.Forget = append(slices.Clip(c.Forget), r.Table())
			r.Learned = nil
		case old != nil:
			r.Learned = old.Learned
		}
	}
	if v.Cluster().Level < usage.Level {
		c.Forget = nil
	}
	return c
}

// spellForgotten replaces each pattern by the observed tables that fit it, since the journal has only names.
func spellForgotten(observed usage.Tables, given []string) (names []string) {
	for _, tables := range given {
		pattern := rule.Rule{Tables: tables}
		if !pattern.Pattern() || observed.Of(tables) != nil {
			names = append(names, tables)
			continue
		}
		for _, t := range observed {
			if pattern.Fits(t.Name) && !slices.Contains(names, t.Name) {
				names = append(names, t.Name)
			}
		}
	}
	return names
}

// takeLearned moves the uses out of the rules for single tables, and returns what is left to store. An implied rule is left only
// if no other fits its table, and stays implied only if it has the defaults.
func (d *draft) takeLearned(put []rule.Rule) (left []rule.Rule) {
	all := slices.Concat(put, slices.DeleteFunc(d.sorted(), func(old rule.Rule) bool { return rule.Find(put, old.Tables) != nil }))
	for _, r := range put {
		if table := r.Table(); table != "" && len(r.Learned) > 0 {
			d.see(table, d.observed.Of(table).Corrected(table, r.Learned, d.by.At))
			r.Learned = nil
		}
		if r.IsImplied() && (r.WiderIn(all) != nil || d.rules[r.Tables] != nil) {
			continue
		}
		if r.Implied != r.Following(nil).Implied {
			r.Implied = ""
		}
		left = append(left, r)
	}
	return left
}

// implies reports whether a list has an implied rule in the place of one, with a time that no stored rule has.
func (d *draft) implies(r *rule.Rule) bool {
	old := d.rules[r.Tables]
	return d.observed.Of(r.Table()) != nil && (old == nil || old.IsImplied())
}

// dropImplied removes the implied rules of tables that another one fits now.
func (d *draft) dropImplied() {
	all := d.sorted()
	for _, r := range all {
		if r.IsImplied() && r.WiderIn(all) != nil {
			d.set(r.Tables, nil)
		}
	}
}

// separateLearned migrates the rules of release 0.6.0, which kept what was learned in a copy of the wider rule. Their times
// stay, so that no task is tried again for this.
func separateLearned(v job.View, by job.Header) job.Change {
	d := newDraft(v, by)
	all := d.sorted()
	for _, r := range all {
		if r.Table() == "" || len(r.Learned) == 0 {
			continue
		}
		d.see(r.Table(), &usage.Table{Name: r.Table(), Seen: usage.Seen{Learned: r.Learned}, LearnedAt: r.UpdatedAt})
		wider := r.WiderIn(all)
		isCopy := r.OnlyAddsTo(wider)
		r.Learned = nil
		switch {
		case !isCopy:
			d.set(r.Tables, &r)
		case wider == nil:
			d.set(r.Tables, new(r.Following(nil)))
		default:
			d.set(r.Tables, nil)
		}
	}
	return d.Change
}

// forgetGone forgets what was seen of a table whose status expires, unless it was reported since it went.
func forgetGone(v job.View, by job.Header, table job.TableKey) job.Change {
	status := v.TableRecord(table).PlannerStatus().Clone()
	target := job.TargetIn(v.Catalogs(), table.Locator)
	seen := job.UsageOf(v.Observed(), v.Catalogs(), target)
	// In a namespace, another folder may have the name by now.
	if seen == nil || status.Seen.Name != "" || target.TableKey() != table || max(seen.ReportedAt, seen.LearnedAt) > status.GoneAt {
		return job.Change{}
	}
	d := newDraft(v, by)
	d.see(seen.Name, nil)
	if own := d.rules[rule.OnlyTable(seen.Name)]; own.IsImplied() {
		d.set(own.Tables, nil)
	}
	return d.Change
}

// forgetCatalog forgets what was seen in a catalog that is removed or gets another root. Its names would mean other tables.
func forgetCatalog(c *job.Change, v job.View, cause job.Command) {
	put, _ := cause.(job.PutCatalog)
	if c.Catalog == nil || c.Catalog.Old == nil || put.Moved || c.Catalog.New != nil && c.Catalog.New.Root == c.Catalog.Old.Root {
		return
	}
	for _, t := range v.Observed() {
		if strings.HasPrefix(t.Name, c.Catalog.Name+"/") {
			c.Observed = append(c.Observed, usage.Change{Table: t.Name})
		}
	}
}
