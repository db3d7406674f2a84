package endpoint

import "sync"

// activity counts the dispatches that are being answered or worked on.
type activity struct {
	mu    sync.Mutex
	count int
	idle  chan struct{} // closed when count falls to 0
}

func (a *activity) begin() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.count++; a.count == 1 {
		a.idle = make(chan struct{})
	}
}

func (a *activity) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.count--; a.count == 0 {
		close(a.idle)
	}
}

// Idle returns a channel that is closed once no dispatch is being answered or worked on. A dispatch counts from before its
// answer, so that a backend which waits here loses no job that it has acknowledged.
func (e *Endpoint) Idle() <-chan struct{} {
	a := &e.activity
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.idle == nil {
		a.idle = make(chan struct{})
		close(a.idle)
	}
	return a.idle
}
