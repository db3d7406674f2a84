package cli

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

func (a *cli) settingsCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use:   "settings",
		Short: "Read and change settings, such as limits and pauses",
		Long: `Read and change the settings that all masters share. A change takes effect at once. For the addresses, directories
and log of a single master, see "lancemaster config".`,
		Example: `  lancemaster settings list
  lancemaster settings set admission.enabled=true`,
	}, a.settingsListCmd(), a.settingsGetCmd(), a.settingsSetCmd(), a.settingsResetCmd(), a.settingsHistoryCmd())
}

func (a *cli) settingsListCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:     "list",
		Short:   "List all settings, the changed ones first",
		Example: `  lancemaster settings list`,
	}, fetch(a, (*client.Client).Settings, view.Settings)))
}

func (a *cli) settingsGetCmd() *cobra.Command {
	return a.staleRead(a.leaf(&cobra.Command{
		Use:     "get NAME",
		Short:   "Print a setting's value; -o json adds its details",
		Example: `  lancemaster settings get admission.enabled`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return show(a, func(c *client.Client) (api.Setting, error) {
			list, err := c.Settings(ctx)
			i := slices.IndexFunc(list.Settings, func(s api.Setting) bool { return s.Name == args[0] })
			if err == nil && i < 0 {
				err = exit.Usagef("there is no setting %q; list them with: lancemaster settings list", args[0])
			}
			if err != nil {
				return api.Setting{}, err
			}
			return list.Settings[i], nil
		}, func(out *output.Page, s api.Setting) { out.Line(s.Value) })
	}))
}

func (a *cli) settingsSetCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:   "set NAME=VALUE...",
		Short: "Change settings, atomically",
		Example: `  lancemaster settings set admission.enabled=true
  lancemaster settings set dispatch.execute_deadline=2h dispatch.max_per_round=32`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		pairs, err := parsePairs("the argument", args)
		if err != nil {
			return err
		}
		values := map[string]*string{}
		for name, value := range pairs {
			if spelled, refusal := settings.Spell(name, value); refusal == nil { // else the master says why
				value = spelled
			}
			values[name] = &value
		}
		return a.changeSettings(ctx, values)
	})
}

func (a *cli) settingsResetCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use:     "reset NAME...",
		Short:   "Reset settings to their defaults, atomically",
		Example: `  lancemaster settings reset dispatch.execute_deadline`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		values := map[string]*string{}
		for _, name := range args {
			values[name] = nil
		}
		return a.changeSettings(ctx, values)
	})
}

// changeSettings changes settings and shows them.
func (a *cli) changeSettings(ctx context.Context, values map[string]*string) error {
	return show(a, func(c *client.Client) (api.Settings, error) {
		list, err := c.ChangeSettings(ctx, values)
		list.Settings = slices.DeleteFunc(list.Settings, func(s api.Setting) bool {
			_, changed := values[s.Name]
			return !changed
		})
		return list, err
	}, view.Settings)
}

func (a *cli) settingsHistoryCmd() *cobra.Command {
	var limit int
	cmd := a.leaf(&cobra.Command{
		Use:     "history [NAME]",
		Short:   "Show who changed which setting when, newest first",
		Example: `  lancemaster settings history admission.enabled`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		name := ""
		if len(args) > 0 {
			name = args[0]
		}
		return show(a, func(c *client.Client) (api.SettingsHistory, error) { return c.SettingsHistory(ctx, name, limit) }, view.SettingsHistory)
	})
	cmd.Flags().IntVar(&limit, "limit", 100, "how many changes to list, 1 to 1000")
	return a.staleRead(cmd)
}
