package rule

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Lookups are what a merge needs to know of tables, by the pattern of an edit. The caller reads them first.
type Lookups struct {
	Overridden map[string][]string // for an edit that NeedsOverridden: the patterns of the rules whose tables it takes over
	Schemas    map[string]Schema   // for an edit that NeedsSchema
}

// NeedsOverridden reports whether the edit makes a rule that inherits, and only the tables can tell from which rules. It
// also returns that rule, with what it inherits for certain.
func (e *Edit) NeedsOverridden(stored []Rule) (Rule, bool) {
	if e.Replace || Find(stored, e.Tables) != nil || e.CopyOf != "" {
		return Rule{}, false
	}
	stored = Written(stored)
	r := New(e.Tables, stored, nil)
	return r, slices.ContainsFunc(stored, func(other Rule) bool { return r.mayOverlap(&other) && len(r.Lacks(&other)) > 0 })
}

// NeedsSchema reports whether the edit depends on the columns of its table.
func (e *Edit) NeedsSchema() bool { return !e.Pattern() && e.Vectors.setsAny() }

// Merged is the outcome of some edits.
type Merged struct {
	// Rules are the edited rules as they are to be, and then the narrower ones that have gained a protection or a goal.
	Rules []Rule

	stored   []Rule
	requests []request
}

// request is the protections that one edit asks for.
type request struct {
	values Rule
	fields []Field
}

// Merge applies edits to the stored rules, in order. It changes none of its arguments.
func Merge(stored []Rule, edits []Edit, lookups Lookups) (Merged, *refuse.Refusal) {
	m := Merged{Rules: []Rule{}, stored: stored}
	var passedOn []request
	var aimed, spelt []Edit
	for _, e := range edits {
		spelt = append(spelt, e.unlearning(stored)...)
	}
	for _, e := range spelt {
		if e.aimsAtLearned(stored) {
			aimed = append(aimed, e)
			e.Vectors = IndexGoal{}
		}
		asked, refusal := m.apply(e, lookups)
		if refusal != nil {
			return Merged{}, refusal
		}
		m.requests = append(m.requests, asked)
		if !e.ProtectNarrower {
			continue
		}
		passedOn = append(passedOn, asked)
		if !e.Replace { // the rules of one file are meant as they are written
			for i := range m.Rules {
				asked.passTo(&m.Rules[i])
			}
		}
	}
	if refusal := m.reachNarrower(passedOn, aimed); refusal != nil {
		return Merged{}, refusal
	}
	m.stored = Written(stored)
	return m, nil
}

// reachNarrower adds the rules that gain a protection or a goal. An implied one has the protections of its wider rule anyway.
func (m *Merged) reachNarrower(passedOn []request, aimed []Edit) *refuse.Refusal {
	edited := m.Rules
	isEdited := func(r Rule) bool { return Find(edited, r.Tables) != nil }
	rules := slices.Concat(edited, slices.DeleteFunc(Written(m.stored), isEdited))
	for _, old := range slices.DeleteFunc(slices.Clone(m.stored), isEdited) {
		if old.IsImplied() {
			old = old.Following(old.WiderIn(rules))
		}
		r := old
		for _, asked := range passedOn {
			asked.passTo(&r)
		}
		if old.IsImplied() {
			old = r
		}
		for _, e := range aimed {
			if refusal := e.aimAt(&r); refusal != nil {
				return refusal
			}
		}
		if !Same(&r, &old) {
			r.written(false)
			m.Rules = append(m.Rules, r)
		}
	}
	return nil
}

// apply merges one edit into m.Rules.
func (m *Merged) apply(e Edit, lookups Lookups) (request, *refuse.Refusal) {
	var refusal *refuse.Refusal
	if e.Rule, refusal = Check(e.Rule); refusal != nil {
		return request{}, refusal
	}
	earlier := Find(m.Rules, e.Tables)
	if e.Replace && earlier != nil {
		return request{}, refuse.Invalid("the rule for %+q is given twice", safetext.Clipped(e.Tables))
	}
	if e.Columns != nil && len(e.Indexes) > 0 {
		return request{}, refuse.Invalid("the rule for %+q has both indexes and index_columns", safetext.Clipped(e.Tables)).
			Then(remedy.Do("keep one"))
	}
	if e.CopyOf != "" && Find(m.stored, e.CopyOf) == nil {
		return request{}, refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no rule for %+q to copy", safetext.Clipped(e.CopyOf)), remedy.Run("see", remedy.Lancemaster("rule", "list")))
	}
	r, inherited := m.startOf(&e, lookups)
	if refusal := e.applyTo(&r, inherited, lookups.Schemas[e.Tables]); refusal != nil {
		return request{}, refusal
	}
	if r, refusal = Check(r); refusal != nil {
		return request{}, refusal
	}
	old := Find(m.stored, e.Tables)
	e.settle(&r, earlier)
	if e.isStale(&r, old) {
		return request{}, ChangedMeanwhile(e.Tables)
	}
	if earlier != nil {
		*earlier = r
	} else {
		m.Rules = append(m.Rules, r)
	}
	return e.request(old), nil
}

// startOf returns the rule that an edit's fields go into, and whether all that it has is inherited.
func (m *Merged) startOf(e *Edit, lookups Lookups) (r Rule, inherited bool) {
	old := Find(m.stored, e.Tables)
	switch {
	case e.Replace:
	case Find(m.Rules, e.Tables) != nil:
		r = *Find(m.Rules, e.Tables)
	case old != nil:
		r = *old
	case e.CopyOf != "":
		r = *Find(m.stored, e.CopyOf)
		r.Implied = r.checksum()
	default:
		r = New(e.Tables, Written(m.stored), lookups.Overridden[e.Tables])
		r.Implied = r.Following(r.WiderIn(m.stored)).Implied
		return r, true
	}
	if old == nil {
		old = &defaults
	}
	r.Tables = e.Tables
	r.UpdatedAt = old.UpdatedAt
	r.UpdatedBy = old.UpdatedBy
	return r, false
}

func (e *Edit) applyTo(r *Rule, inherited bool, schema Schema) *refuse.Refusal {
	before := *r
	for _, f := range fields {
		if e.gives(f) {
			f.stored.copy(r, &e.Rule)
		}
	}
	if adds := e.NeverMode == NeverAdd || inherited && e.NeverMode != NeverReplace; adds && len(e.Never) > 0 {
		r.Never = append(r.Never, r.stillAllows(&before)...)
	}
	if e.Columns != nil {
		r.AskFor(e.Columns)
	}
	if !e.NeedsSchema() {
		schema = Schema{}
	}
	return e.Vectors.apply(r, schema)
}

// request returns the protections that the edit gives. A whole rule also gives those that it returns to the default.
func (e *Edit) request(old *Rule) request {
	asked := request{values: e.Rule}
	for _, f := range fields {
		if f.lacks != nil && (e.gives(f) || e.Replace && old != nil && !f.IsDefault(old)) {
			asked.fields = append(asked.fields, f)
		}
	}
	return asked
}

// passTo gives the protections to a rule, if it is a narrower one.
func (q *request) passTo(r *Rule) {
	if !q.values.contains(r) {
		return
	}
	for _, f := range q.fields {
		if f.inherit != nil && !f.isNotPassed && (!f.ownValueStays || f.IsDefault(r)) {
			f.inherit(r, &q.values)
		}
	}
}

// contains reports whether another rule overrides this one, and only for tables that this one fits. Read as a name, a
// pattern fits the patterns that contain it.
func (r *Rule) contains(other *Rule) bool {
	return MoreSpecific(other.Tables, r.Tables) && r.Fits(other.Tables)
}

// mayOverlap reports whether only the tables can tell if two rules are about some of the same: both are patterns, or
// they name different catalogs, of which one may lie inside the other.
func (r *Rule) mayOverlap(other *Rule) bool {
	return r.Pattern() && other.Pattern() || r.catalog() != other.catalog()
}

func (r *Rule) catalog() string {
	name, _, _ := strings.Cut(r.Tables, "/")
	return name
}

// ChangedMeanwhile refuses a change that was made for an earlier state of a rule.
func ChangedMeanwhile(tables string) *refuse.Refusal {
	return refuse.New(refuse.CodeRevisionMismatch, fmt.Sprintf("somebody has changed the rule for %+q meanwhile", safetext.Clipped(tables)),
		remedy.Run("look at it as it is now, and ask again if you still want the change", remedy.Lancemaster("rule", "list")))
}
