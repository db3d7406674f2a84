package rule

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Only the most specific rule counts for a table, so what is learned of one table needs a copy of the wider rule. As long as
// nobody has changed that copy, it follows the wider rule, and the flags of a later run still reach the table.

// OnlyLearned reports whether the rule says nothing but what was learned.
func (r *Rule) OnlyLearned() bool { return r.onlyAddsTo(&defaults) }

func (r *Rule) onlyAddsTo(wider *Rule) bool {
	followed := r.following(wider)
	return len(r.Learned) > 0 && Same(r, &followed)
}

// following returns a wider rule with this one's tables and what it has learned.
func (r *Rule) following(wider *Rule) Rule {
	copied := *wider
	copied.Tables = r.Tables
	copied.Learned = r.Learned
	copied.UpdatedAt = r.UpdatedAt
	copied.UpdatedBy = r.UpdatedBy
	return copied
}

// follow returns a stored rule as it is once some others are edited.
func follow(r Rule, stored, edited []Rule) Rule {
	if len(r.Learned) == 0 || !r.onlyAddsTo(r.widerIn(stored)) {
		return r
	}
	untouched := slices.DeleteFunc(slices.Clone(stored), func(old Rule) bool { return Find(edited, old.Tables) != nil })
	return r.following(r.widerIn(slices.Concat(edited, untouched)))
}

// widerIn returns the rule that would count without this one, or else the defaults.
func (r *Rule) widerIn(rules []Rule) *Rule {
	wider := &defaults
	for i := range rules {
		if rules[i].contains(r) && (wider == &defaults || MoreSpecific(rules[i].Tables, wider.Tables)) {
			wider = &rules[i]
		}
	}
	return wider
}

// Origin returns the rule that a learned one is a copy of. Any other is its own.
func (r *Rule) Origin(rules []*Rule) *Rule {
	if r == nil || len(r.Learned) == 0 {
		return r
	}
	wider := slices.DeleteFunc(slices.Clone(rules), func(other *Rule) bool { return !other.contains(r) })
	return cmp.Or(For(wider, r.Tables), r)
}

// aimsAtLearned reports whether the goal of an edit can only be meant for searches that narrower rules have learned, since its own
// rule asks for no index.
func (e *Edit) aimsAtLearned(stored []Rule) bool {
	own := cmp.Or(Find(stored, e.Tables), &defaults)
	if e.Vectors.IsZero() || len(e.Columns)+len(e.Indexes)+len(own.Indexes) > 0 {
		return false
	}
	return slices.ContainsFunc(stored, func(r Rule) bool { return e.contains(&r) && len(r.searchedIndexes()) > 0 })
}

// aimAt gives the goal to a narrower rule that has learned searches.
func (e *Edit) aimAt(r *Rule) (refusal *refuse.Refusal) {
	if !e.contains(r) || len(r.searchedIndexes()) == 0 {
		return nil
	}
	if refusal = e.Vectors.apply(r, Schema{VectorIndexes: r.searchedIndexes()}); refusal == nil {
		*r, refusal = Check(*r)
	}
	return refusal
}

func (r *Rule) searchedIndexes() (indexes []Index) {
	for _, u := range r.Learned {
		if len(u.Metrics)+len(u.Limits) > 0 {
			indexes = append(indexes, Index{Column: u.Column})
		}
	}
	return indexes
}
