package rule

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// The protections of a rule are what holds maintenance back: the work that it forbids, how long it keeps versions, its
// hours, its oldest reader, and the versions that it keeps for open handles.

// Protect adds the protections of another rule, which this one overrides for some tables.
func (r *Rule) Protect(like *Rule) {
	for _, m := range like.Never {
		if !slices.ContainsFunc(r.Never, func(own string) bool { return safetext.Upper(own) == m }) {
			r.Never = append(slices.Clip(r.Never), m)
		}
	}
	if like.Keeps() > r.Keeps() {
		r.KeepVersions = like.KeepVersions
	}
	r.Hours = cmp.Or(r.Hours, like.Hours)
	r.OldestReader = readers.Older(r.OldestReader, like.OldestReader)
}

// Lacks names the protections that a table loses when this rule takes the place of another.
func (r *Rule) Lacks(old *Rule) (lost []string) {
	for _, m := range old.Never {
		if !slices.Contains(r.Never, m) {
			lost = append(lost, "never "+safetext.Lower(m))
		}
	}
	if r.Allows(mutation.Cleanup) && r.Keeps() < old.Keeps() {
		lost = append(lost, "versions kept for "+old.Keeps().InDays())
	}
	if old.Hours != "" && r.Hours != old.Hours {
		lost = append(lost, "work only from "+old.HoursText())
	}
	if readers.Older(r.OldestReader, old.OldestReader) != r.OldestReader {
		lost = append(lost, "readable by "+old.OldestReader.String())
	}
	if r.FreshHandles && !old.FreshHandles && r.Allows(mutation.Cleanup) {
		lost = append(lost, "versions kept for open handles, which fail unless they refresh")
	}
	return lost
}

// New returns what a new rule starts with: the protections of the next wider rule, and of those that count for some of
// its tables today, which are given by their patterns.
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
		r.Protect(next)
	}
	for i := range rules {
		if slices.Contains(overridden, rules[i].Tables) {
			r.Protect(&rules[i])
		}
	}
	return r
}

// MayOverlap reports whether only the tables can tell if two rules are about some of the same: both are patterns, or
// they name different catalogs, of which one may lie inside the other.
func (r *Rule) MayOverlap(o *Rule) bool {
	catalog, _, _ := strings.Cut(r.Tables, "/")
	return r.Pattern() && o.Pattern() || !strings.HasPrefix(o.Tables, catalog+"/")
}
