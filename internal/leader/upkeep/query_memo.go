package upkeep

import (
	"context"
	"sync"
	"time"
)

const (
	// An answer that took longer than cheap is reused for keepFactor times as long as it took.
	cheap, keepFactor = 200 * time.Millisecond, 20
	// memoTime bounds the work on one answer.
	memoTime = 10 * time.Minute
)

// memo shares an answer that takes long with many tables, however many people ask. With few tables it is always current.
type memo[T any] struct {
	mu   sync.Mutex
	last *answer[T]
}

type answer[T any] struct {
	ready chan struct{} // closed when the rest is set
	value T
	err   error
	until time.Time
}

// get returns the answer. The work goes on if the caller gives up, so that the next one finds it done.
func (m *memo[T]) get(ctx context.Context, r *run, work func(context.Context) (T, error)) (none T, _ error) {
	m.mu.Lock()
	a := m.last
	if a == nil || a.expired(r.cfg.Now()) {
		a = &answer[T]{ready: make(chan struct{})}
		m.last = a
		r.spawn(func() { a.workOut(r, work) })
	}
	m.mu.Unlock()
	select {
	case <-a.ready:
		return a.value, a.err
	case <-ctx.Done():
		return none, ctx.Err()
	case <-r.ctx.Done():
		return none, r.ctx.Err()
	}
}

func (a *answer[T]) expired(now time.Time) bool {
	select {
	case <-a.ready:
		return !now.Before(a.until)
	default:
		return false
	}
}

func (a *answer[T]) workOut(r *run, work func(context.Context) (T, error)) {
	defer close(a.ready)
	ctx, cancel := context.WithTimeout(r.ctx, memoTime)
	defer cancel()
	began := r.cfg.Now()
	a.value, a.err = work(ctx)
	if took := r.cfg.Now().Sub(began); took > cheap {
		a.until = began.Add(min(keepFactor*took, took+listEvery))
	}
}

// spawn runs f in the background, unless the term has ended.
func (r *run) spawn(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() == nil {
		r.running.Go(f)
	}
}
