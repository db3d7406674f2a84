package learn

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

// counted returns a call as the journal keeps it.
func (t *Table) counted(c Call, q planlog.Query) usage.Seen {
	call := usage.Call{
		Kind: c.Kind, Column: cmp.Or(c.Column, c.text), Metric: c.Metric, Postfilter: c.Postfilter, FromHistory: c.FromHistory, Count: c.Count, LastAt: q.LastAt,
	}
	if c.Kind != usage.Upsert { // it is the same kind of call before its key is known
		call.Conditions = c.Conditions[:min(len(c.Conditions), usage.MaxConditions)]
	}
	if x, indexed := t.indexOn(c.Column); indexed && c.Kind == usage.Search {
		call.Metric = cmp.Or(c.Metric, x.Metric)
	}
	isSearch := c.Kind == usage.Search || c.Kind == usage.Text
	if c.searchesIndex || !isSearch && len(c.indexed) > 0 {
		call.Indexed = c.Count
		call.IndexedAt = q.LastAt
	}
	seen := usage.Seen{Calls: []usage.Call{call}}
	if call.Column != "" {
		searches := usage.Searches{Column: call.Column, Metric: call.Metric, FirstAt: q.FirstAt, LastAt: q.LastAt}
		if !c.searchesIndex {
			searches.ScannedAt = q.LastAt
		}
		seen.Searches = []usage.Searches{searches}
	}
	return seen
}

// handle is whether the searches of one column in this log use an index by now. The log may be that of several processes, of which
// only some are stale. So with each relapse they must go without a scan for longer, and the table's state does not flap.
type handle struct {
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
	h.scannedAt = max(h.scannedAt, s.ScannedAt)
	if h.indexedSince == 0 && s.LastAt.Time().Sub(h.scannedAt.Time()) > h.probation {
		h.indexedSince = s.LastAt
	}
	s.IndexedSince = h.indexedSince
}
