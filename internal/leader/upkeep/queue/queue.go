// Package queue has a priority queue whose members can be moved and removed.
package queue

import "container/heap"

// Queue holds each member at most once, the one with the lowest rank first. The zero value is empty.
type Queue[T any] struct{ ranks ranks[T] }

// Put adds a member, or changes its rank.
func (q *Queue[T]) Put(member *T, rank int64) {
	if i, queued := q.ranks.at[member]; queued {
		q.ranks.list[i].rank = rank
		heap.Fix(&q.ranks, i)
		return
	}
	if q.ranks.at == nil {
		q.ranks.at = map[*T]int{}
	}
	heap.Push(&q.ranks, ranked[T]{member, rank})
}

// Remove takes a member out, if it is there.
func (q *Queue[T]) Remove(member *T) {
	if i, queued := q.ranks.at[member]; queued {
		heap.Remove(&q.ranks, i)
	}
}

// First returns nil if the queue is empty.
func (q *Queue[T]) First() *T {
	if len(q.ranks.list) == 0 {
		return nil
	}
	return q.ranks.list[0].member
}

type ranked[T any] struct {
	member *T
	rank   int64
}

// ranks is a heap.Interface.
type ranks[T any] struct {
	list []ranked[T]
	at   map[*T]int
}

// Len counts the members.
func (r *ranks[T]) Len() int { return len(r.list) }

// Less compares two ranks.
func (r *ranks[T]) Less(i, j int) bool { return r.list[i].rank < r.list[j].rank }

// Swap exchanges two members.
func (r *ranks[T]) Swap(i, j int) {
	r.list[i], r.list[j] = r.list[j], r.list[i]
	r.at[r.list[i].member], r.at[r.list[j].member] = i, j
}

// Push appends a ranked member.
func (r *ranks[T]) Push(x any) {
	entry, _ := x.(ranked[T])
	r.at[entry.member] = len(r.list)
	r.list = append(r.list, entry)
}

// Pop drops the last one.
func (r *ranks[T]) Pop() any {
	last := len(r.list) - 1
	delete(r.at, r.list[last].member)
	r.list[last], r.list = ranked[T]{}, r.list[:last]
	return nil
}
