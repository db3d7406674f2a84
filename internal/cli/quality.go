package cli

import (
	"github.com/lancemaster/lancemaster/internal/api/text"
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
}
