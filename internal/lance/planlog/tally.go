package planlog

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

const (
	maxShapes    = 4096
	maxShapeSize = 8 << 10 // bytes
)

// tally counts queries by their shape, in bounded memory.
type tally struct {
	shapes  map[string]*counted // by their JSON, which shares no memory with a plan and its values
	added   int64
	dropped int64
}

// group is what a flood of other shapes must not crowd out. One search with another metric decides about an index.
type group struct {
	table  string
	kind   Kind
	metric string
}

type counted struct {
	group    group
	order    int64
	count    int64
	repeats  int64
	minLimit int64
	maxLimit int64
	firstAt  times.Millis
	lastAt   times.Millis
	history  usage.History
}

func (t *tally) add(q Query) {
	if t.shapes == nil {
		t.shapes = map[string]*counted{}
	}
	key := q.Shape()
	if len(key) > maxShapeSize {
		t.dropped += q.Count
		return
	}
	limit := q.MinLimit
	c := t.shapes[key]
	if c == nil {
		if len(t.shapes) == maxShapes {
			t.evict()
		}
		t.added++
		c = &counted{group: group{q.Table, q.Kind, q.Metric}, order: t.added, minLimit: limit, firstAt: q.FirstAt}
		t.shapes[key] = c
	}
	c.count += q.Count
	c.repeats += q.Repeats
	c.firstAt = min(c.firstAt, q.FirstAt)
	c.lastAt = max(c.lastAt, q.LastAt)
	c.history = c.history.Plus(q.History)
	if q.Kind == Search && min(c.minLimit, limit) == 0 { // a search has one, but a plan may not tell it
		c.minLimit = max(c.minLimit, limit)
	} else {
		c.minLimit = min(c.minLimit, limit)
	}
	c.maxLimit = max(c.maxLimit, q.MaxLimit)
}

// evict makes room for many shapes at once. It drops the rarest of the largest groups, and the last of a group only if all are the last.
func (t *tally) evict() {
	keys := slices.SortedFunc(maps.Keys(t.shapes), func(a, b string) int {
		return cmp.Or(cmp.Compare(t.shapes[b].count, t.shapes[a].count), cmp.Compare(t.shapes[a].order, t.shapes[b].order))
	})
	rank := make(map[string]int, len(keys)) // within its group, the most frequent first
	ranked := map[group]int{}
	for _, key := range keys {
		rank[key] = ranked[t.shapes[key].group]
		ranked[t.shapes[key].group]++
	}
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(rank[a], rank[b]) })
	for _, key := range keys[maxShapes*7/8:] {
		t.dropped += t.shapes[key].count
		delete(t.shapes, key)
	}
}

// queries returns the shapes in the order of their JSON, and so by table.
func (t *tally) queries() []Query {
	var queries []Query
	for _, key := range slices.Sorted(maps.Keys(t.shapes)) {
		var q Query
		if json.Unmarshal([]byte(key), &q) != nil {
			continue
		}
		c := t.shapes[key]
		q.Count = c.count
		q.Repeats = c.repeats
		q.MinLimit = c.minLimit
		q.MaxLimit = c.maxLimit
		q.FirstAt = c.firstAt
		q.LastAt = c.lastAt
		q.History = c.history
		queries = append(queries, q)
	}
	return queries
}
