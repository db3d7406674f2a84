package visit

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
	Job(job.ID) (*job.Record, error)
	TableRecord(job.TableKey) (*job.TableRecord, error)
	TableRecordsAfter(after job.TableKey, limit int) ([]*job.TableRecord, error)
	EachTableWithJobs(context.Context, func(*job.TableRecord) error) error
	ReadInventory(func(inventory.Reader) error) error
}

// Tables reads tables, as package tables does.
type Tables interface {
	Find(ctx context.Context, table, in string) (tables.Found, error)
	Examine(ctx context.Context, table job.Target) (*lance.Dataset, error)
	Written(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error)
	Committed(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error)
	SegmentBytes(ctx context.Context, table job.Target, uuid string) (int64, error)
	VectorDefinition(ctx context.Context, table job.Target, uuid string) (lance.Definition, error)
	List(ctx context.Context, below job.Target, effort discover.Effort) ([]tables.Found, error)
	History(ctx context.Context, table job.Target) (inspect.History, error)
	LateDelete(ctx context.Context, table job.Target, d *lance.Dataset, since inspect.Since) (string, error)
	Missing(ctx context.Context, table job.Target) (inspect.Loss, error)
	OpenHandles(ctx context.Context, table job.Target) (liveness.Handles, error)
	Kept(ctx context.Context, table job.Target, clones []discover.Clone) (liveness.Kept, error)
	BreakDown(ctx context.Context, table job.Target, clones []discover.Clone) (*liveness.Breakdown, error)
	HoldFiles(ctx context.Context, table job.Target, now time.Time) (hold.List, error)
	PinExpiry(ctx context.Context, table job.Target, now time.Time) (pins.Expiry, error)
	MemWAL(ctx context.Context, table job.Target, d *lance.Dataset) *inspect.MemWAL
}

// Env is what all visits of a master share.
type Env struct {
	State      State
	Tables     Tables
	Submit     func(context.Context, intake.Submission) (intake.SubmissionOutcome, error)
	Propose    func(context.Context, job.Command) (job.Answer, error)
	Clones     func(context.Context, job.Target, spare.Search) []discover.Clone // nil: none is known
	Heartbeats workers.Heartbeats
	Now        func() time.Time // the cluster's time
	// OnDemand has jobs ordered only for a catch-up.
	OnDemand bool
	Logger   *slog.Logger

	settingsChanged atomic.Int64 // in milliseconds, when this master last saw that happen as the leader
}

// SettingsChanged ends the backoffs of the tasks that admission has refused so far.
func (e *Env) SettingsChanged(at time.Time) { e.settingsChanged.Store(int64(times.MillisOf(at))) }

// Loop is what the routine visits of one term share.
type Loop struct {
	Budget   *pace.Budget
	lineages lineages
}

// KeepGone is how long the status of a table is kept that is gone, since it may be created again.
const KeepGone = 31 * times.Day

// journalTime bounds the wait for the journal.
const journalTime = time.Minute

// Journal proposes a command of the leader's own. The function gets its header.
func (e *Env) Journal(ctx context.Context, command func(job.Header) job.Command) error {
	ctx, cancel := context.WithTimeout(ctx, journalTime)
	defer cancel()
	_, err := e.Propose(ctx, command(job.Header{At: times.MillisOf(e.Now()), Actor: job.ActorSystem}))
	return err
}

// Note changes the record of a table.
func (e *Env) Note(ctx context.Context, key job.TableKey, note job.NoteTable) error {
	note.Store = key.Store
	note.Locator = key.Locator
	note.Status = note.Status.Trimmed()
	return e.Journal(ctx, func(h job.Header) job.Command {
		note.Header = h
		return note
	})
}

// NoteGone tells the journal that a table is not there.
func (e *Env) NoteGone(ctx context.Context, key job.TableKey, stored *job.TableRecord) error {
	note, now := job.NoteTable{Gone: true}, e.Now()
	switch status, facts := stored.PlannerStatus(), stored.SafetyFacts(); {
	case status != nil && status.GoneAt == 0:
		note.Status = status.Clone()
		note.Status.GoneAt = times.MillisOf(now)
		note.Status.Next()
	case status != nil && now.Sub(status.GoneAt.Time()) > KeepGone:
		note.Forget = true
	case len(facts.Creations) == 0:
		return nil
	}
	return e.Note(ctx, key, note)
}
