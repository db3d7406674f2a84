package planlog

import (
	"io"
	"sync/atomic"
)

// The plans that wait to be read. More are dropped.
const (
	maxWaiting      = 4096
	maxWaitingBytes = 8 * maxPlan
)

// Relay passes the log of a running application on. It only splits it, and leaves the reading of plans to another goroutine.
type Relay struct {
	reader *Reader
	all    io.Writer // gets the log as it is, or is nil

	waiting      chan *plan
	waitingBytes atomic.Int64
	done         chan struct{}
}

// NewRelay returns one that writes to stderr, with or without the plans.
func NewRelay(stderr io.Writer, showsPlans bool) *Relay {
	r := &Relay{reader: NewReader(stderr), waiting: make(chan *plan, maxWaiting), done: make(chan struct{})}
	if showsPlans {
		r.reader = NewReader(nil)
		r.all = stderr
	}
	r.reader.splitter.finished = r.enqueue
	go func() {
		defer close(r.done)
		for next := range r.waiting {
			r.reader.findings.add(next)
			r.waitingBytes.Add(-int64(min(next.size, maxPlan)))
		}
	}()
	return r
}

func (r *Relay) enqueue(next *plan) {
	if len(r.waiting) == maxWaiting || r.waitingBytes.Load() > maxWaitingBytes {
		r.reader.findings.count(func(s *Stats) {
			s.Plans++
			s.Dropped++
		})
		return
	}
	r.waitingBytes.Add(int64(min(next.size, maxPlan)))
	r.waiting <- next
}

// Reader has the queries so far.
func (r *Relay) Reader() *Reader { return r.reader }

// SkipPlans has the plans go unread.
func (r *Relay) SkipPlans() { r.reader.splitter.finished = func(*plan) {} }

// Pause says that the application has been quiet, so that nothing is held back any more.
func (r *Relay) Pause() { r.safely(r.reader.splitter.pause) }

// IsBetweenPlans reports whether no line and no plan is unfinished.
func (r *Relay) IsBetweenPlans() bool {
	return len(r.reader.splitter.line) == 0 && len(r.reader.splitter.plans) == 0
}

// Feed takes the next piece of the log.
func (r *Relay) Feed(data []byte) {
	if r.all != nil {
		_, _ = r.all.Write(data)
	}
	r.safely(func() { _, _ = r.reader.splitter.Write(data) })
}

// safely keeps a fault of ours from the application, at the price of the text in hand.
func (r *Relay) safely(step func()) {
	defer func() {
		if recover() != nil {
			r.reader.splitter.reset()
			r.reader.findings.count(func(s *Stats) { s.Dropped++ })
		}
	}()
	step()
}

// Close ends the log, and returns the closed Reader once it has read all plans.
func (r *Relay) Close() *Reader {
	r.safely(r.reader.splitter.close)
	close(r.waiting)
	<-r.done
	r.reader.splitter.finished = r.reader.findings.add
	return r.reader
}
