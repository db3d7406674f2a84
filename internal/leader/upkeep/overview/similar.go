package overview

import (
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
)

// mostCompared is how many tables under no rule are read, to compare them with the observed ones.
const mostCompared = 100

// Similar returns the tables that lack the index of an observed one with the same columns. Where an observed table has only its
// implied rule, the others have none, so some of those are read.
func (o *Overview) Similar(ctx context.Context, scope rule.Scope) []report.Similar {
	if !o.observesAny() {
		return nil
	}
	var others []report.Profile
	in := selectFrom(o.tracker.Snapshot(), scope)
	if slices.ContainsFunc(in.Policy.Rules, func(one *rule.Rule) bool { return one.IsImplied() }) {
		for _, t := range o.ListUnruled(ctx, report.Query{Scope: scope, Limit: mostCompared}).Tables {
			others = append(others, report.ProfileOf(t.Name, t.Health, nil))
		}
	}
	for _, t := range in.worst(inventory.Polls, mostCompared) { // a random few
		others = append(others, report.ProfileOf(t.Name, t.Outlook.Report, t.Rule))
	}
	groups := o.similar(others, in.tables)
	if len(others)+len(in.tables) < in.Count() && len(in.groups) > 0 { // a pattern could reach tables that were not compared
		for i := range groups {
			groups[i].Command = nil
		}
	}
	return groups
}

func (o *Overview) observesAny() (observed bool) {
	o.env.State.Read(func(l *job.Live) { observed = len(l.Observed()) > 0 })
	return observed
}

// similar is Similar for some tracked tables and some others.
func (o *Overview) similar(all []report.Profile, tables []tracker.Table) []report.Similar {
	if !o.observesAny() {
		return nil
	}
	for _, t := range tables {
		all = append(all, report.ProfileOf(t.Name, t.Outlook.Report, t.RuleInForce()))
	}
	return slices.DeleteFunc(report.FindSimilar(all), func(s report.Similar) bool { return len(s.Unindexed) == 0 })
}
