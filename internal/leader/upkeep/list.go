package upkeep

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
)

// Query selects and sorts tables.
type Query struct {
	Search     string    `query:"search" doc:"only tables with this text in their name, in any case"`
	Condition  Condition `query:"condition" enum:"attention,behind,due,healthy,no_rule" doc:"missing: all tables under a rule. Those with no_rule are sorted by name"`
	Sort       string    `query:"sort" enum:"worst,name,rows,size,reclaimable,unindexed,lag,recall" doc:"missing: the worst first"`
	Descending bool      `query:"descending" doc:"the largest first"`
	Offset     int       `query:"offset" minimum:"0" doc:"how many to leave out"`
	Limit      int       `query:"limit" minimum:"1" maximum:"10000" default:"100"`
}

// Sorts are what tables can be sorted by.
var Sorts = []string{"worst", "name", "rows", "size", "reclaimable", "unindexed", "lag", "recall"}

// Listing has one page of tables.
type Listing struct {
	Summary Summary       `json:"summary"`
	Tables  []TableHealth `json:"tables"`
	More    int           `json:"more,omitzero" doc:"how many are left out"`

	Warnings []string  `json:"warnings,omitzero" doc:"rules that count for no table, or name a column that none has"`
	Skipped  []Skipped `json:"skipped,omitzero" doc:"tables and folders that rules leave alone, and why; at most 1000"`
}

// Summary sums up the tables under a rule.
func (s *Service) Summary() Summary {
	if r := s.current(); r != nil {
		return r.sum()
	}
	return Summary{}
}

// List returns tables under a rule, as they were last read.
func (s *Service) List(q Query) Listing {
	out := Listing{Tables: []TableHealth{}}
	r := s.current()
	if r == nil {
		return out
	}
	out.Summary = r.sum()
	page, more, p := r.page(q)
	out.More = more
	gaps, skipped := r.gaps()
	for _, g := range gaps {
		out.Warnings = append(out.Warnings, g.text)
	}
	out.Skipped = slices.DeleteFunc(skipped, func(s Skipped) bool { return !mentions(s.Table, q.Search) })
	for _, t := range page {
		stored, _ := s.cfg.State.TableRecord(job.TargetIn(p.catalogs, t.locator).TableKey()) // the list does without it
		out.Tables = append(out.Tables, t.view(stored, cmp.Or(stored.PlannerStatus(), t.volatile), s.cfg.Now(), out.Summary.Halted))
	}
	return out
}

func mentions(name, text string) bool {
	return text == "" || strings.Contains(strings.ToLower(name), strings.ToLower(text))
}

// rank is the place of a table in an order; the smallest comes first.
func (t *table) rank(by string, now time.Time) (first, second float64) {
	switch by {
	case "name":
	case "rows":
		first = float64(t.outlook.report.Rows)
	case "size":
		first = float64(t.outlook.report.LiveBytes)
	case "reclaimable":
		first = float64(t.reclaimable())
	case "unindexed":
		first = float64(t.rows())
	case "lag":
		first = t.lag(now).Seconds()
	case "recall":
		first = t.lowestRecall()
	default:
		return float64(min(slices.Index(Conditions, t.condition(now)), 2) - t.attention()), -t.degree()
	}
	return first, 0
}

// page returns copies of some tables. It sorts without the lock.
func (r *run) page(q Query) (page []table, more int, p places) {
	type entry struct {
		table         *table
		name          string
		first, second float64
	}
	r.mu.Lock()
	found := make([]entry, 0, len(r.tables))
	now := r.cfg.Now()
	for _, t := range r.tables {
		if !t.absent && mentions(t.name, q.Search) && (q.Condition == "" || q.Condition == t.condition(now)) {
			first, second := t.rank(q.Sort, now)
			if q.Descending && q.Sort == "recall" && first > 1 {
				first = -1
			}
			found = append(found, entry{t, t.name, first, second})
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
	kept, bounded := all[:0], false
	for _, x := range all {
		if bounded && compare(x, kept[n-1]) >= 0 {
			continue
		}
		if kept = append(kept, x); len(kept) == 2*n {
			slices.SortFunc(kept, compare)
			kept, bounded = kept[:n], true
		}
	}
	slices.SortFunc(kept, compare)
	return kept[:min(len(kept), n)]
}

func pageOf[T any](all []T, q Query) (page []T, more int) {
	all = all[min(max(q.Offset, 0), len(all)):]
	more = max(len(all)-q.Limit, 0)
	return all[:len(all)-more], more
}
