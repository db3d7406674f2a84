package rule

import "slices"

// The protections of a rule are the fields that hold maintenance back: the work that it forbids, a long retention or
// none, its hours, its oldest reader, and the versions that it keeps for open handles. Its deadline for
// erasure is one too: no table may lose that unnoticed.

// protect adds the protections of another rule, which this one overrides for some tables.
func (r *Rule) protect(other *Rule) {
	for _, f := range fields {
		if f.inherit != nil {
			f.inherit(r, other)
		}
	}
}

// Lacks names the protections that a table loses when this rule takes the place of another.
func (r *Rule) Lacks(old *Rule) (lost []string) {
	for _, f := range fields {
		switch {
		case f.lacks == nil:
		case f.Kind == List: // forbidden work comes first, since some callers name only one loss
			lost = append(f.lacks(r, old), lost...)
		default:
			lost = append(lost, f.lacks(r, old)...)
		}
	}
	return lost
}

// Heir returns the pattern of the rule that takes over if one is removed, and the protections that its tables lose then.
// Without such a rule, both are empty.
func Heir(rules []Rule, removed *Rule) (tables string, lost []string) {
	var others []*Rule
	for i := range rules {
		if rules[i].Tables != removed.Tables && !rules[i].IsImplied() {
			others = append(others, &rules[i])
		}
	}
	heir := For(others, removed.Tables)
	if heir == nil {
		return "", nil
	}
	return heir.Tables, heir.Lacks(removed)
}

// New returns what a new rule starts with: the protections of the next wider rule, and of those that count for some of
// its tables today, which are given by their patterns. It has a retention only if all of those have one.
func New(tables string, rules []Rule, overridden []string) Rule {
	r := Rule{Tables: tables}
	var wider []*Rule
	for i := range rules {
		if MoreSpecific(tables, rules[i].Tables) {
			wider = append(wider, &rules[i])
		}
	}
	// Read as a name, a pattern fits the patterns that contain it.
	if next := For(wider, tables); next != nil {
		r.KeepVersions = next.KeepVersions
		r.EraseWithin = next.EraseWithin
		r.protect(next)
	}
	for i := range rules {
		if !slices.Contains(overridden, rules[i].Tables) {
			continue
		}
		r.protect(&rules[i])
		if !rules[i].HasRetention() {
			r.EraseWithin = 0
		}
	}
	return r
}
