package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

// goalFlags adds --recall, --max-size and --metric. Those that are given are set in g.
func (a *cli) goalFlags(cmd *cobra.Command, g *rule.IndexGoal) {
	f := cmd.Flags()
	f.Var(optionalFlag[float64]{&g.Recall, text.ParseRecall}, "recall",
		"of a vector index: the least recall@10 of a query without options; default: 0.95 for a new index without a type")
	f.Var(optionalFlag[int64]{&g.MaxSize, text.ParseSize}, "max-size", "the most that the index may take, as 500MB or 2GiB")
	f.Var(optionalFlag[string]{&g.Metric, func(s string) (string, error) { return strings.ToLower(strings.TrimSpace(s)), nil }}, "metric",
		strings.Join(indextype.Metrics(), ", ")+": queries with another metric bypass the index; default: l2")
	a.complete(cmd, "metric", indextype.Metrics()...)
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
	for key := range s.Properties {
		if g.Metric != nil && strings.EqualFold(key, "metric") {
			return usagef("--metric and --set metric= are the same; give one of them")
		}
	}
	api.SetGoal(&s.Submission, g)
	return nil
}

// metricNote says for which queries an index is, if it has a metric.
func metricNote(out *page, metric string) {
	if metric != "" {
		fmt.Fprintf(out, "The index is for the metric %s. Queries with another metric bypass it.\n", metric)
	}
}
