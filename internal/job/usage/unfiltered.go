package usage

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// So many searches, from the first to the last of which so much time has passed, show that an application does not filter.
const (
	longWatch    = 7 * times.Day
	manySearches = 1000
)

// Unfiltered returns the evidence that a column's searches have no prefilter. One that was seen overrules the owner. A watch that
// has ended long before now is no longer evidence. The rule is the one in force, or nil.
func (t *Table) Unfiltered(r *rule.Rule, column string, now times.Millis) indextype.Unfiltered {
	all := t.allSearches(column)
	count := t.SearchCount(column)
	isLong := all.FirstAt != 0 && all.LastAt.Time().Sub(all.FirstAt.Time()) >= longWatch && count >= manySearches
	switch {
	case t.HasFilters(r, column):
		return indextype.UnfilteredRefuted
	case r != nil && r.Unfiltered:
		return indextype.UnfilteredStated
	case isLong && now.Time().Sub(all.LastAt.Time()) <= longWatch:
		return indextype.UnfilteredWatched
	}
	return ""
}

// HasFilters reports whether a search of a column was ever seen to have a prefilter.
func (t *Table) HasFilters(r *rule.Rule, column string) bool {
	return t.allSearches(column).FilteredAt != 0 || len(r.UseOf(column).Filters) > 0
}

// allSearches returns the times of a column's vector searches, whatever their metric.
func (t *Table) allSearches(column string) (all Searches) {
	for _, s := range t.Value().Searches {
		if s.Metric != "" && (rule.Use{Column: column}).IsOf(s.Column) {
			all.FirstAt = min(cmp.Or(all.FirstAt, s.FirstAt), s.FirstAt)
			all.LastAt = max(all.LastAt, s.LastAt)
			all.FilteredAt = max(all.FilteredAt, s.FilteredAt)
		}
	}
	return all
}

// SearchCount returns how many vector searches of a column were seen.
func (t *Table) SearchCount(column string) (count int64) {
	for _, c := range t.Value().Calls {
		if c.Kind == Search && (rule.Use{Column: column}).IsOf(c.Column) {
			count += c.Count
		}
	}
	return count
}
