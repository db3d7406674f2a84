package job

import (
	"cmp"
	"slices"
)

// The protections of a rule are what holds maintenance back: the work that it forbids, how long it keeps versions, its
// hours and its oldest reader.

// Protect adds the protections of another rule, which this one overrides for some tables.
func (r *Rule) Protect(like *Rule) {
	for _, m := range like.Never {
		if !slices.ContainsFunc(r.Never, func(own string) bool { return upper(own) == m }) {
			r.Never = append(slices.Clip(r.Never), m)
		}
	}
	if like.Keeps() > r.Keeps() {
		r.KeepVersions = like.KeepVersions
	}
	r.Hours = cmp.Or(r.Hours, like.Hours)
	r.OldestReader = Older(r.OldestReader, like.OldestReader)
}

// Lacks names the protections that a table loses when this rule takes the place of another.
func (r *Rule) Lacks(old *Rule) (lost []string) {
	for _, m := range old.Never {
		if !slices.Contains(r.Never, m) {
			lost = append(lost, "never "+lower(m))
		}
	}
	if r.Allows(MutationCleanup) && r.Keeps() < old.Keeps() {
		lost = append(lost, "versions kept for "+old.Keeps().InDays())
	}
	if old.Hours != "" && r.Hours != old.Hours {
		lost = append(lost, "work only from "+old.Hours+" UTC")
	}
	if Older(r.OldestReader, old.OldestReader) != r.OldestReader {
		lost = append(lost, "readable by "+old.OldestReader.String())
	}
	return lost
}

// NewRule returns what a new rule starts with: the protections of the next wider rule, and of those that count for some of
// its tables today, which are given by their patterns.
func NewRule(tables string, rules []Rule, overridden []string) Rule {
	r := Rule{Tables: tables}
	var wider []*Rule
	for i := range rules {
		if moreSpecific(tables, rules[i].Tables) {
			wider = append(wider, &rules[i])
		}
	}
	// Read as a name, a pattern fits the patterns that contain it.
	if next := RuleFor(wider, tables); next != nil {
		r.Protect(next)
	}
	for _, old := range wider {
		if slices.Contains(overridden, old.Tables) {
			r.Protect(old)
		}
	}
	return r
}
