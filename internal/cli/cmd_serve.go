package cli

import (
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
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
			err = service.Master(ctx, cfg, a.Err, load)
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
