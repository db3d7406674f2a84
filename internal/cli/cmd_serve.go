package cli

import (
	"context"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app/service"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/config"
)

const serveLong = `Run a master, with its log on stderr. SIGTERM or SIGINT stops the master within shutdown_timeout, and a second
signal stops it at once. SIGHUP reloads the configuration, unless it is invalid.

` + configHelp + `

Exit status: 0 stopped on request, 1 failed or could not start, 2 wrong usage.`

const configHelp = `Flags override environment variables, which override the YAML file of --config. The key raft.trailing_logs, for
example, is the flag --raft-trailing-logs and the variable LANCEMASTER_RAFT_TRAILING_LOGS. Give a secret as
file:/absolute/path or env:NAME. "lancemaster config show" prints the resulting values.`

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
