package visit

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

// Table is what is known of a table between two visits.
type Table struct {
	report.Table
	Alias string // see discover.Table
	Cache Cache
}

// Cache saves requests. A visit works on a copy, so its maps are replaced and never changed.
type Cache struct {
	Version int64
	scheme  lance.NamingScheme
	// stored is when the version was written by its listing, and probed is the same by a request for it.
	stored, probed time.Time
	ReadAt         time.Time
	restored       bool      // it is from the inventory, so ReadAt is only when its plan was last known to hold
	inspected      time.Time // when its history was last read
	searched       int64     // the newest version that was read for late deletes
	weighed        time.Time // when it was last read what its holders keep
	weighedVersion int64
	indexSum       uint32 // of the UUIDs of its index segments
	Compacted      bool   // only then are they read
	planner.Evidence
	spared    time.Time // what the next reading takes for SparedSince at the latest
	Mismatch  Mismatch
	HoldFiles hold.List
	segments  map[string]segment   // by UUID
	Others    map[string]time.Time // what somebody else did, and when it was seen
}

// SameVersion reports whether two caches are of one manifest. Its number alone does not tell, since a table can be created again.
func (c *Cache) SameVersion(o *Cache) bool { return c.Version == o.Version && c.stored.Equal(o.stored) }

// segment is what an old writer left out of the manifest.
type segment struct {
	bytes      int64
	definition *lance.Definition // nil: not read
}

// Lost says which files the table has lost, or nothing.
func (t *Table) Lost() reason.Reason {
	return t.Outlook.Damage.Or(planner.Lost(t.Cache.Loss, t.Name, t.Outlook.Report))
}

// Place is where its name puts it, and so where its rule looks for it.
func (t *Table) Place() string { return discover.Table{Locator: t.Locator, Alias: t.Alias}.Place() }

// In reports whether the table, or its place, is at or below a folder.
func (t *Table) In(folder string) bool {
	return uri.Within(t.Locator, folder) || uri.Within(t.Place(), folder)
}

// Local reports whether it is on a disk.
func (t *Table) Local() bool { return pace.Local(t.Locator) }

// Pace is the time between two of its polls.
func (t *Table) Pace(s settings.Settings, now time.Time) time.Duration {
	created := t.Cache.FirstWritten
	if t.Cache.Version == 1 {
		created = cmp.Or(created, t.Cache.Written)
	}
	return pace.Poll(t.Rule, s, t.Local(), t.Cache.Written, created, now)
}

// Details returns what reports say of it beside the journal's record.
func (t *Table) Details(nextPoll time.Time) report.Details {
	return report.Details{Loss: t.Lost(), Lacks: t.Cache.Mismatch.Lacks, Others: t.Cache.Others, NextPoll: nextPoll}
}

// Remember takes in what the journal knows of a table that this leader has not read. So no alert clears because a new leader
// cannot reach the store. No job ever follows from it. The status may be nil.
func (t *Table) Remember(status *job.PlannerStatus) {
	if status == nil {
		return
	}
	t.Remembered = status.Seen.Troubles
	t.Outlook.StaleSince = report.StaleSince(status, status.Seen.AppManaged)
	t.Outlook.Blocked = planner.KnownDamage(status, remedy.Table)
	if symptom := status.Integrity.Symptom; symptom != "" {
		t.Outlook.Blocked = t.Outlook.Blocked.Or(reason.TableDamaged.With(symptom))
	}
}
