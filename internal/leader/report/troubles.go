package report

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/alert"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Trouble is one reason for which a table or a catalog is not healthy. Alerts, the webhook and warnings are made of these.
type Trouble struct {
	Catalog    string    `json:"catalog,omitzero"`
	Table      string    `json:"table,omitzero" doc:"missing: the catalog cannot be listed"`
	Condition  Condition `json:"condition" enum:"attention,behind,degraded"`
	Remembered bool      `json:"remembered,omitzero" doc:"it is known from the journal: the leader has not read the table, or it has no rule"`
	reason.Reason

	degree float64 // orders the tables that have the same code
}

// Listed reports whether the list of the tables under a rule shows the trouble, too.
func (t Trouble) Listed() bool { return t.Table != "" && !t.Remembered }

// Alert is the condition by which the trouble is judged.
func (t Trouble) Alert() alert.Condition {
	if t.Table == "" {
		return alert.CatalogUnreadable
	}
	return alert.OfTable(t.Code)
}

// Subject names the table or the catalog.
func (t Trouble) Subject() string { return cmp.Or(t.Table, "catalog "+t.Catalog) }

// ReasonOf says why a table or a folder could not be read.
func ReasonOf(err error) reason.Reason {
	code := reason.Unreadable
	switch {
	case lance.CodeOf(err) == lance.TooNew:
		return lance.NoveltyOf(err).Reason
	case lance.CodeOf(err) == lance.ManifestDamaged:
		code = reason.TableDamaged
	case lance.StoreDown(err), lance.TimedOut(err):
		code = reason.StoreUnreachable
	case lance.AccessDenied(err):
		code = reason.AccessDenied
	}
	return code.With(err.Error())
}

// errorText is a reason as the released fields named error have it. Those of a store's errors have no next step.
func errorText(why reason.Reason) string {
	if slices.Contains([]reason.Code{reason.Unreadable, reason.StoreUnreachable, reason.AccessDenied}, why.Code) {
		return why.Text()
	}
	return why.Line()
}

// troubles are those of one table, with each code once.
type troubles struct {
	table *Table
	list  []Trouble
}

func (ts *troubles) add(c Condition, why reason.Reason, degree float64) {
	if why.Code == "" || slices.ContainsFunc(ts.list, func(t Trouble) bool { return t.Code == why.Code }) {
		return
	}
	t := Trouble{Table: ts.table.Name, Condition: c, Reason: why.For(ts.table.Name), degree: degree}
	t.Remembered = ts.table.Polled.IsZero() && why.Code != ts.table.Failed.Code
	if !strings.Contains(t.Table, "://") {
		t.Catalog, _, _ = strings.Cut(t.Table, "/")
	}
	ts.list = append(ts.list, t)
}

// Troubles returns those of the table, the worst first. What was found before a failed poll still counts.
func (t *Table) Troubles(now time.Time) []Trouble {
	ts := troubles{table: t}
	o := &t.Outlook
	ts.add(Attention, t.Failed, 0)
	ts.add(Attention, o.Blocked, 0)
	ts.add(Attention, o.Erasure.Missed(now), now.Sub(o.Erasure.At).Seconds())
	for _, p := range o.Problems {
		if p.NeedsPerson() {
			ts.add(Attention, p.Reason, 0)
		}
	}
	for i := range o.Tasks {
		if o.Tasks[i].Wrong {
			ts.add(Attention, o.Tasks[i].Why, 0)
		}
	}
	for _, q := range o.Quality {
		var degree float64
		if recall, _ := q.Recall(); q.Wrong == "" {
			degree = -recall
		}
		ts.add(Attention, q.Why(), degree)
	}
	for _, code := range t.Remembered {
		ts.add(Attention, code.With(""), 0)
	}
	if t.Rule != nil && t.Overdue(now) > 0 {
		ts.add(Late, t.whyLate(), t.Overdue(now).Seconds())
	}
	for i := range o.Tasks {
		if o.Tasks[i].Refused {
			ts.add(Degraded, o.Tasks[i].Why, 0)
		}
	}
	return ts.list
}

func (t *Table) whyLate() reason.Reason {
	late := reason.IndexLag.With("")
	for i := range t.Outlook.Tasks {
		if c := &t.Outlook.Tasks[i]; c.Mutation == mutation.Optimize && !c.Options.Routine.MergeOnly && c.Why.Code != "" {
			return c.Explain(late)
		}
	}
	return late
}

// WorstTroubles sorts a list, catalogs and damage first, and keeps at most n tables and n catalogs of each code. Ties go by
// name, so that an alert stays with its table.
func WorstTroubles(all []Trouble, n int) (worst []Trouble) {
	slices.SortFunc(all, func(a, b Trouble) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Code, b.Code), cmp.Compare(b.degree, a.degree),
			cmp.Compare(a.Table, b.Table), cmp.Compare(a.Catalog, b.Catalog))
	})
	type group struct {
		code     reason.Code
		catalogs bool
	}
	kept := map[group][]string{}
	for _, t := range all {
		g := group{t.Code, t.Table == ""}
		if len(kept[g]) < n && !slices.Contains(kept[g], t.Subject()) {
			kept[g] = append(kept[g], t.Subject())
			worst = append(worst, t)
		}
	}
	return worst
}

func (t Trouble) rank() int {
	switch {
	case t.Table == "":
		return -2
	case t.Code == reason.TableDamaged:
		return -1
	}
	return slices.Index(Conditions, t.Condition)
}
