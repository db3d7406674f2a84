package app

import (
	"context"
	"errors"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job"
)

// causeCopied is that of the pauses which release 0.7.0 began for a data directory with new file times.
const causeCopied = "copied, or restored from a backup of its files"

// pauseDeletions journals the pause that a restored or recovered data directory owes.
// The debt is cleared last, and so survives a crash.
func (a *App) pauseDeletions(ctx context.Context) error {
	owed := a.identity.get().Pending
	if owed == nil {
		return a.endPauseOfCopy(ctx)
	}
	answer, err := a.journal.Propose(ctx, job.PauseDeletions{Header: a.header(), Cause: owed.Cause})
	if err != nil {
		return fmt.Errorf("cannot journal the hold on deletions: %w", err)
	}
	a.log.Info("the rules delete nothing until an operator runs: lancemaster rule confirm", "cause", owed.Cause, "cancelled_jobs", answer.Count)
	return a.identity.change(func(id *datadir.Identity) { id.Pending = nil })
}

// endPauseOfCopy ends a pause that rests on file times alone. In a cluster that was ever restored, it may have taken the place
// of that restore's pause, and so stays.
func (a *App) endPauseOfCopy(ctx context.Context) error {
	cluster := a.formed()
	if cluster.DeletionPause.Cause != causeCopied || cluster.Incarnation > 1 {
		return nil
	}
	if _, err := a.journal.Propose(ctx, job.ConfirmRules{Header: a.header(), Preview: cluster.DeletionPause.Preview()}); err != nil {
		return fmt.Errorf("cannot end the hold on deletions: %w", err)
	}
	a.log.Info("deletions resume, which were held only because the journal had been copied")
	return nil
}

// pauseDeletionsIfBehind has a worker ask again while this master is still starting.
func (a *App) pauseDeletionsIfBehind(ctx context.Context, table job.Target) error {
	service := a.admitting.Load()
	if service == nil {
		return errors.New("the master is still starting")
	}
	return service.PauseDeletionsIfBehind(ctx, table)
}

// spare prepares a cleanup for its dispatch. It may be an open job of an old journal, and a person's asks for no permit.
func (a *App) spare(ctx context.Context, rec *job.Record, recheck bool) (job.Spared, error) {
	if err := a.pauseDeletionsIfBehind(ctx, rec.Target); err != nil && !rec.Spec.Asked {
		return job.Spared{}, err
	}
	return a.guard.Load().Spare(ctx, rec, recheck)
}
