package report

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/alert"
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

// Standing orders the tables that have the trouble's code, the worst first. It stays the same while time passes.
func (t Trouble) Standing(of *Table) float64 {
	switch t.Code {
	case reason.IndexLag:
		return float64(of.Outlook.StaleSince.UnixMilli())
	case reason.ErasureOverdue:
		return float64(of.Outlook.Erasure.At.UnixMilli())
	default:
		return -t.degree
	}
}

// IsOutage reports whether a poll has failed for a reason that the table's neighbours may share.
func IsOutage(why reason.Reason) bool {
	return why.Code == reason.StoreUnreachable || why.Code == reason.AccessDenied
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
	case lance.Archived(err):
		code = reason.FileArchived
	}
	return code.With(err.Error())
}

// Troubles returns those of the table, the worst first.
func (t *Table) Troubles(now time.Time) []Trouble { return t.troubles(t.findings(Details{}, now)) }

// troubles has the worst finding of each code that alerts are about.
func (t *Table) troubles(all Findings) (list []Trouble) {
	for _, f := range all {
		if !f.isTrouble() || slices.ContainsFunc(list, func(earlier Trouble) bool { return earlier.Code == f.Code }) {
			continue
		}
		trouble := Trouble{Table: t.Name, Condition: Condition(f.Severity), Reason: f.Reason, degree: f.degree}
		if f.onlyRecall {
			trouble.Condition = Attention
		}
		if f.isFrom(fromErasure, fromProblem, fromLockOut) {
			trouble.Step = f.Step.Or(f.Code.With("").For(t.Name).Step)
		}
		trouble.Remembered = t.Polled.IsZero() && f.Code != t.Failed.Code
		if !strings.Contains(t.Name, "://") {
			trouble.Catalog, _, _ = strings.Cut(t.Name, "/")
		}
		list = append(list, trouble)
	}
	return list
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
