package flow

import (
	"context"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// offerRetention asks whether the observed tables whose rules have no retention are to get one. The answer counts for those
// tables alone.
func (l *Learner) offerRetention(ctx context.Context) {
	offered := map[string]*rule.Rule{} // by URI
	var names []string
	keep := rule.UsualRetention
	for _, t := range only(l.tables, (*watchedTable).isSeen) {
		r := rule.Find(l.result.Rules, rule.OnlyTable(t.seen.Name))
		if r == nil || r.HasRetention() || r.Forbids(mutation.Compact) || r.Forbids(mutation.Cleanup) {
			continue
		}
		own := t.health.Forgone.Retention
		if own == 0 || own == times.Forever { // the flags take a protection away, and the table's own retention is not known
			continue
		}
		offered[t.content.Locator] = r
		names = append(names, t.seen.Name)
		keep = max(keep, own)
	}
	if len(offered) == 0 {
		return
	}
	question := fmt.Sprintf("So far this only builds and updates indexes. Also compact %s, which may reorder rows, and delete versions older than %s for good?",
		report.FirstNames(names), keep.InDays())
	if !l.Agree(ctx, question) {
		return
	}
	for i, e := range l.pending {
		if r := offered[e.Table]; r != nil {
			l.pending[i].Flags = append(e.Flags, rule.Edit{Rule: rule.Rule{KeepVersions: keep}})
			r.KeepVersions = keep
			r.Implied = ""
		}
	}
}
