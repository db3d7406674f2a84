package service

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/config"
)

// Master runs one until a signal comes. load reads its configuration again.
func Master(ctx context.Context, cfg config.Config, stderr io.Writer, load func() (config.Config, error)) error {
	level := new(slog.LevelVar)
	level.Set(cfg.LogLevel)
	log := config.NewLogger(stderr, level, cfg.LogFormat)
	signals, end := StopSignals()
	defer end()
	hangups, endHangups := reloadSignals()
	defer endHangups()
	m := master{cfg: cfg, load: load, log: log, level: level, signals: signals, hangups: hangups, manager: newSystemd(log)}
	for {
		if again, err := m.run(ctx); err != nil || !again {
			return err
		}
	}
}

// master is what outlasts a restart of the node within its process.
type master struct {
	cfg              config.Config
	load             func() (config.Config, error)
	log              *slog.Logger
	level            *slog.LevelVar
	signals, hangups <-chan os.Signal
	manager          *systemd
}

var errRestart = errors.New("the node restarts")

// run runs the node once, and says whether it has stopped in order to start again.
func (m master) run(ctx context.Context) (again bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var n *app.App
	running := false // n is there for good, and not being made
	err = Run(ctx, Lifecycle{
		Signals: m.signals,
		Reloads: m.hangups,
		Stopping: func() {
			again = errors.Is(context.Cause(ctx), errRestart)
			if again {
				m.manager.unwatch()
			} else {
				m.manager.Stopping()
			}
		},
		StopTimeout: func() time.Duration {
			if running {
				return n.ShutdownTimeout()
			}
			return m.cfg.ShutdownTimeout
		},
		Start: func(ctx context.Context) (_ Node, err error) {
			app.LimitHeapGrowth()
			n, err = app.New(m.cfg, app.Options{Logger: m.log, LogLevel: m.level, Restart: func() { cancel(errRestart) }})
			if err != nil {
				return nil, err
			}
			if err := n.Start(ctx); err != nil {
				return nil, errors.Join(err, n.Stop(context.WithoutCancel(ctx)))
			}
			return n, nil
		},
		Started: func() error {
			running = true
			at := n.Addrs()
			m.log.Info("started", "version", config.BuildInfo().Version, "node", m.cfg.NodeID, "report", at.Report, "http", at.HTTP, "raft", at.Raft)
			m.manager.Ready(n.Healthy)
			return nil
		},
		Reload: func(ctx context.Context) {
			m.manager.Reloading(func() {
				next, err := m.load()
				if ctx.Err() == nil { // else the node stops, and it does not matter any more
					n.Reload(next, err)
				}
			})
		},
		ReloadIsSlow: func() {
			n.ReloadIsSlow(slowReload)
			m.manager.Notify(daemon.SdNotifyReady) // as before, for all that anybody can tell
		},
	})
	return again, err
}
