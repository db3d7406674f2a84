package cli

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// poorRecall is from where an index without a target gets a hint.
const poorRecall = 0.9

// qualityLines add what was measured of an index to a card.
func qualityLines(out *page, c *card, q planner.IndexQuality) {
	recall, known := q.Recall()
	if known {
		c.addf("  recall", "%s; measured %s ago, job %d", text.IndexRecall(q), out.age(q.Current.At), q.Current.Job)
	} else {
		c.add("  recall", text.IndexRecall(q))
	}
	c.add("  earlier", text.EarlierRecall(q))
	c.add("  time", text.QueryTime(q.Current))
	if known && recall < poorRecall && q.Target == 0 {
		c.addf("  hint", "for a better index, run: lancemaster index create TABLE COLUMN --replace --recall %g", job.DefaultRecall)
	}
}

// lowestRecall is that of a table's worst index, or nothing.
func lowestRecall(qualities []planner.IndexQuality) (shown string) {
	lowest := 1.0
	for _, q := range qualities {
		if recall, known := q.Recall(); known && recall <= lowest {
			lowest, shown = recall, fmt.Sprintf("%.2f", recall)
		}
	}
	return shown
}
