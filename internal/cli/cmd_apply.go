package cli

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/rulefile"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func (a *cli) planCmd() *cobra.Command {
	var prune bool
	cmd := a.leaf(&cobra.Command{
		Use:   "plan FILE",
		Short: "Preview what a file of rules would change",
		Long: `Show what applying a file of rules would change, and which jobs would start, the most expensive first.

` + ruleFileHelp(),
		Example: `  lancemaster plan rules.yaml`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return a.applyFile(ctx, args[0], prune, true)
	})
	cmd.Flags().BoolVar(&prune, "prune", false, "also say which indexes apply --prune would drop")
	return cmd
}

func (a *cli) applyCmd() *cobra.Command {
	var prune bool
	cmd := a.leaf(&cobra.Command{
		Use:   "apply FILE",
		Short: "Apply a file of rules",
		Long: `Apply a file of rules atomically, and show the jobs that follow. The command is idempotent. To preview its effect,
use "lancemaster plan".

` + ruleFileHelp(),
		Example: `  lancemaster apply rules.yaml`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return a.applyFile(ctx, args[0], prune, false)
	})
	cmd.Flags().BoolVar(&prune, "prune", false, "where a rule names indexes, drop the tables' other indexes now; learned indexes stay")
	return cmd
}

// applyFile applies the rules of a file, and shows what follows. With prune it also drops what no rule names.
func (a *cli) applyFile(ctx context.Context, path string, prune, dryRun bool) error {
	rules, err := a.readRules(path)
	if err != nil {
		return err
	}
	return a.withClient(func(c *client.Client) error {
		body := api.EditRulesBody{Prune: prune}
		names := flow.Namer(c)
		for _, r := range rules {
			if r.Tables, err = names.RulePattern(ctx, r.Tables); err != nil {
				return err
			}
			body.Rules = append(body.Rules, rule.Edit{Rule: r, Replace: true})
		}
		edited, err := a.editRules(ctx, c, body, dryRun)
		if err == nil && !dryRun {
			err = flow.SubmitDrops(ctx, c, edited.Plan)
		}
		if err != nil {
			return err
		}
		return view.PrintPlan(a.Console, flow.NewPlanResult(edited, body.Rules, a.keepCommand), dryRun)
	})
}

// readRules reads a file of rules. A word that means nothing is an error.
func (a *cli) readRules(path string) ([]rule.Rule, error) {
	var data []byte
	var err error
	if path == "-" {
		data, err = io.ReadAll(io.LimitReader(a.In, rulefile.MaxBytes+1))
	} else {
		data, err = local.ReadFile("FILE", path, rulefile.MaxBytes)
	}
	if err != nil {
		return nil, err
	}
	if len(data) > rulefile.MaxBytes {
		return nil, exit.Usagef("%s has more than %d bytes; split it", path, rulefile.MaxBytes)
	}
	rules, err := rulefile.Read(data)
	switch {
	case err != nil:
		return nil, exit.Usagef("%s: %v", path, err)
	case len(rules) == 0:
		return nil, exit.Usagef("%s has no rules", path)
	}
	return rules, nil
}
