package rule

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// What was learned of a table is kept apart from the rules. Lists and files have it in a rule all the same: in the table's own,
// or else in an implied copy of the wider one. An implied rule is stored only for a table that no other one fits.

// ImpliedDefaults is the value of Implied in a rule that has only the default settings.
const ImpliedDefaults = "defaults"

// IsImplied reports whether nobody has written the rule.
func (r *Rule) IsImplied() bool { return r != nil && r.Implied != "" }

// IsIntactCopy reports whether a given rule is an implied one in which at most the learned uses were edited.
func (r *Rule) IsIntactCopy() bool { return r.Table() != "" && r.Implied == r.checksum() }

func (r *Rule) checksum() string {
	settings := *r
	settings.Tables = ""
	settings.Learned = nil
	settings.Implied = ""
	settings.UpdatedAt = 0
	settings.UpdatedBy = ""
	if Same(&settings, &defaults) { // only this one is stored, so it depends on no encoding
		return ImpliedDefaults
	}
	text, _ := json.Marshal(settings) // a checked rule has no NaN
	return fmt.Sprintf("copy-%08x", crc32.ChecksumIEEE(text))
}

// Written returns the rules that are not implied.
func Written(rules []Rule) []Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.IsImplied() })
}

// Stored returns the rules without the implied copies of wider ones.
func Stored(rules []Rule) []Rule {
	written := Written(rules)
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return r.IsImplied() && r.WiderIn(written) != nil })
}

// OnlyAddsTo reports whether the rule says what a wider one does, but for what it has learned. Nil stands for the defaults.
func (r *Rule) OnlyAddsTo(wider *Rule) bool {
	return len(r.Learned) > 0 && Same(r, new(r.Following(wider)))
}

// Following returns an implied copy of a wider rule, with this one's table and what it has learned. Nil stands for the defaults.
func (r *Rule) Following(wider *Rule) Rule {
	copied := *cmp.Or(wider, &defaults)
	copied.Tables = r.Tables
	copied.Learned = r.Learned
	copied.Implied = copied.checksum()
	copied.UpdatedAt = r.UpdatedAt
	copied.UpdatedBy = r.UpdatedBy
	return copied
}

// WiderIn returns the rule that would count for this one's table without it, or nil.
func (r *Rule) WiderIn(rules []Rule) (wider *Rule) {
	for i := range rules {
		if other := &rules[i]; other.Table() == "" && other.Fits(r.Table()) && (wider == nil || MoreSpecific(other.Tables, wider.Tables)) {
			wider = other
		}
	}
	return wider
}

// Changes reports whether it makes a difference to store the rule. shown is the one that a list has in its place, or nil.
func (r *Rule) Changes(shown *Rule) bool {
	if shown == nil {
		return true
	}
	whole := *r
	if r.Learned == nil && r.Table() != "" {
		whole.Learned = shown.Learned
	}
	return shown.IsImplied() && !r.IsImplied() || !Same(&whole, shown)
}

// written makes the rule one that a person has asked for, unless it is a copy that only brings learned uses. Where those are not
// given, a rule for one table leaves them alone.
func (r *Rule) written(givesLearned bool) {
	if !givesLearned || !r.IsIntactCopy() {
		r.Implied = ""
	}
	switch {
	case r.Table() == "":
	case !givesLearned:
		r.Learned = nil
	case len(r.Learned) == 0:
		r.Learned = []Use{}
	}
}

// Origin returns the rule from which this one may have copied its indexes on some columns, or else itself.
func (r *Rule) Origin(rules []*Rule, columns []string) *Rule {
	wider := For(slices.DeleteFunc(slices.Clone(rules), func(other *Rule) bool { return !other.contains(r) }), r.Tables)
	if wider == nil || slices.ContainsFunc(columns, func(column string) bool { return !wider.Names(column) }) {
		return r
	}
	return wider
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
		if u.IsSearched() {
			indexes = append(indexes, Index{Column: u.Column})
		}
	}
	return indexes
}
