package cli

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/config"
)

// warnOfVariables warns of the variables that a master's configuration does not know. A value may be a secret, and is
// never shown.
func (a *cli) warnOfVariables(cfg config.Config) {
	log := a.warningLog(cfg.LogFormat)
	read := append(slices.Clone(variables), strings.TrimPrefix(cfg.BackendTokenRef, "env:"))
	for _, f := range config.Flags() {
		read = append(read, f.Env)
	}
	for _, name := range config.Unread(a.env, read) {
		if slices.ContainsFunc(config.FormerFlags(), func(f config.Flag) bool { return f.Env == name }) {
			log.Warn("deprecated environment variable; see its effect with: lancemaster config show", "variable", name)
		} else {
			log.Warn("unknown environment variable; it configures nothing", "variable", name)
		}
	}
	if cfg.ProbesOnly {
		log.Warn("http.listen serves only health and metrics, as in release 0.1.0; to serve the API there, set http.auth, and http.tls if other machines reach it",
			"http.listen", cfg.HTTPListen, "api", cfg.AdminListen)
	}
}

// warnOfIgnoredVariables is warnOfVariables for the daemons that take only flags.
func (a *cli) warnOfIgnoredVariables(cmd *cobra.Command) {
	if cmd.Name() != "up" && cmd.Name() != "worker" {
		return
	}
	format, _ := cmd.Flags().GetString("log-format") // text, where there is no such flag
	for _, name := range config.Unread(a.env, variables) {
		a.warningLog(format).Warn(cmd.CommandPath()+" ignores this environment variable", "variable", name)
	}
}

func (a *cli) warningLog(format string) *slog.Logger {
	if format == "json" {
		return config.NewLogger(a.Err, slog.LevelWarn, format)
	}
	return slog.New(warnings{a.Err})
}
