package rule

import (
	"slices"
	"strings"
)

// Forgetting returns which rules go when some patterns are forgotten: each that is named, and each that lies within a pattern.
// One of the latter is kept if a rule that stays would take its tables over with fewer protections. A pattern that has no
// rule in it counts as named, so that its removal is refused.
func Forgetting(rules []Rule, patterns []string) (removed, kept []string) {
	var inside, staying []Rule
	for _, r := range rules {
		switch {
		case slices.Contains(patterns, r.Tables):
		case slices.ContainsFunc(patterns, r.liesWithin):
			inside = append(inside, r)
		default:
			staying = append(staying, r)
		}
	}
	for _, pattern := range patterns {
		if Find(rules, pattern) != nil || !slices.ContainsFunc(rules, func(r Rule) bool { return r.liesWithin(pattern) }) {
			removed = append(removed, pattern)
		}
	}
	slices.SortFunc(inside, widerFirst) // one that is kept may take over from the next
	for _, r := range inside {
		if _, lost := r.Exposure(staying); len(lost) > 0 && !r.IsImplied() {
			staying = append(staying, r)
			kept = append(kept, r.Tables)
		} else {
			removed = append(removed, r.Tables)
		}
	}
	return removed, kept
}

// Exposure is [Heir] for any of the rule's tables: it also returns a rule that may take over only some of them.
func (r *Rule) Exposure(rules []Rule) (tables string, lost []string) {
	heir, lost := Heir(rules, r)
	if len(lost) > 0 || r.Table() != "" {
		return heir, lost
	}
	for _, other := range Written(rules) {
		isBetween := MoreSpecific(r.Tables, other.Tables) && (heir == "" || MoreSpecific(other.Tables, heir))
		if lost := other.Lacks(r); isBetween && MayShareTables(r.Tables, other.Tables) && len(lost) > 0 {
			return other.Tables, lost
		}
	}
	return heir, nil
}

// liesWithin reports whether a wider pattern fits all tables of the rule.
func (r *Rule) liesWithin(pattern string) bool {
	return (&Rule{Tables: pattern}).contains(r) && (strings.Contains(pattern, "**") || !strings.Contains(r.Tables, "**"))
}

func widerFirst(a, b Rule) int {
	if MoreSpecific(a.Tables, b.Tables) {
		return 1
	}
	return -1
}
