// Package background runs the goroutines of one term, so that all of them end with it.
package background

import (
	"context"
	"sync"
	"time"
)

// Group is the goroutines of one term.
type Group struct {
	ctx    context.Context
	cancel context.CancelFunc
	now    func() time.Time
	sleep  time.Duration

	mu      sync.Mutex // no goroutine starts after Stop has begun to wait
	running sync.WaitGroup
}

// New returns a group whose loops go by a clock, and sleep for at most some time.
func New(ctx context.Context, now func() time.Time, sleep time.Duration) *Group {
	g := &Group{now: now, sleep: sleep}
	g.ctx, g.cancel = context.WithCancel(ctx)
	return g
}

// Context ends with the term.
func (g *Group) Context() context.Context { return g.ctx }

// Ended reports whether the term is over.
func (g *Group) Ended() bool { return g.ctx.Err() != nil }

// Go runs f in the background, unless the term has ended.
func (g *Group) Go(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.Ended() {
		g.running.Go(f)
	}
}

// Stop ends the term, and waits for its goroutines.
func (g *Group) Stop() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.running.Wait()
}

// Never is later than anything that a loop waits for.
var Never = time.Unix(1<<40, 0)

// Loop runs a step until the term ends: at once, when it is woken, and at the time that the step has returned.
func (g *Group) Loop(wake Signal, step func() (next time.Time)) {
	g.Go(func() {
		timer := time.NewTimer(g.sleep)
		defer timer.Stop()
		for !g.Ended() {
			next := step()
			timer.Reset(min(next.Sub(g.now()), g.sleep))
			select {
			case <-timer.C:
			case <-wake:
			case <-g.ctx.Done():
			}
		}
	})
}

// Signal wakes a loop. Many sends before it looks are one.
type Signal chan struct{}

// NewSignal returns one that has not been sent.
func NewSignal() Signal { return make(Signal, 1) }

// Send does not block.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}
