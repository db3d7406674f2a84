// Package service runs a master or a worker in this process: its start, signals, reloads and stop, and its state for systemd.
package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// Node is a master or a worker that runs in this process.
type Node interface {
	Done() <-chan error // reports a fault that the process must not survive
	Disconnect()        // closes listeners and connections, before the process ends for such a fault
	Stop(context.Context) error
}

// stopMargin is added to a node's own timeout before it is given up.
const stopMargin = 2 * time.Second

// Lifecycle is how a node is run until it is told to stop.
type Lifecycle struct {
	// Start starts the node; when it fails nothing of the node is left.
	Start func(context.Context) (Node, error)
	// Started is called once the node has started.
	Started func() error
	// StopTimeout is how long the node gives itself to stop, which a reload may change.
	StopTimeout func() time.Duration
	Signals     <-chan os.Signal
	// Reload is called when Reloads has a signal while the node runs; both may be nil. It reads files that may hang, so
	// it runs beside the wait for signals. One reload runs at a time, and signals that come meanwhile cause one more.
	// Its context ends when the node is to stop. ReloadIsSlow is called when a reload has taken [slowReload].
	Reload       func(context.Context)
	Reloads      <-chan os.Signal
	ReloadIsSlow func()
	// Stopping is called when a started node is about to stop; it may be nil.
	Stopping func()
}

// reloadSignals makes the channel of the signal that reloads the configuration. It is taken from the
// beginning, since the default is to end the process.
func reloadSignals() (signals chan os.Signal, end func()) {
	signals = make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	return signals, func() { signal.Stop(signals) }
}

// StopSignals makes the channel of the signals that stop a node, and of others; the caller ends it.
func StopSignals(others ...os.Signal) (signals chan os.Signal, end func()) {
	signals = make(chan os.Signal, 2)
	signal.Notify(signals, append(others, os.Interrupt, syscall.SIGTERM)...)
	return signals, func() { signal.Stop(signals) }
}

// Run runs a node until a signal comes or ctx ends, and then stops it. A second signal or a fatal fault ends it at
// once. Unfinished work then ends with the process, as with kill -9; the journal is made for that.
func Run(ctx context.Context, l Lifecycle) error {
	startCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	starting := make(chan started, 1)
	go func() {
		n, err := l.Start(startCtx)
		starting <- started{n, err}
	}()
	select {
	case s := <-starting:
		if s.err != nil {
			return s.err
		}
		return l.run(ctx, s.n)
	case <-l.Signals:
	case <-ctx.Done():
	}
	cancel()
	select {
	case s := <-starting:
		switch {
		case s.err == nil:
			return l.Stop(ctx, s.n)
		case errors.Is(s.err, context.Canceled):
			return nil // as it was told
		}
		return s.err
	case <-l.Signals:
		return errors.New("stopped at once by a second signal, while starting")
	case <-time.After(l.StopTimeout() + stopMargin):
		return fmt.Errorf("the start did not end within %s of being told to; stopped at once", l.StopTimeout()+stopMargin)
	}
}

// started is how a start ended.
type started struct {
	n   Node
	err error
}

// run waits until a started node is to stop, and stops it.
func (l Lifecycle) run(ctx context.Context, n Node) error {
	if err := l.Started(); err != nil {
		return errors.Join(err, l.Stop(ctx, n))
	}
	reloading, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.reloadOnSignal(reloading)
	}()
	select {
	case err := <-n.Done():
		n.Disconnect()
		return fmt.Errorf("the node cannot go on: %w", err)
	case <-l.Signals:
	case <-ctx.Done():
	}
	cancel()
	err := l.Stop(ctx, n)
	select {
	case <-ended:
	case <-time.After(reloadGrace): // it hangs in the system, and ends with the process
	}
	return err
}

const (
	// slowReload is how long a reload may take before something is said.
	slowReload = 10 * time.Second
	// reloadGrace is how long a stopped node waits for a reload.
	reloadGrace = time.Second
)

// reloadOnSignal reloads for each signal until ctx ends, one at a time. The channel keeps one that comes meanwhile.
func (l Lifecycle) reloadOnSignal(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.Reloads:
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			l.Reload(ctx)
		}()
		select {
		case <-ended:
			continue
		case <-time.After(slowReload):
			l.ReloadIsSlow()
		}
		<-ended
	}
}

// Stop stops the node, within its timeout and until a second signal.
func (l Lifecycle) Stop(ctx context.Context, n Node) error {
	if l.Stopping != nil {
		l.Stopping()
	}
	timeout := l.StopTimeout()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	stopped := make(chan error, 1)
	go func() { stopped <- n.Stop(ctx) }()
	select {
	case err := <-stopped:
		return err
	case <-l.Signals:
		return errors.New("stopped at once by a second signal")
	case <-time.After(timeout + stopMargin):
		return fmt.Errorf("the node did not stop within %s; stopped at once", timeout+stopMargin)
	}
}
