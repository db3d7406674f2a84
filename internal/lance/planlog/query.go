// Package planlog reads the plans that LanceDB and pylance log, and keeps the shapes of the queries. It keeps no value.
//
// The text is no API of Lance. `make compatibility` checks the reader against each release.
package planlog

import (
	"encoding/json"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// Kind is what a query does.
type Kind = usage.Kind

// The kinds that a log shows.
const (
	Search = usage.Search
	Text   = usage.Text
	Lookup = usage.Lookup
	Count  = usage.Count
	Delete = usage.Delete
	Upsert = usage.Upsert // only those that use no index, and update what they match
)

// Unnamed is the Index of a search whose plan uses one without naming it, as for a batch of query vectors.
const Unnamed = "(unnamed)"

// Query is the shape of some queries.
type Query struct {
	Table  string `json:"table"`            // the path without scheme, bucket and leading slash, percent-decoded
	Logged string `json:"logged,omitempty"` // the path as logged, if it differs: a local folder may really be called a%20b
	Kind   Kind   `json:"kind"`

	Read     []string `json:"read,omitempty"`    // the columns that a flat search reads, among them the vector column
	Metric   string   `json:"metric,omitempty"`  // in lower case; not every plan with an Index tells it
	Index    string   `json:"index,omitempty"`   // the vector index, or empty for a scan
	Segment  string   `json:"segment,omitempty"` // a UUID of the vector index, where only that tells the table
	MinLimit int64    `json:"min_limit"`         // with the offset, without the refine factor; 0 if there is none
	MaxLimit int64    `json:"max_limit"`
	Range    bool     `json:"range,omitempty"`   // a distance range; a plan shows it only for a flat search or a refine step
	Pylance  bool     `json:"pylance,omitempty"` // a hint: a flat search lacks the limit that LanceDB always adds to its k

	Texts []string `json:"texts,omitempty"` // the columns that a text search scans, wholly or for unindexed rows

	TextIndexed  bool     `json:"text_indexed,omitempty"`
	IndexedTexts []string `json:"indexed_texts,omitempty"` // the columns of those indexes; older releases name none

	Conditions    []predicate.Condition `json:"conditions,omitempty"`
	Verbatim      []predicate.Condition `json:"verbatim,omitempty"`     // see [predicate.Verbatim]
	OtherFilter   bool                  `json:"other_filter,omitempty"` // a search has a prefilter that Conditions lack, as on _rowid
	Postfilter    bool                  `json:"postfilter,omitempty"`
	ScalarIndexes []string              `json:"scalar_indexes,omitempty"` // older releases name none
	Indexed       []string              `json:"indexed,omitempty"`        // the columns that scalar indexes answer

	Key     []string `json:"key,omitempty"`     // by which an upsert matches rows
	Partial bool     `json:"partial,omitempty"` // it sends only some of the table's columns

	Count int64 `json:"count"`
	// Repeats are those of them that read one fragment, and have the very text of the plan before. Spark logs one for each fragment.
	Repeats int64 `json:"-"`

	FirstAt, LastAt times.Millis `json:"-"` // as the log has them; the milliseconds only give their order

	History usage.History `json:"-"` // of the plans, in one series
}

// Shape identifies a query whatever its count, its times and its limits.
func (q *Query) Shape() string {
	plain := *q
	plain.Count = 0
	plain.MinLimit = 0
	plain.MaxLimit = 0
	key, _ := json.Marshal(plain) // it has only texts and numbers
	return string(key)
}

// HasPrefilter reports whether a search is limited to some rows.
func (q *Query) HasPrefilter() bool {
	return q.OtherFilter || len(q.Conditions)+len(q.Verbatim) > 0 && !q.Postfilter
}

// Queries returns how many queries the plans stand for, on a table of so many fragments.
func (q *Query) Queries(fragments int) int64 {
	each := int64(max(fragments, 1))
	return max(q.Count-q.Repeats, (q.Count+each-1)/each)
}

// Stats counts what a Reader has seen.
type Stats struct {
	Plans      int64 `json:"plans"`      // all, also those that are no queries
	Unreadable int64 `json:"unreadable"` // cut, garbled, or without a table
	Dropped    int64 `json:"dropped"`    // to bound time and memory
	Lines      int64 `json:"lines"`
}
