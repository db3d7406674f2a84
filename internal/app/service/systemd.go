package service

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// systemd reports a node's status to the service manager (sd_notify). It does nothing if there is none.
type systemd struct {
	log    *slog.Logger
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu      sync.Mutex
	stopped bool // no other state is sent after that one
}

// newSystemd returns one that logs its failures.
func newSystemd(log *slog.Logger) *systemd { return &systemd{log: log} }

// Notify sends a state. A failure is no reason to stop a node.
func (s *systemd) Notify(state string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return
	}
	s.stopped = state == daemon.SdNotifyStopping
	if _, err := daemon.SdNotify(false, state); err != nil {
		s.log.Warn("the service manager could not be notified", "state", state, "error", err.Error())
	}
}

// Ready says that the node has started, and keeps the watchdog quiet while healthy holds. A node
// without a leader is healthy: restarting it helps nobody.
func (s *systemd) Ready(healthy func(context.Context) error) {
	s.Notify(daemon.SdNotifyReady)
	limit, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.log.Warn("the watchdog's time cannot be read", "error", err.Error())
	}
	if err != nil || limit <= 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.done.Go(func() { s.watch(ctx, limit, healthy) })
}

func (s *systemd) watch(ctx context.Context, limit time.Duration, healthy func(context.Context) error) {
	tick := time.NewTicker(limit / 3)
	defer tick.Stop()
	for {
		probe, cancel := context.WithTimeout(ctx, limit/3)
		err := healthy(probe)
		cancel()
		switch {
		case err == nil:
			s.Notify(daemon.SdNotifyWatchdog)
		case ctx.Err() == nil:
			s.log.Error("the node does not answer itself; the watchdog will end it", "error", err.Error())
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Reloading brackets a reload.
func (s *systemd) Reloading(reload func()) {
	s.Notify(daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec())
	reload()
	s.Notify(daemon.SdNotifyReady)
}

// Stopping says that the node stops, and ends the watchdog's goroutine.
func (s *systemd) Stopping() {
	s.Notify(daemon.SdNotifyStopping)
	s.unwatch()
}

// unwatch ends the watchdog's goroutine, until the next Ready.
func (s *systemd) unwatch() {
	if s.cancel != nil {
		s.cancel()
	}
	s.done.Wait()
}
