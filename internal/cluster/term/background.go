package term

import (
	"context"
	"errors"
	"sync"
)

// Background runs the work of a [Service] that is one goroutine. The zero value is stopped.
type Background struct {
	mu      sync.Mutex
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Go starts the work, unless that of an earlier term was not stopped.
func (b *Background) Go(ctx context.Context, work func(context.Context)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cancel != nil {
		return errors.New("the service is started already; stop it first")
	}
	ctx, b.cancel = context.WithCancel(ctx)
	b.running.Go(func() { work(ctx) })
	return nil
}

// Stop ends the work and waits for it.
func (b *Background) Stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cancel != nil {
		b.cancel()
	}
	b.running.Wait()
	b.cancel = nil
}
