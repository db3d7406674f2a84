package upkeep

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// upgradeShown is for how long a status tells of the rules that an upgrade has left without a retention. A run tells it once.
	upgradeShown = 31 * times.Day
	// upgradeDay covers the first runs after an upgrade, whose flags may change a rule before anybody has read the notice.
	upgradeDay = times.Day
)

// RetentionAdvice says what the rules without a retention would gain from one.
func (s *Service) RetentionAdvice(scope rule.Scope) reason.Notices {
	r := s.current()
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.retentionAdvice(func(each *rule.Rule) bool { return scope.Meets(each.Tables) }, func(t *table) bool { return scope.Has(t.Name) }, false)
}

// retentionAdvice is about some rules, and counts the gain of some tables. The caller holds r.mu.
func (r *run) retentionAdvice(about func(*rule.Rule) bool, counts func(*table) bool, forRun bool) (list reason.Notices) {
	var cluster job.Cluster
	r.cfg.State.Read(func(l *job.Live) { cluster = l.Cluster() })
	upgraded := cluster.RetentionNeededSince.Time()
	if cluster.Level < rule.RetentionLevel {
		upgraded = r.cfg.Now()
	}
	gains := map[string]*report.RetentionGain{}
	for _, each := range r.places.rules {
		if each.NeedsOnlyRetention() && about(each) {
			gains[each.Tables] = report.NewRetentionGain(each)
		}
	}
	for _, t := range r.tables {
		gain := gains[t.RulePattern()]
		switch {
		case gain == nil || t.absent:
		case t.Outlook.Forgone.Retention == 0 && t.Failed.Code == "": // its own retention is not known yet, and may be longer
			delete(gains, t.RulePattern())
		case counts(t):
			gain.Add(t.Outlook.Forgone, t.Reclaimable())
		default:
			gain.Heed(t.Outlook.Forgone.Retention)
		}
	}
	for _, each := range r.places.rules {
		gain := gains[each.Tables]
		if gain == nil {
			continue
		}
		isOlder := !upgraded.IsZero() && each.UpdatedAt.Time().Before(upgraded.Add(upgradeDay))
		if isOlder && (forRun || r.cfg.Now().Sub(upgraded) < upgradeShown) {
			list = append(list, gain.AfterUpgrade())
		}
		if gain.Matters() {
			list = append(list, gain.Notice())
		}
	}
	return list
}
