package dispatch

import (
	"container/heap"

	"github.com/lancemaster/lancemaster/internal/job"
)

// queue is a heap of the backends that can do jobs with the same needs. Those that are not in doubt come first, then
// the least loaded, then the lowest id. It lasts one round.
type queue struct {
	short   bool
	entries []entry
	why     wait // none is free; worked out once
}

// entry is a backend with the load that it was ordered by. Its true load may have grown since.
type entry struct {
	*candidate
	held int
}

func (q *queue) entryOf(b *candidate) entry {
	held, _ := b.limits.Pool(b.load, q.short)
	return entry{b, held}
}

func (e entry) before(other entry) bool {
	switch {
	case e.doubt != other.doubt:
		return other.doubt
	case e.held != other.held:
		return e.held < other.held
	}
	return e.backend.ID < other.backend.ID
}

func (q *queue) Len() int           { return len(q.entries) }
func (q *queue) Less(i, j int) bool { return q.entries[i].before(q.entries[j]) }
func (q *queue) Swap(i, j int)      { q.entries[i], q.entries[j] = q.entries[j], q.entries[i] }
func (q *queue) Push(e any)         { q.entries = append(q.entries, e.(entry)) } //nolint:errcheck // as container/heap has it

// Pop drops the last entry. Callers read the top before they remove it.
func (q *queue) Pop() any {
	q.entries = q.entries[:len(q.entries)-1]
	return nil
}

// queue returns the round's queue for some needs.
func (c *capacity) queue(n needs) *queue {
	q := c.queues[n]
	if q != nil {
		return q
	}
	q = &queue{short: n.short}
	for i := range c.backends {
		if b := &c.backends[i]; b.limits.Free(b.load, n.short) && c.able(b, &n) {
			q.entries = append(q.entries, q.entryOf(b))
		}
	}
	heap.Init(q)
	c.queues[n] = q
	return q
}

// top returns the first backend that is free; its candidate is nil if there is none.
func (q *queue) top(c *capacity) entry {
	for len(q.entries) > 0 {
		switch now := q.entryOf(q.entries[0].candidate); {
		case now != q.entries[0]:
			q.entries[0] = now
			heap.Fix(q, 0)
		case c.free(now.candidate, q.short):
			return now
		default:
			heap.Pop(q)
		}
	}
	return entry{}
}

// best is top for a job at which a backend has just failed. For this job, that one is in doubt.
func (q *queue) best(c *capacity, last job.BackendID) *candidate {
	first := q.top(c)
	if first.candidate == nil || first.backend.ID != last || first.doubt {
		return first.candidate
	}
	heap.Pop(q)
	second := q.top(c)
	heap.Push(q, first)
	if second.candidate != nil && (!second.doubt || second.held < first.held) {
		return second.candidate
	}
	return first.candidate
}
