package overview

import (
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
)

// List returns tables under a rule, as they were last read.
func (o *Overview) List(q report.Query) report.Listing {
	in := selectFrom(o.tracker.Snapshot(), q.Scope)
	out := report.Listing{Summary: o.sum(in), Tables: []report.TableHealth{}}
	gaps, skipped := o.gaps(in.Snapshot)
	for _, g := range gaps {
		if q.Scope.Meets(g.rule) {
			out.Warn(g.why)
		}
	}
	out.Skipped = slices.DeleteFunc(skipped, func(s report.Skipped) bool {
		return q.Scope != "" || !q.Selects(s.Table) // the reason may name a table outside of the scope
	})
	var rows []report.Row
	rows, out.More = page(in, q)
	for _, row := range rows {
		t, found := in.Table(row.Locator)
		if !found {
			continue
		}
		stored, _ := o.env.State.TableRecord(job.TargetIn(in.Policy.Catalogs, t.Locator).TableKey()) // the list does without it
		d := t.Details(times.Later(t.NextPoll, in.Now))
		d.Record = stored
		d.Status = stored.PlannerStatus()
		d.Halted = out.Summary.HaltedWhy
		out.Tables = append(out.Tables, t.Health(d, in.Now))
	}
	return out
}

// page returns the rows that a query asks for, and how many follow them.
func page(in *selection, q report.Query) (rows []report.Row, more int) {
	skipped := max(q.Offset, 0)
	first := top[report.Row]{n: skipped + min(q.Limit, math.MaxInt32), compare: func(a, b report.Row) int { return q.Compare(&a, &b, in.Now) }}
	found := 0
	add := func(row report.Row) {
		if q.Selects(row.Name) && (q.Condition == "" || q.Condition == row.Condition) {
			first.add(row)
			found++
		}
	}
	for _, t := range in.Tables {
		if q.Selects(t.Name) {
			add(t.Row(in.Now))
		}
	}
	if sorted, all, indexed := firstIdle(in, q, first.n); indexed {
		for _, row := range sorted {
			add(row)
		}
		found += all - len(sorted)
	} else {
		for row := range in.idleRows() {
			add(row)
		}
	}
	rows = first.sorted()
	return rows[min(skipped, len(rows)):], found - len(rows)
}

// firstIdle returns the first n rows of the tables that are not in memory, and how many the query selects, if a list of the
// inventory has them in its order. Otherwise all rows must be compared, which takes seconds for a million.
func firstIdle(in *selection, q report.Query, n int) (rows []report.Row, all int, indexed bool) {
	if q.Search != "" || q.Descending || in.split {
		return nil, 0, false
	}
	var totals report.Summary
	for _, g := range in.groups {
		g.AddTo(&totals)
	}
	switch {
	case q.Sort == "" || q.Sort == "worst":
		var first []inventory.Posting
		for condition, tables := range totals.Conditions {
			if q.Condition == "" || q.Condition == condition {
				first = append(first, in.Idle.First(in.groups, idle.WithCondition(condition), n)...)
				all += tables
			}
		}
		return in.Idle.Rows(smallest(first, n, func(a, b inventory.Posting) int { return strings.Compare(a.Key, b.Key) })), all, true
	case q.Sort == "name" && q.Condition == "":
		for row := range in.idleRows() {
			if rows = append(rows, row); len(rows) >= n {
				break
			}
		}
		return rows, totals.Tables, true
	}
	return nil, 0, false
}

// Within leaves out the locators of tables that are not in a scope.
func (o *Overview) Within(scope rule.Scope, locators []string) []string {
	if scope == "" {
		return locators
	}
	catalogs := policy.Read(o.env.State).Catalogs
	return slices.DeleteFunc(locators, func(locator string) bool {
		if t, found := o.tracker.Table(locator); found {
			return !scope.Has(t.Name)
		}
		return !scope.Has(catalog.TableName(catalogs, locator))
	})
}

// top keeps the first n of many values in an order. It compares most of them only once.
type top[T any] struct {
	n       int
	compare func(a, b T) int
	kept    []T
	bounded bool // the first n of kept are sorted
}

func (t *top[T]) add(x T) {
	if t.n == 0 || t.bounded && t.compare(x, t.kept[t.n-1]) >= 0 {
		return
	}
	t.kept = append(t.kept, x)
	if len(t.kept) == 2*t.n {
		t.kept = t.sorted()
		t.bounded = true
	}
}

func (t *top[T]) sorted() []T {
	slices.SortFunc(t.kept, t.compare)
	return t.kept[:min(len(t.kept), t.n)]
}

// smallest returns the first n of a list in an order.
func smallest[T any](all []T, n int, compare func(a, b T) int) []T {
	first := top[T]{n: n, compare: compare}
	for _, x := range all {
		first.add(x)
	}
	return first.sorted()
}
