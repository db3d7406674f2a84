package cli

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/service"
	"github.com/lancemaster/lancemaster/internal/config"
)

const serveLong = `Run a master until SIGTERM or SIGINT, which stop it within shutdown_timeout (default 10s); a second
signal ends it at once. SIGHUP reads the configuration again; a faulty one changes nothing. The log
goes to stderr.

The configuration comes from defaults, a YAML file (--config), the environment and flags, each over
the one before. A key like raft.trailing_logs is the variable LANCEMASTER_RAFT_TRAILING_LOGS and the
flag --raft-trailing-logs, which says what it means. A secret is given by reference:
file:/absolute/path or env:NAME. What holds is shown by: lancemaster config show

What all masters share is in the settings instead: lancemaster settings list.

Exit status: 0 stopped on request, 1 failed or could not start, 2 wrong usage.`

func (a *cli) serveCmd() *cobra.Command {
	var load func() (config.Config, error)
	cmd := a.leaf(&cobra.Command{
		Use:   "serve",
		Short: "Run a master",
		Long:  serveLong,
		Example: `  lancemaster serve --data-dir /var/lib/lancemaster
  lancemaster serve --config /etc/lancemaster.yaml --log-level debug`,
	}, func(ctx context.Context, cmd *cobra.Command, _ []string) error {
		if err := callsNobody(cmd); err != nil {
			return err
		}
		cfg, err := load()
		if err == nil {
			err = a.serve(ctx, cfg, load)
		}
		return a.inTheLog(cfg.LogFormat, err)
	})
	load = a.configuration(cmd)
	return cmd
}

// inTheLog logs why a master did not start or could not go on, if the log is JSON: its collector reads nothing else.
// With a text log, the command's usual error lines are enough.
func (a *cli) inTheLog(format string, err error) error {
	if err == nil || format != "json" {
		return err
	}
	log := config.NewLogger(a.Err, slog.LevelError, format)
	for _, e := range exit.Parts(err) {
		log.Error("the master did not start, or ends", "error", e.Error())
	}
	return exit.Silently(exit.Failed)
}

func (a *cli) serve(ctx context.Context, cfg config.Config, load func() (config.Config, error)) error {
	level := new(slog.LevelVar)
	level.Set(cfg.LogLevel)
	log := config.NewLogger(a.Err, level, cfg.LogFormat)
	signals, end := service.StopSignals()
	defer end()
	hangups, endHangups := service.ReloadSignals()
	defer endHangups()
	manager := service.NewSystemd(log)
	var n *app.App
	running := false // n is there for good, and not being made
	return service.Run(ctx, service.Lifecycle{
		Signals:  signals,
		Reloads:  hangups,
		Stopping: manager.Stopping,
		StopTimeout: func() time.Duration {
			if running {
				return n.ShutdownTimeout()
			}
			return cfg.ShutdownTimeout
		},
		Start: func(ctx context.Context) (_ service.Node, err error) {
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
			n.ReloadIsSlow(service.SlowReload)
			manager.Notify(daemon.SdNotifyReady) // as before, for all that anybody can tell
		},
	})
}
