package service

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Systemd reports a node's status to the service manager (sd_notify). It does nothing if there is none.
type Systemd struct {
	log    *slog.Logger
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu      sync.Mutex
	stopped bool // no other state is sent after that one
}

// NewSystemd returns one that logs its failures.
func NewSystemd(log *slog.Logger) *Systemd { return &Systemd{log: log} }

// Notify sends a state. A failure is no reason to stop a node.
func (s *Systemd) Notify(state string) {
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
func (s *Systemd) Ready(healthy func(context.Context) error) {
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

func (s *Systemd) watch(ctx context.Context, limit time.Duration, healthy func(context.Context) error) {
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
func (s *Systemd) Reloading(reload func()) {
	s.Notify(daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec())
	reload()
	s.Notify(daemon.SdNotifyReady)
}

// Stopping says that the node stops, and ends the watchdog's goroutine.
func (s *Systemd) Stopping() {
	s.Notify(daemon.SdNotifyStopping)
	if s.cancel != nil {
		s.cancel()
	}
	s.done.Wait()
}
