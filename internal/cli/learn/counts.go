package learn

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// namesTextTables is the oldest Lance that is measured to name the table of an indexed text search. Before, among several tables,
// nothing might ever show that such scans have ended.
var namesTextTables = readers.Lance(15, 0)

// counted returns a call as the journal keeps it.
func (t *Table) counted(c Call, q planlog.Query) usage.Seen {
	call := usage.Call{
		Kind: c.Kind, Column: cmp.Or(c.Column, c.text), Metric: c.Metric, Postfilter: c.Postfilter, FromHistory: c.FromHistory, Count: c.Count, LastAt: q.LastAt,
	}
	if c.Kind != usage.Upsert { // it is the same kind of call before its key is known
		call.Conditions = c.Conditions[:min(len(c.Conditions), usage.MaxConditions)]
	}
	if c.Kind == usage.Lookup {
		call.Limit = cmp.Or(q.MinLimit, q.MaxLimit)
	}
	if x, indexed := t.indexOn(c.Column); indexed && c.Kind == usage.Search {
		call.Metric = cmp.Or(c.Metric, x.Metric)
	}
	isSearch := c.Kind == usage.Search || c.Kind == usage.Text
	if c.searchesIndex || !isSearch && len(c.indexed) > 0 {
		call.Indexed = c.Count
		call.IndexedAt = q.LastAt
	}
	seen := usage.Seen{Calls: []usage.Call{call}, History: q.History.Spread(call.Kind, call.Indexed > 0, call.Count)}
	if call.Column != "" {
		searches := usage.Searches{Column: call.Column, Metric: call.Metric, FirstAt: q.FirstAt, LastAt: q.LastAt}
		if !c.searchesIndex && (c.Kind == usage.Search || t.alone || !t.reader.Before(namesTextTables)) {
			searches.ScannedAt = q.LastAt
		}
		if q.HasPrefilter() && c.Kind == usage.Search {
			searches.FilteredAt = q.LastAt
		}
		seen.Searches = []usage.Searches{searches}
	}
	return seen
}

// upserts returns what their plans show, unless the table lacks a column of their key.
func (t *Table) upserts(q planlog.Query) (seen usage.Seen) {
	var key []string
	for _, column := range q.Key {
		key = append(key, t.path(column))
		seen.Learned = append(seen.Learned, rule.Use{Column: t.path(column), Key: true})
	}
	if len(key) == 0 || len(key) > usage.MaxKey || slices.Contains(key, "") {
		return usage.Seen{}
	}
	if len(t.Key) == 0 {
		t.Key = key
	}
	if q.Partial {
		seen.Upserts.Partial = []indextype.PartialUpserts{{Key: key, Last: int64(q.LastAt)}}
	} else {
		seen.Upserts.Whole = indextype.WholeUpserts{First: int64(q.FirstAt), Last: int64(q.LastAt), Count: q.Count}
	}
	return seen
}

// handle is whether the searches of one column in this log use an index by now. The log may be that of several processes, of which
// only some are stale. So with each relapse they must go without a scan for longer, and the table's state does not flap.
type handle struct {
	lastAt       times.Millis
	scannedAt    times.Millis
	indexedSince times.Millis // 0: not now
	probation    time.Duration
}

const firstProbation, longestProbation = 15 * time.Second, time.Hour

// follow takes in the searches of a part of the log, and adds since when they use the index.
func (t *Table) follow(s *usage.Searches) {
	key := [2]string{s.Column, s.Metric}
	h := cmp.Or(t.handles[key], &handle{})
	t.handles[key] = h
	if s.ScannedAt != 0 && h.indexedSince != 0 {
		h.indexedSince = 0
		h.probation = min(max(8*h.probation, firstProbation), longestProbation)
	}
	h.lastAt = max(h.lastAt, s.LastAt)
	h.scannedAt = max(h.scannedAt, s.ScannedAt)
	if h.indexedSince == 0 && s.LastAt.Time().Sub(h.scannedAt.Time()) > h.probation {
		h.indexedSince = s.LastAt
	}
	s.IndexedSince = h.indexedSince
}

// End returns what the end of the application shows: its scans have ceased.
func (t *Table) End() (seen usage.Seen) {
	for key, h := range t.handles {
		if h.indexedSince == 0 {
			ended := usage.Searches{Column: key[0], Metric: key[1], FirstAt: h.lastAt, LastAt: h.lastAt, EndedAt: h.lastAt}
			seen = seen.Plus(usage.Seen{Searches: []usage.Searches{ended}})
		}
	}
	return seen
}
