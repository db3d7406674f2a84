package usage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	maxID    = 64
	maxCount = 1 << 40
	maxName  = 256 // so that a table's record stays far below the journal's limit
)

// Report is what one instance of learn has seen of a table since its last one.
type Report struct {
	Seen
	Table string `cbor:"4,keyasint" json:"table" doc:"as in a submission: lake/items, an address or a path"`
	ID    string `cbor:"5,keyasint" json:"id" doc:"a report that is sent again counts once"`
}

// Keeps reports whether a column's name is short enough.
func Keeps(column string) bool { return len(column) <= maxName }

// Size estimates the bytes of a report, in a request or in the journal.
func (r Report) Size() int {
	const entry, number = 100, 14
	names := r.columns()
	history := len(r.History.Series) * (entry + number*r.History.Periods())
	return len(r.Table) + len(strings.Join(names, "")) + entry*(len(names)+len(r.Calls)+1) + history
}

func (r Report) columns() (names []string) {
	for _, u := range r.Learned {
		names = append(append(names, u.Column), u.Filters...)
	}
	for _, c := range r.Calls {
		names = append(names, c.Column)
		for _, condition := range c.Conditions {
			names = append(names, condition.Column)
		}
	}
	for _, s := range r.Searches {
		names = append(names, s.Column)
	}
	for _, some := range r.Upserts.Partial {
		names = append(names, some.Key...)
	}
	return names
}

// Check says what is wrong with a report.
func (r Report) Check() *refuse.Refusal {
	of := fmt.Sprintf("the report on %+q", safetext.Clipped(r.Table))
	switch {
	case r.ID == "" || len(r.ID) > maxID:
		return refuse.Invalid("%s needs an id of 1 to %d bytes", of, maxID)
	case len(r.Calls) > maxCalls || len(r.Searches) > maxSearches:
		return refuse.Invalid("%s has more than %d kinds of calls", of, maxCalls)
	case slices.ContainsFunc(r.columns(), func(name string) bool { return !Keeps(name) }):
		return refuse.Invalid("%s has a column whose name is longer than %d bytes", of, maxName)
	case slices.ContainsFunc(r.Calls, Call.invalid), r.Upserts.invalid():
		return refuse.Invalid("%s has a call with an unknown kind, metric or operator, too many conditions, or an impossible count", of)
	case slices.ContainsFunc(r.Searches, func(s Searches) bool { return unknownMetric(s.Metric) }):
		return refuse.Invalid("%s has searches with an unknown metric", of)
	case r.History.invalid():
		return refuse.Invalid("%s has a history with an unknown step or kind, more than %d periods, or an impossible time or count", of, maxPeriods)
	}
	_, refusal := rule.Check(rule.Rule{Tables: rule.OnlyTable(r.Table), Learned: r.Learned})
	return refusal
}

func unknownMetric(metric string) bool { return metric != "" && !rule.IsMetric(metric) }

func (c Call) invalid() bool {
	unknown := func(condition predicate.Condition) bool {
		return !slices.Contains(predicate.Operators(), condition.Operator)
	}
	return !slices.Contains(Kinds, c.Kind) || unknownMetric(c.Metric) || len(c.Conditions) > MaxConditions || slices.ContainsFunc(c.Conditions, unknown) ||
		c.Indexed < 0 || c.Count < c.Indexed || c.Count > maxCount || c.Limit < 0
}

// Until returns the report without times after the present one, as from a clock that is ahead. Those of upserts stay, since they
// are compared with the times of commits.
func (r Report) Until(now times.Millis) Report {
	r.Calls = slices.Clone(r.Calls)
	r.Searches = slices.Clone(r.Searches)
	var all []*times.Millis
	for i := range r.Calls {
		all = append(all, &r.Calls[i].LastAt, &r.Calls[i].IndexedAt)
	}
	for i := range r.Searches {
		s := &r.Searches[i]
		all = append(all, &s.FirstAt, &s.LastAt, &s.ScannedAt, &s.IndexedSince, &s.EndedAt, &s.FilteredAt)
	}
	var ahead times.Millis
	for _, at := range all {
		ahead = max(ahead, *at-now)
	}
	if periods := r.History.Periods(); periods > 0 {
		ahead = max(ahead, r.History.At(periods-1)-now)
		all = append(all, &r.History.From)
	}
	for _, at := range all {
		*at = max(*at-ahead, 0) // their order stays
	}
	return r
}

// OnlyScannedMetrics returns the report of a Lance that logs its index's metric, whichever a search has sent.
func (r Report) OnlyScannedMetrics() Report {
	r.Learned = slices.Clone(r.Learned)
	for i, u := range r.Learned {
		r.Learned[i].Metrics = slices.DeleteFunc(slices.Clone(u.Metrics), func(metric string) bool { return r.SearchesOf(u.Column, metric).ScannedAt == 0 })
	}
	return r
}
