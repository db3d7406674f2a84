package overview

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
)

const (
	// upgradeShown is for how long a status tells of the rules that an upgrade has left without a retention. A run tells it once.
	upgradeShown = 31 * times.Day
	// upgradeDay covers the first runs after an upgrade, whose flags may change a rule before anybody has read the notice.
	upgradeDay = times.Day
)

// RetentionAdvice says what the rules without a retention would gain from one.
func (o *Overview) RetentionAdvice(scope rule.Scope) reason.Notices {
	return o.retentionAdvice(selectFrom(o.tracker.Snapshot(), scope), func(each *rule.Rule) bool { return scope.Meets(each.Tables) }, false)
}

// retentionAdvice is about some rules, and counts the gain of the selected tables.
func (o *Overview) retentionAdvice(in *selection, about func(*rule.Rule) bool, forRun bool) (list reason.Notices) {
	var cluster job.Cluster
	o.env.State.Read(func(l *job.Live) { cluster = l.Cluster() })
	upgraded := cluster.RetentionNeededSince.Time()
	if cluster.Level < rule.RetentionLevel {
		upgraded = in.Now
	}
	gains := map[string]*report.RetentionGain{}
	for _, each := range in.Policy.Rules {
		if each.NeedsOnlyRetention() && about(each) {
			gains[each.Tables] = report.NewRetentionGain(each)
		}
	}
	heedRetentions(gains, in.Snapshot)
	for _, t := range in.tables {
		if gain := gains[t.RulePattern()]; gain != nil {
			gain.Add(t.Outlook.Forgone, t.Reclaimable())
		}
	}
	for _, g := range in.groups {
		if fragments, reclaimable, _ := g.Forgone(); gains[g.Rule] != nil {
			gains[g.Rule].Add(planner.Forgone{Fragments: fragments}, reclaimable)
		}
	}
	for _, each := range in.Policy.Rules {
		gain := gains[each.Tables]
		if gain == nil {
			continue
		}
		isOlder := !upgraded.IsZero() && each.UpdatedAt.Time().Before(upgraded.Add(upgradeDay))
		if isOlder && (forRun || in.Now.Sub(upgraded) < upgradeShown) {
			list = append(list, gain.AfterUpgrade())
		}
		if gain.Matters() {
			list = append(list, gain.Notice())
		}
	}
	return list
}

// heedRetentions keeps the advice from shortening that of any table. It drops the advice for a rule with a table whose own
// retention is not known yet, since that may be longer.
func heedRetentions(gains map[string]*report.RetentionGain, snap *tracker.Snapshot) {
	for _, t := range snap.Tables {
		if t.AwaitsRetention() {
			delete(gains, t.RulePattern())
		} else if gain := gains[t.RulePattern()]; gain != nil {
			gain.Heed(t.Outlook.Forgone.Retention)
		}
	}
	for _, g := range snap.Idle.Groups {
		if _, _, known := g.Forgone(); !known {
			delete(gains, g.Rule)
		}
		if gains[g.Rule] == nil {
			continue
		}
		for _, t := range snap.Idle.FirstTables([]idle.Group{g}, idle.ByRetention, 1) {
			gains[g.Rule].Heed(t.Outlook.Forgone.Retention)
		}
	}
}
