package app

import (
	"context"
	"fmt"
	"os"

	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/job"
)

// noteCopy remembers that the data directory is a copy. It runs before the log or the identity is written, which would hide that.
func (a *App) noteCopy() error {
	if !datadir.IsCopy(os.DirFS(a.cfg.DataDir)) {
		a.outdateCopies() // an earlier release has left no stamp
		return nil
	}
	return a.identity.change(func(id *datadir.Identity) { id.Copied = true })
}

// outdateCopies gives the identity a new stamp. Then each earlier backup shows as a copy, also if it is written over these files.
func (a *App) outdateCopies() {
	if err := a.identity.change(func(*datadir.Identity) {}); err != nil {
		a.log.Warn("a backup that is written over the data directory may go unnoticed", "error", err.Error())
	}
}

// holdDeletions journals the hold that a restored, recovered or copied data directory owes. Such a master is alone, so it has
// raised the feature level. The debt is cleared last, and so survives a crash.
func (a *App) holdDeletions(ctx context.Context) error {
	var cause string
	switch id := a.identity.get(); {
	case id.Pending != nil:
		cause = id.Pending.Cause
	case !id.Copied:
		return nil
	case a.members.Members() == 1: // else the others have elected it, so it lacks nothing that they know
		cause = "copied, or restored from a backup of its files"
	}
	if cause != "" {
		answer, err := a.journal.Propose(ctx, job.HoldDeletions{Header: a.header(), Cause: cause})
		if err != nil {
			return fmt.Errorf("cannot journal the hold on deletions: %w", err)
		}
		a.log.Info("nothing is deleted until an operator runs: lancemaster rule confirm", "cause", cause, "cancelled_jobs", answer.Count)
	}
	return a.identity.change(func(id *datadir.Identity) {
		id.Pending = nil
		id.Copied = false
	})
}
