package learn

import (
	"math"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
)

const (
	// percentStep is the precision of a learned share, so that similar logs change no rule.
	percentStep = 10
	// fairSample is how many searches a log needs to overrule the earlier ones.
	fairSample = 20
)

// filteredPercent returns how many of a column's searches have a prefilter. before is its use without this log.
func (t *Table) filteredPercent(u, before rule.Use) int32 {
	var all, filtered int64
	for _, c := range t.Calls {
		if c.Kind != planlog.Search || !u.IsOf(c.Column) {
			continue
		}
		all += c.Count
		if len(c.Conditions) > 0 && !c.Postfilter {
			filtered += c.Count
		}
	}
	searchedBefore := len(before.Metrics)+len(before.Limits)+len(before.Filters) > 0
	if len(u.Filters) == 0 || all == 0 || searchedBefore && all < fairSample {
		return before.FilteredPercent
	}
	seen := 100 * float64(filtered) / float64(all)
	if before.FilteredPercent != 0 && math.Abs(seen-float64(before.FilteredPercent)) <= percentStep {
		return before.FilteredPercent
	}
	return percentStep * int32(max(1, math.Round(seen/percentStep)))
}
