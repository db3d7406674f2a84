package cli

import (
	"fmt"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// qualityLines add what was measured of an index to a card.
func qualityLines(out *page, c *card, q planner.IndexQuality) {
	if _, known := q.Recall(); known {
		c.addf("  recall", "%s; measured %s ago, job %d", text.IndexRecall(q), out.age(q.Current.At), q.Current.Job)
	} else {
		c.add("  recall", text.IndexRecall(q))
	}
	c.add("  earlier", text.EarlierRecall(q))
	c.add("  time", text.QueryTime(q.Current))
	c.add("  filters", q.Ignored)
}

// caveatsText adds what an application must know of a job's indexes, below the job's line.
func caveatsText(out *page, j api.Job) {
	for _, line := range text.Caveats(j) {
		out.item("%s: %s", line.Name, line.Value)
	}
}

// builtMetricsText says for which queries the vector indexes are that some jobs have built, in one line for each metric.
func builtMetricsText(out *page, jobs []api.Job) {
	built := map[string][]api.Job{}
	for _, j := range jobs {
		if metric := text.Metric(j); metric != "" && j.Spec.Mutation.Builds() && j.State == job.StateCommitted {
			built[metric] = append(built[metric], j)
		}
	}
	if len(built) > 0 {
		fmt.Fprintln(out)
	}
	for _, metric := range slices.Sorted(maps.Keys(built)) {
		first := built[metric][0].Target
		verb := "is"
		if more := len(built[metric]) - 1; more > 0 {
			verb = fmt.Sprintf("and %d more are", more)
		}
		out.printf("Index %s of %s %s for the metric %s: %s.\n", first.IndexName, text.TableName(first), verb, metric, text.MetricEffect)
	}
}
