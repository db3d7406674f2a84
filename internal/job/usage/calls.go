package usage

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Kind is what a call does.
type Kind string

// The kinds. A hybrid search is a Search and a Text.
const (
	Search Kind = "search" // by a vector
	Text   Kind = "text"   // full-text search
	Lookup Kind = "lookup" // rows by a filter; also the read of an update
	Count  Kind = "count"
	Upsert Kind = "upsert" // only a table's history shows it
	Delete Kind = "delete"
)

// Kinds are in the order in which calls are shown.
var Kinds = []Kind{Search, Text, Lookup, Count, Upsert, Delete}

const (
	maxCalls = 32
	// MaxConditions is how many of a call are kept.
	MaxConditions = 8

	// percentStep is the precision of a learned share, so that similar counts change no index.
	percentStep = 10
	// percentSwing is how far a share may stray, as it does in the middle of an application's round of calls.
	percentSwing = 20
	// fairSample is how many searches it takes to overrule a share.
	fairSample = 20
)

// Call is one kind of call. It has no value of a filter.
type Call struct {
	Kind        Kind                  `cbor:"1,keyasint" json:"kind" enum:"search,text,lookup,count,upsert,delete"`
	Column      string                `cbor:"2,keyasint,omitzero" json:"column,omitzero" doc:"that a search compares"`
	Metric      string                `cbor:"3,keyasint,omitzero" json:"metric,omitzero"`
	Conditions  []predicate.Condition `cbor:"4,keyasint,omitzero" json:"conditions,omitzero"`
	Postfilter  bool                  `cbor:"5,keyasint,omitzero" json:"postfilter,omitzero"`
	FromHistory bool                  `cbor:"6,keyasint,omitzero" json:"from_history,omitzero" doc:"the table's newest versions show these, and not whether they used an index"`

	Count     int64        `cbor:"7,keyasint" json:"count"`
	Indexed   int64        `cbor:"8,keyasint,omitzero" json:"indexed" doc:"how many used an index; of searches, that of the searched column"`
	LastAt    times.Millis `cbor:"9,keyasint,omitzero" json:"last_seen_at,omitzero"`
	IndexedAt times.Millis `cbor:"10,keyasint,omitzero" json:"last_indexed_at,omitzero"`

	Limit int64 `cbor:"11,keyasint,omitzero" json:"limit,omitzero" level:"7" doc:"of lookups: the smallest; missing: none had one"`
}

func (c Call) sameKind(o Call) bool {
	return c.Kind == o.Kind && c.Column == o.Column && c.Metric == o.Metric && slices.Equal(c.Conditions, o.Conditions) &&
		c.Postfilter == o.Postfilter && c.FromHistory == o.FromHistory
}

func addCalls(list, more []Call) []Call {
	list = slices.Clone(list)
	for _, c := range more {
		i := slices.IndexFunc(list, c.sameKind)
		if i < 0 {
			list = append(list, c)
			continue
		}
		if !c.FromHistory { // every instance reads the same versions
			c.Count += list[i].Count
			c.Indexed += list[i].Indexed
		}
		c.LastAt = max(c.LastAt, list[i].LastAt)
		c.IndexedAt = max(c.IndexedAt, list[i].IndexedAt)
		c.Limit = smallerLimit(c.Limit, list[i].Limit)
		list[i] = c
	}
	list = newest(list, maxCalls, func(c Call) times.Millis { return c.LastAt })
	slices.SortStableFunc(list, func(a, b Call) int {
		return cmp.Or(cmp.Compare(slices.Index(Kinds, a.Kind), slices.Index(Kinds, b.Kind)), cmp.Compare(b.Count, a.Count))
	})
	return list
}

// smallerLimit takes 0 for no limit.
func smallerLimit(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

func newest[T any](list []T, n int, at func(T) times.Millis) []T {
	if len(list) <= n {
		return list
	}
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(at(b), at(a)) })
	return list[:n]
}

// AddsKinds reports whether there are calls that an earlier observation lacks, or has never seen to use an index. Once the list
// is full they only displace each other, which is no news.
func (s Seen) AddsKinds(earlier Seen) bool {
	isNewlyFiltered := func(some Searches) bool {
		return some.FilteredAt != 0 && earlier.SearchesOf(some.Column, some.Metric).FilteredAt == 0
	}
	if s.Upserts.HasProof() != earlier.Upserts.HasProof() || len(s.Upserts.Partial) > len(earlier.Upserts.Partial) ||
		slices.ContainsFunc(s.Searches, isNewlyFiltered) {
		return true
	}
	return len(earlier.Calls) < maxCalls && slices.ContainsFunc(s.Calls, func(c Call) bool {
		i := slices.IndexFunc(earlier.Calls, c.sameKind)
		return i < 0 || c.Indexed > 0 && earlier.Calls[i].Indexed == 0
	})
}

// Totals returns one entry for each kind that the log has shown.
func Totals(calls ...Call) []Call {
	var plain []Call
	for _, c := range calls {
		if !c.FromHistory {
			plain = append(plain, Call{Kind: c.Kind, Count: c.Count, Indexed: c.Indexed, LastAt: c.LastAt, IndexedAt: c.IndexedAt})
		}
	}
	return addCalls(nil, plain)
}

// LastSeen returns when a kind of call was, or 0.
func (s Seen) LastSeen(kind Kind) (at times.Millis) {
	for _, c := range s.Calls {
		if c.Kind == kind {
			at = max(at, c.LastAt)
		}
	}
	return at
}

// SubstringLimit returns the smallest limit of the lookups that search a column for a substring, or 0.
func (s Seen) SubstringLimit(column string) (limit int64) {
	searchesIt := func(c predicate.Condition) bool {
		return c.Operator == predicate.Contains && rule.Use{Column: column}.IsOf(c.Column)
	}
	for _, c := range s.Calls {
		if slices.ContainsFunc(c.Conditions, searchesIt) {
			limit = smallerLimit(limit, c.Limit)
		}
	}
	return limit
}

// filteredPercent returns how many of a column's searches have a prefilter.
func (s Seen) filteredPercent(u rule.Use) int32 {
	var all, filtered int64
	for _, c := range s.Calls {
		if c.Kind != Search || !u.IsOf(c.Column) {
			continue
		}
		all += c.Count
		if len(c.Conditions) > 0 && !c.Postfilter {
			filtered += c.Count
		}
	}
	if len(u.Filters) == 0 || all == 0 {
		return u.FilteredPercent
	}
	seen := int32(100 * filtered / all) //nolint:gosec // at most 100
	if u.FilteredPercent != 0 && (all < fairSample || max(seen-u.FilteredPercent, u.FilteredPercent-seen) <= percentSwing) {
		return u.FilteredPercent
	}
	return percentStep * max(1, (seen+percentStep/2)/percentStep)
}
