package service

import (
	"context"
	"errors"
	"io"
	"log/slog"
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
	manager := newSystemd(log)
	var n *app.App
	running := false // n is there for good, and not being made
	return Run(ctx, Lifecycle{
		Signals:  signals,
		Reloads:  hangups,
		Stopping: manager.Stopping,
		StopTimeout: func() time.Duration {
			if running {
				return n.ShutdownTimeout()
			}
			return cfg.ShutdownTimeout
		},
		Start: func(ctx context.Context) (_ Node, err error) {
			app.LimitHeapGrowth()
			n, err = app.New(cfg, app.Options{Logger: log, LogLevel: level})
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
			listens := []any{"report", at.Report, "http", at.HTTP, "raft", at.Raft}
			if at.Admin != "" {
				listens = append([]any{"admin", at.Admin}, listens...)
			}
			log.Info("started", append([]any{"version", config.BuildInfo().Version, "node", cfg.NodeID}, listens...)...)
			manager.Ready(n.Healthy)
			return nil
		},
		Reload: func(ctx context.Context) {
			manager.Reloading(func() {
				next, err := load()
				if ctx.Err() == nil { // else the node stops, and it does not matter any more
					n.Reload(next, err)
				}
			})
		},
		ReloadIsSlow: func() {
			n.ReloadIsSlow(slowReload)
			manager.Notify(daemon.SdNotifyReady) // as before, for all that anybody can tell
		},
	})
}
