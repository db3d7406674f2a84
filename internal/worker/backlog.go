package worker

import (
	"sync"
	"time"
)

// longestDelay is how long the report of a short job may wait for others.
const longestDelay = 300 * time.Millisecond

// backlog lets the reports of short jobs leave together while others wait for their turn. The leader then journals them in one
// write, and likewise the plans and dispatches that follow. For small tables that costs much less than one job at a time.
type backlog struct {
	mu      sync.Mutex
	waiting int    // jobs, for their turn
	batch   *batch // nil: no report waits
}

// batch is the reports that leave together.
type batch struct {
	reports int
	timer   *time.Timer
	due     chan struct{}
}

// count notes that jobs have begun or ceased to wait for their turn.
func (b *backlog) count(jobs int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting += jobs
	b.releaseIfDue()
}

// join adds a report, and returns a channel that is closed when it may leave.
func (b *backlog) join() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.batch == nil {
		next := &batch{due: make(chan struct{})}
		next.timer = time.AfterFunc(longestDelay, func() { b.expire(next) })
		b.batch = next
	}
	joined := b.batch
	joined.reports++
	b.releaseIfDue()
	return joined.due
}

// releaseIfDue keeps fewer reports than jobs wait. Each takes a slot, and the worker must not run dry before they are refilled.
func (b *backlog) releaseIfDue() {
	if b.batch != nil && b.batch.reports >= b.waiting {
		b.release()
	}
}

func (b *backlog) expire(late *batch) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.batch == late {
		b.release()
	}
}

func (b *backlog) release() {
	b.batch.timer.Stop()
	close(b.batch.due)
	b.batch = nil
}
