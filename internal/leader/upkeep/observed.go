package upkeep

import (
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// observed has the tables planned again of which more was seen.
func (r *run) observed(changes []usage.Change) {
	if len(changes) == 0 {
		return
	}
	names := map[string]bool{}
	for _, c := range changes {
		names[c.Table] = true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.tables {
		if names[t.Name] {
			r.refresh(t, r.cfg.Now())
		}
	}
}

// Reported takes in a report of learn, which the journal may not have. A table that it names is not left to the next listing.
func (s *Service) Reported(locator string, seen usage.Report, saved bool) {
	r := s.current()
	if r == nil {
		return
	}
	r.mu.Lock()
	t := r.tables[locator]
	if t != nil {
		t.NoteReport(seen, saved)
	}
	r.mu.Unlock()
	if t == nil && saved && !s.cfg.OnDemand {
		s.Changed([]string{locator})
	}
}

// observedOf returns what was seen of a table, under a rule or not, or nil.
func (s *Service) observedOf(locator, name string) (seen *usage.Table) {
	if r := s.current(); r != nil {
		t := r.copyOf(locator)
		seen = t.Observed()
	}
	if seen == nil {
		s.cfg.State.Read(func(l *job.Live) { seen = l.Observed().Of(name) })
	}
	return seen
}

// Similar returns the tables that lack the index of an observed one with the same columns. Where an observed table has only its
// implied rule, the others have none, so some of those are read.
func (s *Service) Similar(ctx context.Context, scope rule.Scope) []report.Similar {
	r := s.current()
	if r == nil {
		return nil
	}
	var unruled []report.Profile
	if slices.ContainsFunc(s.placesNow().rules, func(one *rule.Rule) bool { return one.IsImplied() }) {
		for _, t := range s.ListUnruled(ctx, report.Query{Scope: scope, Limit: fewTables}).Tables {
			unruled = append(unruled, report.ProfileOf(t.Name, t.Health, nil))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.similar(unruled, func(t *table) bool { return scope.Has(t.Name) })
}

// similar is Similar for some tracked tables and some others. The caller holds r.mu.
func (r *run) similar(all []report.Profile, among func(*table) bool) []report.Similar {
	var observed bool
	r.cfg.State.Read(func(l *job.Live) { observed = len(l.Observed()) > 0 })
	if !observed {
		return nil
	}
	for _, t := range r.tables {
		if !t.absent && among(t) {
			all = append(all, report.ProfileOf(t.Name, t.Outlook.Report, t.RuleInForce()))
		}
	}
	return slices.DeleteFunc(report.FindSimilar(all), func(s report.Similar) bool { return len(s.Unindexed) == 0 })
}
