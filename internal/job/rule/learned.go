package rule

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

const (
	// MaxLimit is the largest limit of a query under which recall is measured.
	MaxLimit = indextype.MaxLimit
)

// Use says how an application was seen to use one column. The column gets the index that serves it.
type Use struct {
	Column string `cbor:"1,keyasint" json:"column"`

	Metrics []string `cbor:"2,keyasint,omitzero" json:"metrics,omitzero" doc:"that its vector searches send; l2 may also stand for none"`
	Filters []string `cbor:"3,keyasint,omitzero" json:"filters,omitzero" doc:"up to 4 columns by which they prefilter"`
	Limits  []int64  `cbor:"4,keyasint,omitzero" json:"limits,omitzero" doc:"their smallest and their largest limit, up to 100; recall must hold there, too"`

	FilteredPercent int32 `cbor:"8,keyasint,omitzero" json:"filtered_percent,omitzero" level:"6" doc:"about how many of them have a prefilter; missing: half, if there are filters"`

	ExactDistances bool `cbor:"5,keyasint,omitzero" json:"exact_distances,omitzero" doc:"they have distance ranges, or get cosine distances through pylance, so estimates would change their results"`

	Operators []predicate.Operator `cbor:"6,keyasint,omitzero" json:"operators,omitzero" doc:"by which filters, lookups and deletes compare it: equals, range, prefix, contains, labels or other"`
	Key       bool                 `cbor:"7,keyasint,omitzero" json:"key,omitzero" doc:"upserts match rows by it; several such columns are one key"`

	Text bool `cbor:"9,keyasint,omitzero" json:"text,omitzero" level:"6" doc:"text searches scan it; filters then has their prefilters"`
}

func sameUse(a, b Use) bool {
	return a.Column == b.Column && slices.Equal(a.Metrics, b.Metrics) && slices.Equal(a.Filters, b.Filters) && a.FilteredPercent == b.FilteredPercent &&
		slices.Equal(a.Limits, b.Limits) && a.ExactDistances == b.ExactDistances && slices.Equal(a.Operators, b.Operators) && a.Key == b.Key &&
		a.Text == b.Text
}

// IsOf reports whether a path names the column. As in Lance, quotes and case do not matter.
func (u Use) IsOf(path string) bool {
	return strings.EqualFold(strings.ReplaceAll(u.Column, "`", ""), strings.ReplaceAll(path, "`", ""))
}

// Has reports whether the column is compared by an operator.
func (u Use) Has(operator predicate.Operator) bool { return slices.Contains(u.Operators, operator) }

// UseOf returns what was learned of a column, or the zero value. The rule may be nil.
func (r *Rule) UseOf(column string) Use {
	if r == nil {
		return Use{}
	}
	return UseIn(r.Learned, column)
}

// UseIn returns that of a column, or the zero value.
func UseIn(list []Use, column string) Use {
	if i := slices.IndexFunc(list, func(u Use) bool { return u.IsOf(column) }); i >= 0 {
		return list[i]
	}
	return Use{}
}

// SameUses reports whether two lists say the same.
func SameUses(a, b []Use) bool { return slices.EqualFunc(a, b, sameUse) }

// IsSearched reports whether the column has vector searches.
func (u Use) IsSearched() bool { return len(u.Metrics)+len(u.Limits) > 0 }

// Union returns a copy of a list with more uses. It takes nothing away, since a log shows only some of the queries. A key stays as
// it is, which a person may have corrected.
func Union(list, more []Use) []Use {
	hasKey := slices.ContainsFunc(list, func(u Use) bool { return u.Key })
	list = slices.Clone(list)
	for _, u := range more {
		if u.Key && hasKey {
			u.Key = false
			if sameUse(u, Use{Column: u.Column}) {
				continue
			}
		}
		if i := slices.IndexFunc(list, func(has Use) bool { return has.IsOf(u.Column) }); i >= 0 {
			list[i] = list[i].plus(u)
		} else if len(list) < MaxIndexes {
			list = append(list, Use{Column: u.Column}.plus(u))
		}
	}
	return list
}

func (u Use) plus(more Use) Use {
	u.Metrics = joined(u.Metrics, more.Metrics, len(metrics))
	u.Filters = joined(u.Filters, more.Filters, indextype.MaxFilters)
	u.Operators = joined(u.Operators, more.Operators, len(predicate.Operators()))
	if limits := slices.Concat(u.Limits, more.Limits); len(more.Limits) > 0 {
		u.Limits = slices.Compact([]int64{min(slices.Min(limits), MaxLimit), min(slices.Max(limits), MaxLimit)})
	}
	u.FilteredPercent = cmp.Or(u.FilteredPercent, more.FilteredPercent)
	u.ExactDistances = u.ExactDistances || more.ExactDistances
	u.Key = u.Key || more.Key
	u.Text = u.Text || more.Text
	return u
}

// joined returns a set with the first of some more members that fit. One that grows is a sorted copy.
func joined[T ~string](set, more []T, most int) []T {
	for _, member := range more {
		if len(set) < most && !slices.Contains(set, member) {
			set = slices.Sorted(slices.Values(append([]T{member}, set...)))
		}
	}
	return set
}

// Key returns the columns by which upserts match rows. The rule may be nil.
func (r *Rule) Key() (columns []string) {
	if r == nil {
		return nil
	}
	for _, u := range r.Learned {
		if u.Key {
			columns = append(columns, u.Column)
		}
	}
	return columns
}

// Names reports whether the rule itself asks for an index on a column. The rule may be nil.
func (r *Rule) Names(column string) bool {
	return r != nil && slices.ContainsFunc(r.Indexes, func(x Index) bool { return Use{Column: column}.IsOf(x.Column) })
}

// CallsFor returns what a scalar or full-text index is tried on, or nil if it is not wanted only for what was learned.
func (r *Rule) CallsFor(column string, t indextype.Type) *indextype.Calls {
	use := r.UseOf(column)
	switch {
	case use.Column == "" || r.Names(column):
		return nil
	case t == indextype.Inverted && use.Text:
		return &indextype.Calls{Text: true, Filters: use.Filters}
	case t == indextype.Inverted: // it was the application's, and comes back after an overwrite
		return nil
	}
	return &indextype.Calls{Operators: use.Operators, Key: r.Key()}
}

func (r *Rule) checkLearned(of string) *refuse.Refusal {
	if len(r.Learned) > MaxIndexes {
		return refuse.Invalid("%s has learned of %d columns; at most %d are allowed", of, len(r.Learned), MaxIndexes)
	}
	for i, u := range r.Learned {
		if refusal := refuse.CheckName("a learned column in "+of, u.Column); refusal != nil {
			return refusal
		}
		if slices.ContainsFunc(r.Learned[:i], func(earlier Use) bool { return u.IsOf(earlier.Column) }) {
			return refuse.Invalid("%s has the learned column %+q twice", of, safetext.Clipped(u.Column)).
				Then(remedy.Do("keep one"))
		}
		if refusal := u.check(); refusal != nil {
			refusal.Message = of + ", at the learned column " + safetext.Printable(u.Column) + ": " + refusal.Message
			return refusal
		}
	}
	return nil
}

// metrics are those that a query can send.
var metrics = []string{"l2", "cosine", "dot", "hamming"}

// IsMetric reports whether a query can send one of this name.
func IsMetric(name string) bool { return slices.Contains(metrics, name) }

func (u Use) check() *refuse.Refusal {
	for i, metric := range u.Metrics {
		if !slices.Contains(metrics, metric) || slices.Contains(u.Metrics[:i], metric) {
			return refuse.Invalid("the metric %+q is unknown or repeated; there are %s", safetext.Clipped(metric), strings.Join(metrics, ", "))
		}
	}
	for i, operator := range u.Operators {
		if !slices.Contains(predicate.Operators(), operator) || slices.Contains(u.Operators[:i], operator) {
			return refuse.Invalid("the operator %+q is unknown or repeated; there are %v", safetext.Clipped(string(operator)), predicate.Operators())
		}
	}
	return indextype.Goal{Filters: u.Filters, Limits: u.Limits, FilteredPercent: u.FilteredPercent}.CheckBounds()
}
