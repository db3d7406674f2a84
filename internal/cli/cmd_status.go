package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/view"
)

func (a *cli) statusCmd() *cobra.Command {
	return dataFlag(a.leaf(&cobra.Command{
		Use:   "status [DIR|URI]",
		Short: "Show what was done, what runs, and what needs attention",
		Long: `Show what was done in the last 30 days, what runs, and what needs attention. -o wide adds the time of a query without
and with each index. For a monitor's exit status, use lancemaster doctor.

` + readHelp,
		Example: `  lancemaster status ~/tables
  lancemaster status -o json`,
	}, func(_ context.Context, cmd *cobra.Command, args []string) error {
		return read(a, cmd, args, flow.Status, view.Status)
	}))
}
