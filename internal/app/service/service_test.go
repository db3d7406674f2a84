package service

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
)

// fakeNode takes some time to stop, or never does.
type fakeNode struct {
	done    chan error
	stopFor time.Duration
	stopped atomic.Bool
	bounded atomic.Bool
	cut     atomic.Bool
}

func (n *fakeNode) Done() <-chan error { return n.done }

func (n *fakeNode) Disconnect() { n.cut.Store(true) }

func (n *fakeNode) Stop(ctx context.Context) error {
	_, bounded := ctx.Deadline()
	n.bounded.Store(bounded)
	await.Pass(n.stopFor)
	n.stopped.Store(true)
	return nil
}

func TestRun(t *testing.T) {
	const bound = 10 * time.Second
	startFailed := errors.New("port taken")
	for _, tt := range []struct {
		name     string
		startFor time.Duration // the start ends early when it is told to
		startErr error
		deaf     bool // the start does not listen to its context
		stopFor  time.Duration
		upErr    error
		fatal    bool // a second after the start
		signals  []time.Duration
		want     string // part of the error, empty: none
		stopped  bool
		took     time.Duration
	}{
		{name: "a signal", signals: []time.Duration{time.Minute}, stopFor: time.Second, stopped: true, took: time.Minute + time.Second},
		{name: "a second signal", signals: []time.Duration{time.Minute, time.Minute + 2*time.Second}, stopFor: 9 * time.Second, want: "second signal", took: time.Minute + 2*time.Second},
		{name: "a stop that hangs", signals: []time.Duration{time.Minute}, stopFor: time.Hour, want: "did not stop within", took: time.Minute + bound + stopMargin},
		{name: "a fatal fault", fatal: true, want: "cannot go on: disk stalled", took: time.Second},
		{name: "no start", startErr: startFailed, want: "port taken"},
		{name: "a signal while starting", startFor: time.Hour, signals: []time.Duration{time.Second}, took: time.Second},
		{name: "a signal while starting, too late", startFor: 3 * time.Second, deaf: true, signals: []time.Duration{time.Second}, stopped: true, took: 3 * time.Second},
		{name: "a start that hangs", startFor: time.Hour, deaf: true, signals: []time.Duration{time.Second}, want: "start did not end", took: time.Second + bound + stopMargin},
		{name: "two signals while starting", startFor: time.Hour, deaf: true, signals: []time.Duration{time.Second, 2 * time.Second}, want: "while starting", took: 2 * time.Second},
		{name: "no output", upErr: errors.New("disk full"), want: "disk full", stopped: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNode{done: make(chan error, 1), stopFor: tt.stopFor}
				signals := make(chan os.Signal, 2)
				for _, at := range tt.signals {
					time.AfterFunc(at, func() { signals <- syscall.SIGTERM })
				}
				if tt.fatal {
					time.AfterFunc(time.Second, func() { n.done <- errors.New("disk stalled") })
				}
				begun := time.Now()
				err := Run(t.Context(), Lifecycle{
					StopTimeout: func() time.Duration { return bound },
					Signals:     signals,
					Started:     func() error { return tt.upErr },
					Start: func(ctx context.Context) (Node, error) {
						told := ctx.Done()
						if tt.deaf {
							told = nil
						}
						select {
						case <-time.After(tt.startFor):
							return n, tt.startErr
						case <-told:
							return nil, ctx.Err()
						}
					},
				})
				if took := time.Since(begun); took != tt.took {
					t.Errorf("it took %s, want %s", took, tt.took)
				}
				if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
					t.Errorf("the error is %v, want %q", err, tt.want)
				}
				if n.stopped.Load() != tt.stopped || tt.stopped && !n.bounded.Load() {
					t.Errorf("stopped: %v, with a bound: %v", n.stopped.Load(), n.bounded.Load())
				}
				if n.cut.Load() != tt.fatal {
					t.Errorf("disconnected: %v, want it only after a fatal fault", n.cut.Load())
				}
				await.Pass(2 * time.Hour)
			})
		})
	}
}

// Whatever a reload does, what ends a node is heard at once; and no signal to reload is lost.
func TestReloads(t *testing.T) {
	const bound = 10 * time.Second
	for _, tt := range []struct {
		name      string
		hangups   []time.Duration
		reloadFor time.Duration // ends early when the node stops, unless it is deaf
		deaf      bool
		fatal     time.Duration // 0: never
		want      string        // part of the error
		reloads   int32
		slow      int32
		took      time.Duration // the node is told to stop after an hour
	}{
		{name: "none", took: time.Hour},
		{name: "one after the other", hangups: []time.Duration{time.Second, time.Minute}, reloadFor: time.Second, reloads: 2, took: time.Hour},
		{name: "another during one", hangups: []time.Duration{time.Second, 2 * time.Second}, reloadFor: 5 * time.Second, reloads: 2, took: time.Hour},
		{name: "many during one", hangups: []time.Duration{1, 2, 3, 4, 5, 6}, reloadFor: 5 * time.Second, reloads: 2, took: time.Hour},
		{name: "a slow one", hangups: []time.Duration{time.Second}, reloadFor: time.Minute, reloads: 1, slow: 1, took: time.Hour},
		{name: "a stop during one", hangups: []time.Duration{time.Hour - time.Second}, reloadFor: time.Hour, reloads: 1, took: time.Hour},
		{name: "a stop during one that hangs", hangups: []time.Duration{time.Second, time.Minute}, reloadFor: 3 * time.Hour, deaf: true, reloads: 1, slow: 1, took: time.Hour + reloadGrace},
		{name: "a fatal fault during one that hangs", hangups: []time.Duration{time.Second}, reloadFor: 3 * time.Hour, deaf: true, fatal: 2 * time.Second, want: "disk stalled", reloads: 1, took: 2 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNode{done: make(chan error, 1)}
				signals, hangups := make(chan os.Signal, 2), make(chan os.Signal, 1)
				time.AfterFunc(time.Hour, func() { signals <- syscall.SIGTERM })
				for _, at := range tt.hangups {
					time.AfterFunc(at, func() {
						select { // as package signal sends
						case hangups <- syscall.SIGHUP:
						default:
						}
					})
				}
				if tt.fatal > 0 {
					time.AfterFunc(tt.fatal, func() { n.done <- errors.New("disk stalled") })
				}
				var reloads, atOnce, slow atomic.Int32
				begun := time.Now()
				err := Run(t.Context(), Lifecycle{
					StopTimeout: func() time.Duration { return bound }, Signals: signals, Reloads: hangups,
					Started: func() error { return nil },
					Start:   func(context.Context) (Node, error) { return n, nil },
					Reload: func(ctx context.Context) {
						if atOnce.Add(1) > 1 {
							t.Error("two reloads at once")
						}
						defer atOnce.Add(-1)
						reloads.Add(1)
						stopped := ctx.Done()
						if tt.deaf {
							stopped = nil
						}
						select {
						case <-time.After(tt.reloadFor):
						case <-stopped:
						}
					},
					ReloadIsSlow: func() { slow.Add(1) },
				})
				if took := time.Since(begun); took != tt.took {
					t.Errorf("it took %s, want %s", took, tt.took)
				}
				if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
					t.Errorf("the error is %v, want %q", err, tt.want)
				}
				if reloads.Load() != tt.reloads || slow.Load() != tt.slow {
					t.Errorf("%d reloads, %d slow; want %d, %d", reloads.Load(), slow.Load(), tt.reloads, tt.slow)
				}
				await.Pass(5 * time.Hour)
			})
		})
	}
}
