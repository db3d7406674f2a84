package planner

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// Forgone is what a retention would bring a table whose rule has none. It is zero for any other table.
type Forgone struct {
	Retention times.Duration `json:"keep_versions" doc:"the one to give: 7d, the table's own if that is longer, or forever if the rule forbids cleanups"`
	Fragments int            `json:"fragments,omitzero" doc:"by how many compactions would reduce them"`
}

// ForgoneBy returns what a table would forgo under a rule with the default settings.
func ForgoneBy(in Input) Forgone {
	in.Rule = &rule.Rule{}
	return (&planner{table: tableOf(in)}).forgone()
}

func (p *planner) forgone() Forgone {
	if !p.Rule.NeedsOnlyRetention() {
		return Forgone{}
	}
	out := Forgone{Retention: max(p.Rule.AdvisedRetention(p.Manifest.Retention), job.LeastRetention(p.Settings))}
	if p.Rule.Forbids(mutation.Compact) || p.keepsPartitionsApart() {
		return out
	}
	policy := health.Policy{Floor: health.HighestFloor}
	if p.worseThan(job.Fragments{}) {
		out.Fragments = health.NextCompaction(p.Manifest, policy).Saves
	}
	out.Fragments = max(out.Fragments, health.NextMerge(p.Manifest, policy).Saves)
	return out
}
