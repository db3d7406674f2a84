package upkeep

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Summary sums up the tables under a rule.
func (s *Service) Summary() report.Summary {
	if r := s.current(); r != nil {
		return r.sum("")
	}
	return report.Summary{}
}

// List returns tables under a rule, as they were last read.
func (s *Service) List(q report.Query) report.Listing {
	out := report.Listing{Tables: []report.TableHealth{}}
	r := s.current()
	if r == nil {
		return out
	}
	out.Summary = r.sum(q.Scope)
	page, more, p := r.page(q)
	out.More = more
	gaps, skipped := r.gaps()
	for _, g := range gaps {
		if q.Scope.Meets(g.rule) {
			out.Warn(g.why)
		}
	}
	out.Skipped = slices.DeleteFunc(skipped, func(s report.Skipped) bool {
		return q.Scope != "" || !q.Selects(s.Table) // the reason may name a table outside of the scope
	})
	for _, t := range page {
		stored, _ := s.cfg.State.TableRecord(job.TargetIn(p.catalogs, t.Locator).TableKey()) // the list does without it
		out.Tables = append(out.Tables, t.view(stored, stored.PlannerStatus(), s.cfg.Now(), out.Summary.HaltedWhy))
	}
	return out
}

// Within leaves out the locators of tables that are not in a scope.
func (s *Service) Within(scope rule.Scope, locators []string) []string {
	if scope == "" {
		return locators
	}
	catalogs := s.placesNow().catalogs
	return slices.DeleteFunc(locators, func(locator string) bool {
		name, _ := s.lastSeen(locator)
		return !scope.Has(cmp.Or(name, catalog.TableName(catalogs, locator)))
	})
}

// page returns copies of some tables. It sorts without the lock.
func (r *run) page(q report.Query) (page []table, more int, p places) {
	type entry struct {
		table         *table
		name          string
		first, second float64
	}
	r.mu.Lock()
	found := make([]entry, 0, len(r.tables))
	now := r.cfg.Now()
	for _, t := range r.tables {
		if !t.absent && q.Selects(t.Name) && (q.Condition == "" || q.Condition == t.Condition(now)) {
			first, second := t.Rank(q, now)
			found = append(found, entry{t, t.Name, first, second})
		}
	}
	r.mu.Unlock()
	skipped := min(max(q.Offset, 0), len(found))
	more = max(len(found)-skipped-q.Limit, 0)
	found = smallest(found, len(found)-more, func(a, b entry) int {
		if q.Descending {
			a, b = b, a
		}
		if by := cmp.Or(cmp.Compare(a.first, b.first), cmp.Compare(a.second, b.second)); by != 0 {
			return by
		}
		return strings.Compare(a.name, b.name)
	})[skipped:]
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range found {
		page = append(page, *e.table)
	}
	return page, more, r.places
}

// smallest returns the first n of a list in an order, and spoils the list. For a few of many it compares most only once.
func smallest[T any](all []T, n int, compare func(a, b T) int) []T {
	if n == 0 {
		return nil
	}
	kept := all[:0]
	bounded := false
	for _, x := range all {
		if bounded && compare(x, kept[n-1]) >= 0 {
			continue
		}
		kept = append(kept, x)
		if len(kept) == 2*n {
			slices.SortFunc(kept, compare)
			kept = kept[:n]
			bounded = true
		}
	}
	slices.SortFunc(kept, compare)
	return kept[:min(len(kept), n)]
}

func pageOf[T any](all []T, q report.Query) (page []T, more int) {
	all = all[min(max(q.Offset, 0), len(all)):]
	more = max(len(all)-q.Limit, 0)
	return all[:len(all)-more], more
}
