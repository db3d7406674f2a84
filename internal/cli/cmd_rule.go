package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/cli/view"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

const patternHelp = `TABLES is CATALOG/NAME. In it, * stands for any text in a name, and ** for any folders: 'lake/**' are all tables of
the catalog lake. Put it in quotes, so that the shell leaves it alone. If several rules fit a table, the most specific
one counts. A path, or a name without its catalog, will do where it has only one meaning.`

// ruleFileHelp describes a file of rules, with an example of each field.
func ruleFileHelp() string {
	help := `FILE is YAML or JSON, or - for standard input. All its documents count. Only tables is required:

  rules:
    - tables: lake/**
      lag: 30m
    - tables: lake/items
      indexes:
        - {column: vector, recall: 0.97, filters: [tenant], max_size: 2GiB, metric: cosine}
        - {column: title, type: inverted, name: titles, set: {stem: false}}
        - category
`
	for _, f := range rule.Fields() {
		if f.Kind != rule.Nested {
			help += "      " + f.Name + ": " + f.Example + "\n"
		}
	}
	return help + `
lancemaster rule list -o json prints the rules in this form. Rules that the file does not have stay as they are.`
}

func (a *cli) ruleCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use: "rule", Short: "List, remove and confirm maintenance rules",
		Long: "List, remove and confirm maintenance rules. Create one with: lancemaster keep",
		Example: `  lancemaster rule list
  lancemaster rule remove 'lake/**'`,
	}, a.ruleListCmd(), a.ruleRemoveCmd(), a.ruleHistoryCmd(), a.ruleConfirmCmd())
}

func (a *cli) ruleListCmd() *cobra.Command {
	return dataFlag(a.staleRead(a.leaf(&cobra.Command{
		Use: "list [DIR|URI]", Short: "List the rules; with -o json in the form that lancemaster apply takes",
		Long: "List the rules; with -o json in the form that lancemaster apply and run --rules take.\n\n" + readHelp,
		Example: `  lancemaster rule list
  lancemaster rule list ~/tables -o json > rules.json`,
	}, func(_ context.Context, cmd *cobra.Command, args []string) error {
		return read(a, cmd, args, func(ctx context.Context, s *flow.Session) (api.Rules, error) { return s.Master.Rules(ctx) }, plain(view.Rules))
	})))
}

func (a *cli) ruleRemoveCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use: "remove TABLES...", SuggestFor: []string{"delete", "drop"},
		Short: "Remove rules atomically; a wider rule takes over their tables",
		Long: `Remove rules atomically. The tables and their indexes stay as they are. From then on they get
no maintenance, unless another rule matches. That one applies at once, without the protections of the removed one.`,
		Example: `  lancemaster rule remove 'lake/**'`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		var before api.Rules
		return show(a, func(c *client.Client) (_ api.Rules, err error) {
			if before, err = c.Rules(ctx); err != nil {
				return before, err
			}
			names := flow.Namer(c)
			for i, arg := range args {
				if rule.Find(before.Rules, arg) != nil {
					continue
				}
				if args[i], err = names.Pattern(ctx, arg); err != nil {
					return before, err
				}
			}
			return c.ChangeRules(ctx, api.RulesBody{Remove: args})
		}, func(out *output.Page, after api.Rules) {
			out.Printf("removed the rule for %s\n", strings.Join(args, ", "))
			for _, pattern := range args {
				if old := rule.Find(before.Rules, pattern); old != nil && old.IsImplied() && rule.Find(after.Rules, pattern) == nil {
					out.Printf("forgot what was learned of %s\n", pattern)
				}
			}
			view.RemovedRules(out, before, after)
		})
	})
}

func (a *cli) ruleHistoryCmd() *cobra.Command {
	var limit int
	cmd := a.leaf(&cobra.Command{
		Use: "history [TABLES]", Short: "Show who changed which rule when, newest first",
		Example: `  lancemaster rule history 'lake/**'`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return show(a, func(c *client.Client) (api.RulesHistory, error) {
			tables, err := flow.Namer(c).RulePattern(ctx, append(args, "")[0])
			if err != nil {
				return api.RulesHistory{}, err
			}
			return c.RulesHistory(ctx, tables, limit)
		}, view.RulesHistory)
	})
	cmd.Flags().IntVar(&limit, "limit", 100, "changes at most, 1 to 1000")
	return a.staleRead(cmd)
}

func (a *cli) ruleConfirmCmd() *cobra.Command {
	var o flow.ConfirmOptions
	var yes bool
	cmd := dataFlag(a.leaf(&cobra.Command{
		Use: "confirm [DIR|URI]", Short: "After a restore, show what the rules would delete, and let deletions resume",
		Long: `A journal that was restored or recovered, or that a table shows to be behind, may lack protections that were added
since. So the cleanups, erasures and repairs of its rules wait until you confirm them. Repeat the lost changes first.

This shows the rules and what they would delete from each table, and asks. The confirmation is refused if a rule or a
catalog has changed since the preview. With a folder, it uses that folder's journal, and needs no master.`,
		Example: `  lancemaster rule confirm
  lancemaster rule confirm ~/tables --dry-run`,
	}, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		s, err := a.session(cmd, &localFlags{Options: local.Options{Data: cmd.Flag("data").Value.String()}, limit: sessionLimit})
		if err != nil {
			return err
		}
		shown := &view.Confirmation{Console: a.Console, Session: s.Session, Yes: yes || o.Preview != ""}
		o.Confirm = shown.Confirm
		result, err := flow.ConfirmRules(ctx, s, args, o)
		if err != nil {
			return err
		}
		return shown.Result(result)
	}))
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "show the preview and its id, but confirm nothing")
	cmd.Flags().StringVar(&o.Preview, "preview", "", "confirm the earlier preview with this `ID`, without asking")
	yesFlag(cmd, &yes)
	return cmd
}

func (a *cli) keepCmd() *cobra.Command {
	var flags ruleFlags
	var dryRun, protectNarrower bool
	cmd := a.leaf(&cobra.Command{
		Use:   "keep TABLES",
		Short: "Create or change the maintenance rule for tables",
		Long: `Create or change a maintenance rule: new rows are indexed. With --keep-versions, small fragments are also
compacted, and older versions deleted. The rule also covers tables that are created later. The command shows the jobs
that follow.

` + patternHelp + `

This makes a rule, or changes the one for the same TABLES: what you do not give stays as it is, and an empty value, as
--never '', brings back the default. A new rule starts with the protections of those that it overrides: --never,
--keep-versions, --hours and --oldest-reader.
End it with: lancemaster rule remove TABLES

A narrower rule that exists already does not get the protections that you give, and a warning names it. With
--protect-narrower it does, as in lancemaster run, but keeps its own --keep-versions, --hours and --fresh-handles. One
without a retention never gets one so.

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
			if edit.Tables, err = flow.Namer(c).Pattern(ctx, args[0]); err != nil {
				return err
			}
			if err := flow.CheckKeep(ctx, c, edit); err != nil {
				return err
			}
			edited, err := a.editRules(ctx, c, api.EditRulesBody{Rules: []rule.Edit{edit}}, dryRun)
			if err != nil {
				return err
			}
			return view.PrintPlan(a.Console, flow.NewPlanResult(edited, []rule.Edit{edit}, a.keepCommand), dryRun)
		})
		if metric := flags.goal.Metric; err == nil && metric != nil && *metric != "" {
			a.Note("the metric of these indexes is %s: %s, from Lance %s on", *metric, text.MetricEffect(0), readers.ChecksMetricSince().Number())
		}
		return err
	})
	a.addRuleFlags(cmd, &flags)
	cmd.Flags().BoolVar(&protectNarrower, "protect-narrower", false, "give the protections to the narrower rules, too")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would follow, but change nothing")
	return cmd
}
