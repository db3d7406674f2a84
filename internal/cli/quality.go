package cli

import (
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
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
	if q.MetricSource == indextype.MetricUnknown {
		c.add("  note", text.MayGoUnused+"; see: lancemaster learn --help")
	}
	c.add("  filters", q.Ignored)
}

// caveatsText adds what an application must know of a job's indexes, below the job's line.
func caveatsText(out *page, j api.Job) {
	for _, line := range text.Caveats(j) {
		out.item("%s: %s", line.Name, line.Value)
	}
}
