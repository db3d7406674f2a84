package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func (a *cli) keepCmd() *cobra.Command {
	var flags ruleFlags
	var dryRun, protectNarrower bool
	cmd := a.leaf(&cobra.Command{
		Use:   "keep TABLES",
		Short: "Have tables kept fresh and clean from now on",
		Long: `Have tables kept fresh and clean from now on: new rows are indexed, small fragments become large ones,
and old versions go. New tables are found by themselves. What follows is shown.

` + patternHelp + `

This makes a rule, or changes the one for the same TABLES: what you do not give stays as it is, and an empty value, as
--never '', brings back the default. A new rule starts with the protections of those that it overrides: --never,
--keep-versions, --hours and --oldest-reader. Without --keep-versions, a table's first cleanup waits a day.
End it with: lancemaster rule remove TABLES

A narrower rule that exists already does not get the protections that you give, and a warning names it. With
--protect-narrower it does, as in lancemaster run, but keeps its own --keep-versions, --hours and --fresh-handles.

--recall, --filter, --max-size and --metric are for the rule's vector indexes. If the rule is for one table and asks for
none, it begins to ask for those that the table has, or for one on its only vector column. With --filter, an index is
rebuilt when its recall under filters is below the target; a table without that column gets its index all the same.`,
		Example: `  lancemaster keep 'lake/**'
  lancemaster keep lake/items --index vector --index title:inverted --lag 10m
  lancemaster keep lake/items --recall 0.95 --filter tenant`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		edit, err := flags.read(cmd.Flags())
		if err != nil {
			return err
		}
		edit.ProtectNarrower = protectNarrower
		err = a.withClient(func(c *client.Client) error {
			if edit.Tables, err = namer(c).Pattern(ctx, args[0]); err != nil {
				return err
			}
			edited, err := c.EditRules(ctx, api.EditRulesBody{Rules: []rule.Edit{edit}}, dryRun)
			if err != nil {
				return err
			}
			return a.printPlan(planResult{
				Plan:        edited.Plan,
				Unprotected: withCommands(edited.Unprotected, nil, a.protectCommand),
				dropped:     droppedIndexes(edited.Plan, []rule.Edit{edit}),
			}, dryRun)
		})
		if metric := flags.goal.Metric; err == nil && metric != nil && *metric != "" {
			a.note("the metric of these indexes is %s: %s, from Lance %s on", *metric, text.MetricEffect(0), readers.ChecksMetricSince().Number())
		}
		return err
	})
	a.addRuleFlags(cmd, &flags)
	cmd.Flags().BoolVar(&protectNarrower, "protect-narrower", false, "give the protections to the narrower rules, too")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would follow, but change nothing")
	return cmd
}
