package report

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/application"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Table is what is known of a table: by the loop's last poll, or by a reading for one request.
type Table struct {
	Locator string
	Name    string     // CATALOG/NAME
	Rule    *rule.Rule // nil: it has none

	Polled   time.Time     // zero: never with success
	Failed   reason.Reason // why the last poll failed
	FailedAt times.Millis
	Outlook  Outlook
	Unused   int64     // bytes, by the last audit and the jobs since
	Kept     int64     // what tags, branches and clones keep of those and of its deleted rows, as last read
	DueSince time.Time // since when tasks wait to be submitted

	// Unsaved are the latest reports of the instances of learn that have nothing new for the journal. The list is replaced, never changed.
	Unsaved []usage.Report

	// Remembered are the troubles that an earlier leader has found, of a table that this one has not read.
	Remembered []reason.Code
}

// Outlook is what is kept of the last plan. The inventory saves it as CBOR, without what the journal has elsewhere. In its
// parts, a field that JSON leaves out needs a tag of its own for that.
type Outlook struct {
	Usage        *usage.Table            `cbor:"-"`
	Holds        hold.List               `cbor:"-"`
	Report       health.Report           `cbor:"3,keyasint,omitzero"`
	Problems     []health.Problem        `cbor:"4,keyasint,omitzero"`
	Quality      []planner.IndexQuality  `cbor:"5,keyasint,omitzero"`
	Tasks        []planner.Task          `cbor:"6,keyasint,omitzero"`
	Blocked      reason.Reason           `cbor:"7,keyasint,omitzero"`
	Damage       reason.Reason           `cbor:"8,keyasint,omitzero"`
	Indexable    bool                    `cbor:"9,keyasint,omitzero"`
	VerifyAt     time.Time               `cbor:"10,keyasint,omitzero"`
	Erasure      planner.Deadline        `cbor:"11,keyasint,omitzero"`
	OldestReader readers.LanceVersion    `cbor:"12,keyasint,omitzero"`
	NewerWriter  readers.LanceVersion    `cbor:"13,keyasint,omitzero"`
	Application  application.Application `cbor:"14,keyasint,omitzero"`
	Engine       readers.Engine          `cbor:"15,keyasint,omitzero"`
	Warnings     reason.Notices          `cbor:"16,keyasint,omitzero"`
	StaleSince   time.Time               `cbor:"17,keyasint,omitzero"` // of the index that has waited longest for an optimize
	Revision     int64                   `cbor:"-"`                    // of the status

	ObservedIndexes []usage.Index   `cbor:"-"` // those of a table that has Usage
	Forgone         planner.Forgone `cbor:"20,keyasint,omitzero"`
}

// OutlookOf keeps of a plan what the loop and the reports need.
func OutlookOf(p planner.Plan) Outlook {
	return Outlook{
		Report: p.Report, Problems: p.Problems, Quality: p.Quality, Tasks: p.Tasks, Blocked: p.Blocked, OldestReader: p.OldestReader, Revision: p.Status.Rev(),
		Damage: p.Damage, VerifyAt: p.VerifyAt, Application: p.Application, Engine: p.Engine, Warnings: p.Warnings, NewerWriter: p.NewerWriter,
		StaleSince: StaleSince(p.Status, p.AppManaged), Indexable: p.Indexable, Erasure: p.Erasure, Usage: p.Usage,
		Holds: p.Holds, ObservedIndexes: observedIndexes(p), Forgone: p.Forgone,
	}
}

// StaleSince is since when the index that has waited longest for an optimize has unindexed rows, or zero.
func StaleSince(status *job.PlannerStatus, appManaged []string) (since time.Time) {
	for _, x := range status.Clone().Indexes {
		if x.StaleSince != 0 && !x.Unoptimizable() && !slices.Contains(appManaged, x.Name) && (since.IsZero() || x.StaleSince.Time().Before(since)) {
			since = x.StaleSince.Time()
		}
	}
	return since
}

// RuleInForce is the table's rule, with what its last plan knew to be learned.
func (t *Table) RuleInForce() *rule.Rule { return t.Outlook.Usage.Into(t.Rule) }

// RulePattern is that of the table's rule, or empty.
func (t *Table) RulePattern() string {
	if t.Rule == nil {
		return ""
	}
	return t.Rule.Tables
}

// AwaitsRetention reports whether the table's rule has no retention, and the one to advise for the table is not known yet.
func (t *Table) AwaitsRetention() bool {
	return t.Rule.NeedsOnlyRetention() && t.Outlook.Forgone.Retention == 0 && t.Failed.Code == ""
}

// UnindexedRows counts the unindexed rows of the index that has the most.
func (t *Table) UnindexedRows() int64 { return t.Outlook.Report.UnindexedRows() }

// Overdue is the time by which an index lags longer than the rule allows.
func (t *Table) Overdue(now time.Time) time.Duration {
	return planner.Overdue(t.Rule, t.Outlook.StaleSince, now)
}

func (t *Table) lag(now time.Time) time.Duration {
	if t.Outlook.StaleSince.IsZero() || t.Rule == nil {
		return 0
	}
	return max(now.Sub(t.Outlook.StaleSince), 0).Truncate(time.Second)
}

// stored is all that the table takes, as far as that is known. The reclaimable bytes are a part of it.
func (t *Table) stored() int64 {
	return t.Unused + max(t.Outlook.Report.LiveBytes, t.Outlook.Report.DeletedBytes)
}

// dead are the bytes of old versions and of deleted rows.
func (t *Table) dead() int64 { return t.Unused + t.Outlook.Report.DeletedBytes }

// kept are the dead bytes that tags, branches and clones keep.
func (t *Table) kept() int64 { return min(t.Kept, t.dead()) }

// Reclaimable are the other dead bytes.
func (t *Table) Reclaimable() int64 { return t.dead() - t.kept() }
