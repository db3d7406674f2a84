package upkeep

import "container/heap"

// queue holds each table at most once, the one with the lowest rank first. The zero value is empty.
type queue struct{ ranks ranks }

// put adds a table, or changes its rank.
func (q *queue) put(t *table, rank int64) {
	if i, queued := q.ranks.at[t]; queued {
		q.ranks.list[i].rank = rank
		heap.Fix(&q.ranks, i)
		return
	}
	heap.Push(&q.ranks, ranked{t, rank})
}

func (q *queue) remove(t *table) {
	if i, queued := q.ranks.at[t]; queued {
		heap.Remove(&q.ranks, i)
	}
}

// first returns nil if the queue is empty.
func (q *queue) first() *table {
	if len(q.ranks.list) == 0 {
		return nil
	}
	return q.ranks.list[0].table
}

type ranked struct {
	table *table
	rank  int64
}

// ranks is a heap.Interface.
type ranks struct {
	list []ranked
	at   map[*table]int
}

// Len counts the tables.
func (r *ranks) Len() int { return len(r.list) }

// Less compares two ranks.
func (r *ranks) Less(i, j int) bool { return r.list[i].rank < r.list[j].rank }

// Swap exchanges two tables.
func (r *ranks) Swap(i, j int) {
	r.list[i], r.list[j] = r.list[j], r.list[i]
	r.at[r.list[i].table], r.at[r.list[j].table] = i, j
}

// Push appends a ranked table.
func (r *ranks) Push(x any) {
	entry, _ := x.(ranked)
	put(&r.at, entry.table, len(r.list))
	r.list = append(r.list, entry)
}

// Pop drops the last one.
func (r *ranks) Pop() any {
	last := len(r.list) - 1
	delete(r.at, r.list[last].table)
	r.list[last], r.list = ranked{}, r.list[:last]
	return nil
}

// put makes a map only when it is needed.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
