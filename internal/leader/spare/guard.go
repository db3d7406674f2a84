// Package spare works out which old versions of a table somebody still needs.
//
// Lance's cleanup sees one table. Only the leader knows all catalogs, where the table's clones are, and all jobs. It asks
// right before it sends a cleanup, since a job may have waited for long. In doubt, the cleanup is not sent. The worker asks
// for clones once more when it has retired the versions.
package spare

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hint"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
	List(joblist.Query) (joblist.Page, error)
	TableRecord(job.TableKey) (*job.TableRecord, error)
}

// Guard decides what cleanups spare.
type Guard struct {
	state    State
	tables   *tables.Reader
	now      func() time.Time
	surveys  surveys
	rechecks rechecks
}

// New returns a Guard. now is the cluster's time.
func New(state State, reader *tables.Reader, now func() time.Time) *Guard {
	life, end := context.WithCancel(context.Background())
	return &Guard{state: state, tables: reader, now: now, rechecks: rechecks{of: map[job.TableKey]*retirement{}, life: life, end: end}}
}

// Spare returns the versions that a cleanup or an UNPIN must keep if it is sent now. The error says why it must not run. recheck says
// that its worker will call Lent.
func (g *Guard) Spare(ctx context.Context, rec *job.Record, recheck bool) (job.Spared, error) {
	if err := g.tables.CheckUnmanaged(ctx, rec.Target); err != nil {
		return job.Spared{}, err
	}
	if rec.Spec.Mutation == mutation.Unpin { // it deletes no file, and each cleanup of ours searches for itself
		versions, err := g.pinned(ctx, rec.Target, freshness{asked: time.Now(), slack: verifyReuse})
		return job.Spared{Versions: versions}, err
	}
	fresh := freshness{asked: time.Now(), hint: recheck && rec.Spec.Step != ""}
	if rec.Creator == job.ActorSystem {
		fresh.slack = min(time.Duration(rec.Spec.OlderThan)/2, routineReuse)
	}
	var freshHandles bool
	g.state.Read(func(l *job.Live) { freshHandles = job.FreshHandles(l, rec) })
	spared, err := g.spare(ctx, rec.Target, rec.ID, g.now(), fresh, freshHandles)
	spared.Recheck = recheck
	spared.From = min(spared.From, rec.Snapshot.DatasetVersion)
	if err == nil && rec.Spec.Erases() && len(spared.Versions) > 0 {
		clones, _ := g.clones(ctx, rec.Target, fresh) // it has just succeeded
		spared.Clones, err = g.tables.Borrowers(ctx, rec.Target, clones)
	}
	if err == nil && rec.Spec.Erase && rec.Spec.OfRule() {
		err = g.addDeadline(&spared, rec.Target)
	}
	return spared, err
}

// Forecast says what a cleanup of a table at some time would remove, or why it would not run.
type Forecast func(ctx context.Context, table job.Target, at time.Time, cleanup job.Spec) (liveness.Expiry, error)

// Forecaster returns a Forecast that searches for clones once, for however many tables it is asked.
func (g *Guard) Forecaster() Forecast {
	fresh := freshness{asked: time.Now()}
	return func(ctx context.Context, table job.Target, at time.Time, cleanup job.Spec) (liveness.Expiry, error) {
		spared, err := g.spare(ctx, table, 0, at, fresh, cleanup.FreshHandles)
		if err != nil {
			return liveness.Expiry{}, err
		}
		expiry, err := g.tables.Expiring(ctx, table, at, time.Duration(cleanup.OlderThan), spared)
		if _, isDamage := errors.AsType[*liveness.DamageError](err); isDamage {
			err = fmt.Errorf("%w; no cleanup runs until you have run lancemaster repair on the table", err)
		}
		return expiry, err
	}
}

// Space says what would hold the files of a table after a cleanup that is sent now. The error says why that would not run.
func (g *Guard) Space(ctx context.Context, cleanup *job.Record) (liveness.Space, error) {
	now, table := g.now(), cleanup.Target
	spared, err := g.neededByJobs(tablefs.WithOneListing(ctx, table.Locator), table, 0, now)
	if err != nil {
		return liveness.Space{}, err
	}
	keepers := liveness.Keep{At: now, Keep: time.Duration(cleanup.Spec.OlderThan), JobsFrom: spared.From}
	if !spared.Busy {
		keepers.OrphanAge = time.Duration(cleanup.Spec.OrphanAge)
	}
	g.state.Read(func(l *job.Live) { keepers.FreshHandles = job.FreshHandles(l, cleanup) })
	if keepers.Clones, err = g.clones(ctx, table, freshness{asked: time.Now(), hint: true}); err != nil {
		return liveness.Space{}, err
	}
	space, err := g.tables.Space(ctx, table, keepers)
	if err != nil {
		return space, err
	}
	d, err := g.tables.Examine(ctx, table)
	space.CompactionSaves = err == nil && health.CompactionSaves(d, space)
	return space, err
}

// spare is for the cleanup with some id, or with 0 for one that is not submitted yet.
func (g *Guard) spare(ctx context.Context, table job.Target, id job.ID, at time.Time, fresh freshness, freshHandles bool) (spared job.Spared, err error) {
	if spared, err = g.neededByJobs(ctx, table, id, at); err != nil {
		return spared, err
	}
	if !freshHandles {
		handles, err := g.tables.LastWritten(ctx, table)
		if err != nil {
			return spared, err
		}
		spared.HandlesFrom = max(handles.Version, 1)
		spared.From = min(spared.From, spared.HandlesFrom)
	}
	spared.Versions, err = g.pinned(ctx, table, fresh)
	return spared, err
}

// pinned returns the versions that branches and clones need. An old hint keeps none, since its clone may be gone.
func (g *Guard) pinned(ctx context.Context, table job.Target, fresh freshness) ([]int64, error) {
	clones, err := g.clones(ctx, table, fresh)
	if err != nil {
		return nil, err
	}
	versions, err := g.tables.Pinned(ctx, table, clones)
	if fresh.hint && fresh.slack > 0 && len(clones) > 0 && (len(versions) > 0 || err != nil) {
		fresh.slack = 0
		return g.pinned(ctx, table, fresh)
	}
	return versions, err
}

// neededByJobs returns the versions that an attempt at any job may need. It fails if a repair may need any of them.
func (g *Guard) neededByJobs(ctx context.Context, table job.Target, cleanup job.ID, at time.Time) (job.Spared, error) {
	spared := job.Spared{From: math.MaxInt64}
	loss, err := g.tables.Missing(ctx, table)
	if err != nil {
		return spared, err
	}
	if loss.Files > 0 { // an old version may be all that is left of those rows
		return spared, errors.New(loss.String() + "; repair it with: " + hint.RepairCommand(table.DisplayName()).String())
	}
	for q := (joblist.Query{Locator: table.Locator, Limit: joblist.MaxPageLimit}); ; {
		page, err := g.state.List(q)
		if err != nil {
			return spared, err
		}
		for _, r := range page.Jobs {
			if r.NeedsHistory(times.Millis(at.UnixMilli())) {
				spared.From = min(spared.From, r.Snapshot.DatasetVersion)
				spared.Busy = spared.Busy || r.ID != cleanup && !r.Spec.Mutation.Def().ReadOnly && !pin.Changes(r.Spec.Mutation)
			}
		}
		if q.PageToken = page.Next; page.Next == "" {
			return spared, nil
		}
	}
}
