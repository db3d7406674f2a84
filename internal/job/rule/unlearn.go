package rule

import "slices"

// unlearning spells out what the edit's Unlearn means: an edit for each narrower rule that has learned of such a column, and
// then the edit itself.
func (e *Edit) unlearning(stored []Rule) (edits []Edit) {
	own := *e
	for _, r := range stored {
		rest := withoutColumns(r.Learned, e.Unlearn)
		switch {
		case SameUses(rest, r.Learned):
		case e.contains(&r):
			edits = append(edits, Edit{Rule: Rule{Tables: r.Tables, Learned: rest}, Reset: []string{"learned"}})
		case r.Tables == e.StoredPattern() && e.Learned == nil:
			own.Learned = rest
			own.Reset = append(slices.Clip(e.Reset), "learned")
		}
	}
	return append(edits, own)
}

// withoutColumns returns a copy of some uses in which the columns do not occur.
func withoutColumns(uses []Use, columns []string) (rest []Use) {
	isGone := func(path string) bool { return slices.ContainsFunc(columns, Use{Column: path}.IsOf) }
	for _, u := range uses {
		if isGone(u.Column) {
			continue
		}
		if slices.ContainsFunc(u.Filters, isGone) {
			if u.Filters = slices.DeleteFunc(slices.Clone(u.Filters), isGone); len(u.Filters) == 0 {
				u.Filters, u.FilteredPercent = nil, 0
			}
		}
		rest = append(rest, u)
	}
	return rest
}
