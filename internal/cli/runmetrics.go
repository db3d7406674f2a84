package cli

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// metricsText says which applications a run has recognized, and for which queries the vector indexes of other tables are.
func metricsText(out *page, jobs []api.Job, recognized report.Applications) {
	var lines []string
	for _, app := range recognized {
		tables := app.Tables[0]
		if app.Count > 1 {
			tables += " and " + text.Counted(app.Count-1, "other table")
		}
		queries := "send the metric " + app.Metric
		if app.Metric == application.NoMetric {
			queries = "name no metric"
		}
		lines = append(lines, fmt.Sprintf("Recognized %s in %s: its queries %s.", app.Name, tables, queries))
	}
	built := map[string][]api.Job{}
	for _, j := range jobs {
		if metric := text.Metric(j); metric != "" && j.Spec.Mutation.Builds() && j.State == job.StateCommitted && !recognized.Has(text.TableName(j.Target)) {
			key := metric + text.MetricEffect(j.Spec.OldestReader)
			built[key] = append(built[key], j)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(built)) {
		lines = append(lines, builtMetric(built[key]))
	}
	if len(lines) > 0 {
		fmt.Fprintln(out)
	}
	for _, line := range lines {
		out.printf("%s\n", line)
	}
}

// builtMetric describes builds that have the same metric. The default one may not be what the application sends.
func builtMetric(jobs []api.Job) string {
	first := jobs[0]
	verb := "is"
	if len(jobs) > 1 {
		verb = fmt.Sprintf("and %d more are", len(jobs)-1)
	}
	metric := text.Metric(first)
	line := fmt.Sprintf("Index %s of %s %s for the metric %s: %s.", first.Target.IndexName, text.TableName(first.Target), verb, metric,
		text.MetricEffect(first.Spec.OldestReader))
	if metric == "l2" {
		line += " If yours send cosine, run again with --metric cosine."
	}
	return line
}
