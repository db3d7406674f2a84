package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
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
		Use: "rule", Aliases: []string{"rules"}, Short: "See and remove the rules by which tables are kept",
		Long: "See and remove the rules by which tables are kept. Make one with: lancemaster keep",
		Example: `  lancemaster rule list
  lancemaster rule remove 'lake/**'`,
	}, a.ruleListCmd(), a.ruleRemoveCmd(), a.ruleHistoryCmd())
}

func (a *cli) ruleListCmd() *cobra.Command {
	s := a.lookBack()
	return s.addDataFlag(a.staleRead(a.leaf(&cobra.Command{
		Use: "list [DIR|URI]", Short: "List the rules; with -o json in the form that lancemaster apply takes",
		Long: "List the rules; with -o json in the form that lancemaster apply and run --rules take.\n\n" + lookBackHelp,
		Example: `  lancemaster rule list
  lancemaster rule list ~/tables -o json > rules.json`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		return s.read(ctx, args, func(ctx context.Context) error {
			return show(a, func(c *client.Client) (api.Rules, error) { return c.Rules(ctx) }, ruleTable)
		})
	})))
}

func ruleTable(out *page, list api.Rules) {
	t := newTable(out, "TABLES", "LAG", "VERSIONS", "CHANGED", "SAYS").wide("BY")
	for _, r := range list.Rules {
		t.row(r.Tables, times.Duration(r.MaxLag()), text.Retention(r), out.age(r.UpdatedAt), text.RuleExtras(r), r.UpdatedBy)
	}
	t.end()
}

func (a *cli) ruleRemoveCmd() *cobra.Command {
	return a.leaf(&cobra.Command{
		Use: "remove TABLES...", SuggestFor: []string{"delete", "drop"},
		Short: "Remove rules, all of those given or none; a wider rule takes over their tables",
		Long: `Remove rules, all of those given or none. The tables and their indexes stay as they are. From then on nothing is
done for them by itself, unless another rule fits. That one applies at once, without the protections of the removed one.`,
		Example: `  lancemaster rule remove 'lake/**'`,
	}, func(ctx context.Context, _ *cobra.Command, args []string) error {
		var before api.Rules
		return show(a, func(c *client.Client) (_ api.Rules, err error) {
			if before, err = c.Rules(ctx); err != nil {
				return before, err
			}
			names := namer(c)
			for i, arg := range args {
				if rule.Find(before.Rules, arg) != nil {
					continue
				}
				if args[i], err = names.Pattern(ctx, arg); err != nil {
					return before, err
				}
			}
			return c.ChangeRules(ctx, api.RulesBody{Remove: args})
		}, func(out *page, after api.Rules) {
			fmt.Fprintf(out, "removed the rule for %s\n", strings.Join(args, ", "))
			takeOverText(out, before, after)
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
			tables, err := namer(c).RulePattern(ctx, append(args, "")[0])
			if err != nil {
				return api.RulesHistory{}, err
			}
			return c.RulesHistory(ctx, tables, limit)
		}, func(out *page, list api.RulesHistory) {
			t := newTable(out, "AGE", "TABLES", "OLD", "NEW", "BY").wide("AT")
			for _, c := range list.Changes {
				t.row(out.age(c.At), c.Tables, ruleText(c.Old), ruleText(c.New), c.Actor, moment(c.At))
			}
			t.end()
		})
	})
	cmd.Flags().IntVar(&limit, "limit", 100, "changes at most, 1 to 1000")
	return a.staleRead(cmd)
}

func ruleText(r *rule.Rule) string {
	if r == nil {
		return ""
	}
	return text.Rule(*r)
}

func changeOf(c job.RuleChange) string {
	switch {
	case c.New == nil:
		return "removed"
	case c.Old == nil:
		return "new"
	}
	return "changed"
}
