package overview

import (
	"context"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
)

const (
	// An answer that took longer than cheap is reused for keepFactor times as long as it took.
	cheap, keepFactor = 200 * time.Millisecond, 20
	// An answer that nobody waits for is worked out again after staleFactor times as long, so it takes a hundredth of a core.
	staleFactor = 100
	firstWait   = 250 * time.Millisecond
	// memoTime bounds the work on one answer.
	memoTime = 10 * time.Minute
)

// memo shares an answer that takes long with many tables, however many people ask. With few tables it is always current.
type memo[T any] struct {
	mu   sync.Mutex
	last *answer[T]
	done *answer[T] // the last one that is ready; only for latest
}

type answer[T any] struct {
	began time.Time
	ready chan struct{} // closed when the rest is set
	value T
	err   error
	// get reuses it until one time, and latest until the other.
	until, staleAt time.Time
}

// get returns the answer. The work goes on if the caller gives up, so that the next one finds it done.
func (m *memo[T]) get(ctx context.Context, o *Overview, work func(context.Context) (T, error)) (T, error) {
	m.mu.Lock()
	if m.last == nil || m.last.isReady() && !o.env.Now().Before(m.last.until) {
		m.start(o, work)
	}
	a := m.last
	m.mu.Unlock()
	return a.wait(ctx, o)
}

func (m *memo[T]) start(o *Overview, work func(context.Context) (T, error)) {
	a := &answer[T]{began: o.env.Now(), ready: make(chan struct{})}
	m.last = a
	o.term.Go(func() { a.workOut(o, work) })
}

func (a *answer[T]) wait(ctx context.Context, o *Overview) (none T, _ error) {
	select {
	case <-a.ready:
		return a.value, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	case <-o.term.Context().Done():
		return none, o.term.Context().Err()
	}
}

func (a *answer[T]) isReady() bool {
	select {
	case <-a.ready:
		return true
	default:
		return false
	}
}

func (a *answer[T]) workOut(o *Overview, work func(context.Context) (T, error)) {
	defer close(a.ready)
	ctx, cancel := context.WithTimeout(o.term.Context(), memoTime)
	defer cancel()
	a.value, a.err = work(ctx)
	took := o.env.Now().Sub(a.began)
	a.staleAt = a.began.Add(staleFactor * took)
	if took > cheap {
		a.until = a.began.Add(min(keepFactor*took, took+discovery.ListEvery))
	}
}

// latest returns the newest answer that there is, and has the next one worked out in the background once that is old. It
// waits only for the first one, and only just after that has begun.
func (m *memo[T]) latest(ctx context.Context, o *Overview, work func(context.Context) (T, error)) (_ T, found bool) {
	m.mu.Lock()
	if a := m.last; a != nil && a.isReady() && a.err == nil {
		m.done = a
	}
	done := m.done
	if m.last == nil || m.last.isReady() && !o.env.Now().Before(m.last.staleAt) {
		m.start(o, work)
	}
	first := m.last
	m.mu.Unlock()
	if done != nil {
		return done.value, true
	}
	ctx, cancel := context.WithTimeout(ctx, firstWait-o.env.Now().Sub(first.began))
	defer cancel()
	value, err := first.wait(ctx, o)
	return value, err == nil
}
