package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/cli/output"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// ruleFlags are the flags of keep and run that change a rule.
type ruleFlags struct {
	indexes []string
	unlearn []string
	goal    rule.IndexGoal
}

func (a *cli) addRuleFlags(cmd *cobra.Command, k *ruleFlags) {
	a.goalFlags(cmd, &k.goal)
	flags := cmd.Flags()
	flags.StringSliceVar(&k.indexes, "index", nil, "COLUMN or COLUMN:TYPE of an index for each table; may be repeated; replaces the rule's whole list")
	flags.StringArrayVar(&k.unlearn, "unlearn", nil, "forget what learn has seen of a `COLUMN`, so that its index is not built again; may be repeated")
	for _, f := range rule.Fields() {
		switch f.Kind {
		case rule.Text:
			flags.String(f.Flag(), "", f.Help+"; default: "+f.Default)
		case rule.Switch:
			flags.Bool(f.Flag(), false, f.Help+"; =false turns this off")
		case rule.List:
			flags.StringSlice(f.Flag(), nil, f.Help+": "+strings.Join(f.Choices, ", "))
			a.complete(cmd, f.Flag(), f.Choices...)
		case rule.Nested: // --index and the goal's flags
		}
	}
}

// read returns the flags that were given as an edit, which still lacks its tables.
func (k *ruleFlags) read(flags *pflag.FlagSet) (rule.Edit, error) {
	e := rule.Edit{Vectors: k.goal, Unlearn: k.unlearn}
	if flags.Changed("index") {
		e.Columns = append([]string{}, k.indexes...) // an empty list is given, too
	}
	for _, f := range rule.Fields() {
		if f.Kind == rule.Nested || !flags.Changed(f.Flag()) {
			continue
		}
		if err := e.Set(f, flagText(flags.Lookup(f.Flag()))); err != nil {
			return e, exit.Usagef("--%s: %v", f.Flag(), err)
		}
	}
	return e, nil
}

func flagText(flag *pflag.Flag) string {
	if list, ok := flag.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ",")
	}
	return flag.Value.String()
}

// goalFlags adds --recall, --filter, --max-size and --metric. Those that are given are set in g.
func (a *cli) goalFlags(cmd *cobra.Command, g *rule.IndexGoal) {
	f := cmd.Flags()
	f.Var(optionalFlag[float64]{&g.Recall, text.ParseRecall}, "recall",
		"the recall@10 that a vector index must reach without query options; default: 0.95 for a new index without a type")
	filterFlag(cmd, &g.Filters, "the recall target must hold under such filters")
	f.Var(boundFlag{g}, "max-size", "the index's largest size, such as 2GiB, or 25% of the column; a vector index is compressed only to fit this limit")
	f.Var(optionalFlag[string]{&g.Metric, func(s string) (string, error) { return strings.ToLower(strings.TrimSpace(s)), nil }}, "metric",
		strings.Join(indextype.Metrics(), ", ")+": the metric that your queries send; it also changes the scores of queries that send none;"+
			" default: your queries' metric if it is known, else l2")
	a.complete(cmd, "metric", indextype.Metrics()...)
}

// filterFlag adds --filter. The list is nil until the flag is given, and empty if its value is empty.
func filterFlag(cmd *cobra.Command, columns *[]string, effect string) {
	cmd.Flags().Var(columnsFlag{columns}, "filter",
		fmt.Sprintf("a `COLUMN` by which vector searches filter; %s; give up to %d;"+
			` quote a name with a comma as '"a,b"'`, effect, indextype.MaxFilters))
}

type columnsFlag struct{ columns *[]string }

func (columnsFlag) Type() string { return "strings" }

func (f columnsFlag) String() string { return strings.Join(*f.columns, ",") }

func (f columnsFlag) Set(s string) error {
	*f.columns = append(append([]string{}, *f.columns...), text.ParseColumns(s)...)
	return nil
}

type boundFlag struct{ goal *rule.IndexGoal }

func (boundFlag) Type() string { return "string" }

func (boundFlag) String() string { return "" }

func (f boundFlag) Set(s string) error {
	bound, err := indextype.ParseSizeBound(s)
	*f.goal = f.goal.WithBound(bound)
	return err
}

// optionalFlag is nil until it is given.
type optionalFlag[T any] struct {
	value **T
	parse func(string) (T, error)
}

func (optionalFlag[T]) Type() string { return "string" }

func (optionalFlag[T]) String() string { return "" }

func (f optionalFlag[T]) Set(s string) error {
	value, err := f.parse(s)
	*f.value = &value
	return err
}

// agrees asks a question at the terminal.
func (a *cli) agrees(ctx context.Context, question string) bool {
	reply, err := a.Ask(ctx, question+" Type yes or no: ")
	return err == nil && slices.Contains([]string{"yes", "y"}, safetext.Lower(reply))
}

// editRules is [client.Client.EditRules]. At a terminal, it first asks about each metric that contradicts the observed searches.
func (a *cli) editRules(ctx context.Context, c *client.Client, body api.EditRulesBody, dryRun bool) (api.EditedRules, error) {
	if dryRun || !a.Interactive() {
		return c.EditRules(ctx, body, dryRun)
	}
	warnings, err := flow.Contradictions(ctx, c, body)
	if err != nil {
		return api.EditedRules{}, err
	}
	a.Aside(func(out *output.Page) { out.FewNotices(output.Labelled(warnings)) })
	if len(warnings) > 0 && !a.agrees(ctx, "Build for this metric all the same?") {
		return api.EditedRules{}, exit.With(exit.Failed, "not done: no rule was changed")
	}
	return c.EditRules(ctx, body, false)
}
