package app

import (
	"context"
	"time"
)

// flushDelay bounds how far the state file is behind the Raft log, and so what a master that has crashed shows to stale
// reads until it hears from a leader.
const flushDelay = time.Second

// startFlushes flushes the state a while after each change, or when it asks. It has no clock or goroutine of its own.
func (a *App) startFlushes() {
	stop, done := make(chan struct{}), make(chan struct{})
	changed := a.machine.AppliedChanged()
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				return
			case <-changed:
			}
			select {
			case <-stop:
				return
			case <-time.After(flushDelay):
			case <-a.machine.FlushDue():
			}
			changed = a.machine.AppliedChanged()
			finish := a.machine.BeginFlush() // not watched: it may wait for a long restore
			end := a.disk.Begin("flushing the state file")
			_ = finish() // the machine reports its own failure
			end()
			_ = a.machine.Mapped(releasePages) // fails only when the machine has stopped
		}
	}()
	a.onStop("flushes", func(context.Context) error {
		close(stop)
		<-done // the disk watch bounds a flush
		return nil
	})
}
