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

const patternHelp = `TABLES is CATALOG/NAME, or a pattern in quotes. In a pattern, * matches any text in a name, and ** any folders, so
'lake/**' matches all tables of the catalog lake. A path or a bare name is enough if it is unambiguous. If several
rules match a table, only the most specific rule applies.`

// ruleFileHelp describes a file of rules, with an example of each field.
func ruleFileHelp() string {
	help := `FILE has JSON, or one or more YAML documents. Give - for standard input. Only the key "tables" is required:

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
"lancemaster rule list -o json" prints the rules in this form. Rules that the file omits stay as they are.`
}

func (a *cli) ruleCmd() *cobra.Command {
	return a.group(&cobra.Command{
		Use: "rule", Short: "List, remove and confirm maintenance rules",
		Long: `List, remove and confirm maintenance rules. "lancemaster keep" creates them.`,
		Example: `  lancemaster rule list
  lancemaster rule remove 'lake/**'`,
	}, a.ruleListCmd(), a.ruleRemoveCmd(), a.ruleHistoryCmd(), a.ruleConfirmCmd())
}

func (a *cli) ruleListCmd() *cobra.Command {
	return dataFlag(a.staleRead(a.leaf(&cobra.Command{
		Use: "list [DIR|URI]", Short: "List the rules",
		Long: `List the rules. -o json prints them in the form that "lancemaster apply" and "lancemaster run --rules" take.

` + readHelp,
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
		Long: `Remove rules atomically. Tables and indexes stay as they are. If another rule matches a table, that rule applies at
once, without the protections of the removed rule.`,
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
	cmd.Flags().IntVar(&limit, "limit", 100, "how many changes to list, 1 to 1000")
	return a.staleRead(cmd)
}

func (a *cli) ruleConfirmCmd() *cobra.Command {
	var o flow.ConfirmOptions
	var yes bool
	cmd := dataFlag(a.leaf(&cobra.Command{
		Use: "confirm [DIR|URI]", Short: "After a restore, show what the rules would delete, and let deletions resume",
		Long: `Let rules delete again after a restore. A journal that was restored, recovered or found to be outdated may lack
protections that you added later. Its rules therefore run no cleanup, erasure or repair until you confirm them.
First repeat the lost changes to your rules.

The command shows what the rules would delete from each table, and asks. The confirmation is refused if a rule or a
catalog has changed since that preview. With DIR or URI, the command needs no master.`,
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
		Long: `Create or change the maintenance rule for tables, including tables that are created later. A rule indexes new rows.
With --keep-versions, it also compacts the tables and deletes their older versions. "lancemaster rule remove" ends a
rule.

` + patternHelp + `

To change a rule, give only the flags that change. An empty value, as in --never '', restores the default. A new
rule inherits the protections of the rules that it overrides: --never, --keep-versions, --erase-within, --hours and
--oldest-reader.

Existing narrower rules get the protections that you give only with --protect-narrower. Even then, a narrower rule
keeps its own --keep-versions, --erase-within, --hours and --fresh-handles, and gets no retention if it has none.

--recall, --filter, --max-size and --metric apply to the rule's vector indexes. If the rule is for one table and
names no vector index, these flags apply to the table's existing vector indexes, or else to a new index on its only
vector column. A table that lacks the column of --filter still gets its index.`,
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
	cmd.Flags().BoolVar(&protectNarrower, "protect-narrower", false, "give the protections to existing narrower rules, too")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would follow, but change nothing")
	return cmd
}
