package planner

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

// Narrow partitions save a search with an empty cache most of its bytes, and fail a filter that keeps few rows. So an index gets
// them on evidence that no search filters, and loses them with that evidence.

const (
	// leastColdBytes is what a search must read before narrower partitions can save enough.
	leastColdBytes = 2_000_000
	// repaidAfter is how many times its column an index has to be searched through until the saving pays for a build.
	repaidAfter = 1000
)

// noFilters returns the evidence that no search of an index has a prefilter.
func (p *planner) noFilters(q IndexQuality, st job.IndexStatus) indextype.Unfiltered {
	if len(q.Filters) > 0 {
		return ""
	}
	return p.Usage.Unfiltered(p.Rule, st.Column, times.MillisOf(p.Now))
}

func (p *planner) isNarrow(st job.IndexStatus) bool {
	return p.report.Rows < tiers.Default.NarrowRows*int64(st.Quality.Partitions())
}

// expectsFilters says why an index that has given up its recall under filters must get that back, or nothing. A watch that has
// merely ended is no reason.
func (p *planner) expectsFilters(q IndexQuality, st job.IndexStatus) string {
	built := st.Quality.Unfiltered
	hasFilters := len(q.Filters) > 0 || p.Usage.HasFilters(p.Rule, st.Column)
	// Earlier releases gave a large table narrow partitions on less evidence. A check shows what they do to a named filter, but to no other.
	isUnchecked := p.isNarrow(st) && p.noFilters(q, st) == indextype.UnfilteredRefuted && built != indextype.UnfilteredRefuted
	switch {
	case st.Quality.Partitions() <= health.AlwaysProbed || !p.measures() || !q.Goal.Choose || q.Current == nil:
		return ""
	case built.IsKnown() && hasFilters, isUnchecked:
		return "its searches have filters now"
	case built == indextype.UnfilteredStated && !p.noFilters(q, st).IsKnown():
		return "its rule no longer says unfiltered"
	}
	return ""
}

// readsTooMuch says why an index that was chosen without such evidence is worth choosing again, or nothing. The owner's word is
// enough. Otherwise the searches so far must have been enough to repay the build.
func (p *planner) readsTooMuch(q IndexQuality, st job.IndexStatus, dimension int64) string {
	cold := q.Current.ColdBytes
	switch {
	case st.Quality.Unfiltered.IsKnown(), !p.noFilters(q, st).IsKnown():
		return ""
	case st.Quality.Partitions() == 0 || p.isNarrow(st) || cold < leastColdBytes || indextype.Type(st.Type).Takes("m"):
		return ""
	}
	const valueBytes = 4
	searched := float64(p.Usage.SearchCount(st.Column)) * float64(cold)
	if !p.Rule.Unfiltered && searched < repaidAfter*valueBytes*float64(dimension*p.report.Rows) {
		return ""
	}
	return fmt.Sprintf("no search has a filter, and one with an empty cache reads %.1f MB", float64(cold)/1e6)
}
