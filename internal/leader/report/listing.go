package report

import (
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// Query selects and sorts tables.
type Query struct {
	Search     string    `query:"search" doc:"only tables with this text in their name, in any case"`
	Condition  Condition `query:"condition" enum:"attention,behind,degraded,due,healthy,no_rule" doc:"missing: all tables under a rule. Those with no_rule are sorted by name"`
	Sort       string    `query:"sort" enum:"worst,name,rows,size,reclaimable,unindexed,lag,recall" doc:"missing: the worst first"`
	Descending bool      `query:"descending" doc:"the largest first"`
	Offset     int       `query:"offset" minimum:"0" doc:"how many to leave out"`
	Limit      int       `query:"limit" minimum:"1" maximum:"10000" default:"100"`

	Scope rule.Scope // the caller's
}

// Selects reports whether a table's name is among those asked for.
func (q Query) Selects(name string) bool {
	return q.Scope.Has(name) && (q.Search == "" || strings.Contains(strings.ToLower(name), strings.ToLower(q.Search)))
}

// Sorts are what tables can be sorted by.
var Sorts = []string{"worst", "name", "rows", "size", "reclaimable", "unindexed", "lag", "recall"}

// Listing has one page of tables.
type Listing struct {
	Summary Summary       `json:"summary"`
	Tables  []TableHealth `json:"tables"`
	More    int           `json:"more,omitzero" doc:"how many are left out"`

	Warnings []string       `json:"warnings,omitzero" doc:"rules that count for no table, or name a column that none has"`
	Skipped  []Skipped      `json:"skipped,omitzero" doc:"tables and folders that rules leave alone, and why; at most 1000"`
	Notices  reason.Notices `json:"notices,omitzero" doc:"the warnings with their codes"`
}

// Warn adds a warning.
func (l *Listing) Warn(why reason.Reason) {
	l.Notices = append(l.Notices, why.As(reason.Warning))
	l.Warnings = append(l.Warnings, why.Line())
}

// Row is what lists select and sort a table by. The figures are exact, as none is above 2^53.
type Row struct {
	Name, Locator string
	Condition     Condition
	Worst         [2]float64 // its place among the worst; the smallest comes first

	Rows, Size, Reclaimable, Unindexed float64
	Recall                             float64 // above 1 if it has none
	StaleSince                         float64 // in milliseconds; 0: it does not lag
}

// Row returns that of the table.
func (t *Table) Row(now time.Time) Row {
	all := t.findings(Details{}, now)
	r := Row{
		Name: t.Name, Locator: t.Locator, Condition: t.condition(all, now), Rows: float64(t.Outlook.Report.Rows), Size: float64(t.stored()),
		Reclaimable: float64(t.Reclaimable()), Unindexed: float64(t.UnindexedRows()), Recall: t.lowestRecall(),
		StaleSince: float64(times.MillisOf(t.Outlook.StaleSince)),
	}
	first := min(slices.Index(Conditions, r.Condition), 2) - all.attention()
	if first == 2 && !all.hasRefusal() {
		first++
	}
	r.Worst = [2]float64{float64(first), -t.degree()}
	return r
}

// Compare sorts two rows as the query asks.
func (q Query) Compare(a, b *Row, now time.Time) int {
	if q.Descending {
		a, b = b, a
	}
	first, second := q.rank(a, now), q.rank(b, now)
	if order := slices.Compare(first[:], second[:]); order != 0 {
		return order
	}
	return strings.Compare(a.Name, b.Name)
}

func (q Query) rank(r *Row, now time.Time) (place [2]float64) {
	switch q.Sort {
	case "name":
	case "rows":
		place[0] = r.Rows
	case "size":
		place[0] = r.Size
	case "reclaimable":
		place[0] = r.Reclaimable
	case "unindexed":
		place[0] = r.Unindexed
	case "lag":
		if r.StaleSince != 0 {
			place[0] = max(float64(now.UnixMilli())-r.StaleSince, 0)
		}
	case "recall":
		place[0] = r.Recall
		if q.Descending && r.Recall > 1 { // a table without any stays last
			place[0] = -1
		}
	default:
		return r.Worst
	}
	return place
}

// degree is how bad the worst problem is.
func (t *Table) degree() float64 {
	if len(t.Outlook.Problems) == 0 {
		return 0
	}
	return t.Outlook.Problems[0].Degree
}

// Skipped is a table, or a folder of tables, that rules leave alone.
type Skipped struct {
	Table   string `json:"table"`
	Locator string `json:"locator"`
	Reason  string `json:"reason"`

	Why reason.Reason `json:"why,omitzero" doc:"the same, with its code and its next step"`
}

// Skip returns the entry for a table or a folder.
func Skip(name, locator string, why reason.Reason) Skipped {
	return Skipped{Table: name, Locator: locator, Reason: errorText(why), Why: why}
}

// SkippedOf says why a table is set aside.
func SkippedOf(catalogs []*catalog.Catalog, f tables.Found) Skipped {
	return Skip(f.FullName(catalogs), f.Locator, f.Aside)
}

// Notice returns the entry as a note.
func (s Skipped) Notice() reason.Notice {
	return s.Why.As(reason.Note).About(s.Table)
}

// NotAllFound says that a listing has failed.
func NotAllFound(why reason.Reason) reason.Reason {
	why.Detail = "not all tables could be found: " + why.Detail
	return why
}
