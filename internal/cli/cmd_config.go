package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/config"
)

func (a *cli) configCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "config",
		Short: "Check and show a master's configuration",
		Long:  `Check and show a master's configuration, as "serve" would read it on this machine. No master is called.`,
		Example: `  lancemaster config check --config /etc/lancemaster/lancemaster.yaml
  lancemaster config show`,
	}, a.configCheckCmd(), a.configShowCmd())
}

// configuration adds the flags that say where the configuration comes from, and returns what reads it.
func (a *cli) configuration(cmd *cobra.Command) func() (config.Config, error) {
	var file string
	values := map[string]*string{}
	f := cmd.Flags()
	f.StringVar(&file, "config", a.Getenv("LANCEMASTER_CONFIG", ""), "the master's YAML file; also LANCEMASTER_CONFIG")
	for _, flag := range config.Flags() {
		values[flag.Name] = f.String(flag.Name, flag.Default, strings.ReplaceAll(flag.Usage, "`", `"`))
	}
	return func() (config.Config, error) {
		overrides := map[string]string{}
		for _, flag := range config.Flags() {
			if cmd.Flags().Changed(flag.Name) {
				overrides[flag.Key] = *values[flag.Name]
			}
		}
		cfg, err := config.Load(file, a.Env, overrides)
		a.warnOfVariables(cfg)
		return cfg, err
	}
}

func (a *cli) configCheckCmd() *cobra.Command {
	var load func() (config.Config, error)
	cmd := a.leaf(&cobra.Command{
		Use:   "check",
		Short: "Check a configuration as a start and a reload do",
		Long: `Check a configuration, and report every error. The command also reads the certificates, tokens and secrets that the
configuration names, so run it as the master's user, with the master's environment. It writes nothing.

` + configHelp,
		Example: `  lancemaster config check --config /etc/lancemaster/lancemaster.yaml`,
	}, func(ctx context.Context, _ *cobra.Command, _ []string) error {
		cfg, err := load()
		if err != nil {
			return err
		}
		if err := app.CheckFiles(ctx, cfg, a.Logger(slog.LevelWarn)); err != nil {
			return errors.Join(errors.New("the configuration itself is valid, but what it names cannot be used here"), err)
		}
		if cfg.File != "" && !cfg.Sets(config.SourceFile) {
			a.Note("warning: %s sets no key", cfg.File)
		}
		fmt.Fprintln(a.Out, "the configuration is valid")
		return nil
	})
	load = a.configuration(cmd)
	return cmd
}

// configEntry is one key of config show.
type configEntry struct {
	Key    string        `json:"key"`
	Value  string        `json:"value"`
	Source config.Source `json:"source"`
	Reload bool          `json:"reload"`
}

func (a *cli) configShowCmd() *cobra.Command {
	var load func() (config.Config, error)
	cmd := a.leaf(&cobra.Command{
		Use:   "show",
		Short: "Show what is configured, and where each value comes from",
		Long: `Print the configuration as YAML, with the source of each value: default, file, environment or flag. "reload" marks
the keys that SIGHUP applies to a running master. Secrets are shown only as references.

` + configHelp,
		Example: `  lancemaster config show --config /etc/lancemaster/lancemaster.yaml`,
	}, func(context.Context, *cobra.Command, []string) error {
		cfg, err := load()
		if err != nil {
			return err
		}
		var entries []configEntry
		for _, f := range config.Flags() {
			entries = append(entries, configEntry{f.Key, cfg.Values[f.Key], cfg.Sources[f.Key], f.Reload})
		}
		return a.Print(entries, func(out *output.Page) { annotated(out, entries) })
	})
	load = a.configuration(cmd)
	return cmd
}

// annotated writes keys as the file that gives them, each line with its source.
func annotated(out *output.Page, entries []configEntry) {
	section := ""
	for _, e := range entries {
		parent, key, nested := strings.Cut(e.Key, ".")
		indent := ""
		if nested {
			if parent != section {
				out.Printf("%s:\n", parent)
			}
			section, indent = parent, "  "
		} else {
			key, section = e.Key, ""
		}
		note := string(e.Source)
		if e.Reload {
			note += ", reload"
		}
		out.Line(output.Unbroken(fmt.Sprintf("%-50s # %s", indent+key+": "+scalar(e.Value), note)))
	}
}

// scalar writes a value so that YAML reads it back as that text.
func scalar(value string) string {
	if value == "" || strings.ContainsAny(value, "#'\"\\{}[]&*!|>%@`,=") || strings.Contains(value, ": ") || strings.TrimSpace(value) != value || output.Clean(value) != value {
		return fmt.Sprintf("%q", value)
	}
	return value
}

// warnOfVariables warns of the variables that a master's configuration does not know. A value may be a secret, and is
// never shown.
func (a *cli) warnOfVariables(cfg config.Config) {
	log := a.warningLog(cfg.LogFormat)
	read := append(slices.Clone(variables), strings.TrimPrefix(cfg.BackendTokenRef, "env:"))
	for _, f := range config.Flags() {
		read = append(read, f.Env)
	}
	for _, name := range config.Unread(a.Env, read) {
		log.Warn("unknown environment variable; it configures nothing", "variable", name)
	}
}

// warnOfIgnoredVariables is warnOfVariables for the daemons that take only flags.
func (a *cli) warnOfIgnoredVariables(cmd *cobra.Command) {
	if cmd.Name() != "up" && cmd.Name() != "worker" {
		return
	}
	format, _ := cmd.Flags().GetString("log-format") // text, where there is no such flag
	for _, name := range config.Unread(a.Env, variables) {
		says := cmd.CommandPath() + " ignores this environment variable"
		if flag := cmd.Flag(strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, config.EnvPrefix)), "_", "-")); flag != nil {
			says += "; give --" + flag.Name + " instead"
		}
		a.warningLog(format).Warn(says, "variable", name)
	}
}

func (a *cli) warningLog(format string) *slog.Logger {
	if format == "json" {
		return config.NewLogger(a.Err, slog.LevelWarn, format)
	}
	return a.Logger(slog.LevelWarn)
}
