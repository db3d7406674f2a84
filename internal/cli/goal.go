package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// goalFlags adds --recall, --filter, --max-size and --metric. Those that are given are set in g.
func (a *cli) goalFlags(cmd *cobra.Command, g *rule.IndexGoal) {
	f := cmd.Flags()
	f.Var(optionalFlag[float64]{&g.Recall, text.ParseRecall}, "recall",
		"of a vector index: the least recall@10 of a query without options; default: 0.95 for a new index without a type")
	filterFlag(cmd, &g.Filters, "its recall must hold under such filters, too")
	f.Var(optionalFlag[int64]{&g.MaxSize, text.ParseSize}, "max-size", "the most that the index may take, as 500MB or 2GiB")
	f.Var(optionalFlag[string]{&g.Metric, func(s string) (string, error) { return strings.ToLower(strings.TrimSpace(s)), nil }}, "metric",
		strings.Join(indextype.Metrics(), ", ")+": the one that your queries send; those that send none adopt it in place of l2, which changes their scores;"+
			" default: that of a recognized application, or l2")
	a.complete(cmd, "metric", indextype.Metrics()...)
}

// filterFlag adds --filter. The list is nil until the flag is given, and empty if its value is empty.
func filterFlag(cmd *cobra.Command, columns *[]string, effect string) {
	cmd.Flags().Var(columnsFlag{columns}, "filter",
		fmt.Sprintf("of a vector index: a `COLUMN` by which queries filter; %s; up to %d, repeated or with commas between them;"+
			` a name with a comma goes in double quotes, as '"a,b"'`, effect, indextype.MaxFilters))
}

type columnsFlag struct{ columns *[]string }

func (columnsFlag) Type() string   { return "strings" }
func (columnsFlag) String() string { return "" }

func (f columnsFlag) Set(s string) error {
	*f.columns = append(append([]string{}, *f.columns...), text.ParseColumns(s)...)
	return nil
}

// optionalFlag is nil until it is given.
type optionalFlag[T any] struct {
	value **T
	parse func(string) (T, error)
}

func (optionalFlag[T]) Type() string   { return "string" }
func (optionalFlag[T]) String() string { return "" }

func (f optionalFlag[T]) Set(s string) error {
	value, err := f.parse(s)
	*f.value = &value
	return err
}

// aim puts the flags into a request for a build.
func (s *submission) aim(g rule.IndexGoal) error {
	if g.Recall != nil && *g.Recall == 0 || g.MaxSize != nil && *g.MaxSize == 0 || g.Metric != nil && *g.Metric == "" {
		return usagef("--recall, --max-size or --metric is empty; give it a value or leave it out") // as by a script's unset variable
	}
	if g.Filters != nil && len(g.Filters) == 0 && s.Mutation != mutation.Replace {
		return usagef("--filter is empty; give it a column or leave it out")
	}
	for key := range s.Properties {
		if g.Metric != nil && strings.EqualFold(key, "metric") {
			return usagef("--metric and --set metric= are the same; give one of them")
		}
	}
	api.SetGoal(&s.Submission, g)
	return nil
}

// metricNote says for which queries an index is, if it has a metric.
func metricNote(out *page, spec *job.Spec) {
	if metric := spec.Properties()["metric"]; metric != "" {
		fmt.Fprintf(out, "The index is for the metric %s: %s.\n", metric, text.MetricEffect(spec.OldestReader))
	}
}

// workWarningsText says what applications will notice of planned work, and which filters do not apply.
func workWarningsText(out *page, plan report.Plan) {
	var warnings []string
	for _, w := range plan.Work {
		for _, warning := range w.Warnings {
			warnings = append(warnings, w.Table+": "+warning)
		}
	}
	warnings = append(warnings, plan.IgnoredFilters...)
	shown := few(out, warnings)
	for _, warning := range shown {
		out.printf("warning: %s\n", warning)
	}
	if more := len(warnings) - len(shown); more > 0 {
		fmt.Fprintf(out, "and %s; see them with -o wide\n", text.Counted(more, "more warning"))
	}
}
