package tracker

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// busyTime is for how long a table counts as busy after a change or a job.
	busyTime = 15 * time.Minute
	// writeDelay is how long entries wait for others to share their command.
	writeDelay = 2 * time.Second
	// mostPending bounds the entries that wait for the journal. While there are more, no table is loaded for a routine poll.
	mostPending = 8 * inventory.MaxBatch
)

// entryState says what the inventory has of a table in memory.
type entryState uint8

const (
	entryStale   entryState = iota // nothing, or perhaps not what is known now
	entryCurrent                   // what is known now
	entryChanged                   // the mark that has a new leader read it at once
)

// settle brings the entry of a table up to date after a poll, and lets the table leave memory if that is full. The entry of a
// busy table is written only twice: when it becomes busy, and when it is quiet again.
func (k *Tracker) settle(t *table, now time.Time) {
	if k.idle == nil || !k.tracks(t) || t.absent {
		return
	}
	if k.mustStay(t) || len(k.tables) <= k.limits.Busy && t.isBusy(now) {
		k.markChanged(t, now)
		return
	}
	leaves := len(k.tables) > k.limits.Quiet || k.idle.Count() > 0 && k.count() > k.limits.Quiet
	if t.entry == entryCurrent && !leaves {
		return
	}
	target := k.target(t)
	stored, _ := k.env.State.TableRecord(target.TableKey()) // else the entry is marked as changed
	revision := stored.PlannerStatus().Rev()
	if t.Failed.Code == "" && t.Outlook.Revision != revision { // after a failure, its next poll plans it in any case
		k.refresh(t, now.Add(pace.SoonestPoll))
		return
	}
	old := k.idle.Entry(t.Locator)
	e := idle.Read(t.Table, old, target.Store, k.idle.GroupFor(t.Rule, target.Catalog), now)
	e.Revision = revision
	if e = k.putEntry(e, old, now); e == nil { // it stays in memory
		k.markChanged(t, now)
		return
	}
	t.entry = entryCurrent
	if leaves {
		k.untrack(t)
		k.idle.Leave(e)
		k.loader.Send()
	}
}

// mustStay reports whether something depends on a table that its entry would not have, or it would only be brought back.
func (k *Tracker) mustStay(t *table) (must bool) {
	awaitsPlan := t.events.Outdated() && (!t.unreachable || t.events.Ended != visit.NoJob)
	awaitsPoll := t.active.After(t.Polled) && t.Failed.Code == "" && t.entry == entryChanged // a notice came during this one
	awaitsWorker := slices.ContainsFunc(t.ticket.Ready, func(c planner.Task) bool {
		return k.scheduler.Waiting(t.catalog.name, workers.KindFor(c.Mutation)) <= k.limits.Waiting
	})
	if awaitsPlan || awaitsPoll || awaitsWorker || t.ticket.Submitting() || t.auditing || t.Outlook.Usage != nil {
		return true
	}
	k.env.State.Read(func(l *job.Live) { must = l.UnresolvedAtTable(k.target(t).TableKey()) > 0 })
	return must || k.catchUps.cover(discover.Table{Locator: t.Locator, Alias: t.Alias})
}

// isBusy reports whether a table will most likely need something soon.
func (t *table) isBusy(now time.Time) bool {
	isHeld := len(t.Cache.HoldFiles) > 0 || slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Task) bool { return c.AwaitsHold() })
	return isHeld || !t.active.IsZero() && (now.Sub(t.active) < busyTime || t.Failed.Code != "")
}

// markChanged has a new leader read a table at once.
func (k *Tracker) markChanged(t *table, now time.Time) {
	if k.idle == nil || t.entry == entryChanged {
		return
	}
	target := k.target(t)
	e := idle.Listed(t.Table, target.Store, k.idle.GroupFor(t.Rule, target.Catalog), now)
	e.Changed = true
	k.putEntry(e, nil, now)
	t.entry = entryChanged
}

func (k *Tracker) putEntry(e, old *inventory.Entry, now time.Time) *inventory.Entry {
	defer k.writeSoon()
	return k.idle.Put(e, old, now)
}

func (k *Tracker) removeEntry(locator string) {
	if k.idle != nil {
		k.idle.Remove(locator)
		k.writeSoon()
	}
}

func (k *Tracker) hasFullBatch() bool { return k.idle != nil && k.idle.Pending() >= inventory.MaxBatch }

func (k *Tracker) writeSoon() {
	if k.idle.Pending() > 0 && k.writeAt.IsZero() {
		k.writeAt = k.env.Now().Add(writeDelay)
		k.writer.Send()
	}
	if k.hasFullBatch() {
		k.writer.Send()
	}
}

// writeDue writes what has waited long enough, and how far the polls are.
func (k *Tracker) writeDue() time.Time {
	err := k.write(k.term.Context(), func() bool { return k.idle != nil && (k.hasFullBatch() || !k.writeAt.After(k.env.Now())) })
	if err != nil && !k.term.Ended() {
		k.env.Logger.Warn("the inventory of tables could not be written; it is tried again", "error", err.Error())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		k.writeAt = k.env.Now().Add(pace.SoonestPoll)
	}
	return cmp.Or(k.writeAt, background.Never)
}

// write sends batches to the journal while they are needed. needed is called with the lock held.
func (k *Tracker) write(ctx context.Context, needed func() bool) error {
	for {
		if wrote, err := k.writeBatch(ctx, needed); !wrote || err != nil {
			return err
		}
	}
}

func (k *Tracker) writeBatch(ctx context.Context, needed func() bool) (wrote bool, _ error) {
	select {
	case k.writing <- struct{}{}:
		defer func() { <-k.writing }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	var batch idle.Batch
	k.mu.Lock()
	if needed() {
		batch = k.idle.NextBatch(k.oldestTurns())
	}
	k.mu.Unlock()
	if batch.IsEmpty() {
		return false, nil
	}
	err := k.env.Journal(ctx, func(h job.Header) job.Command {
		batch.Command.Header = h
		return batch.Command
	})
	if err != nil {
		return false, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.idle.Written(batch)
	k.writeAt = time.Time{}
	if batch.IsPartial {
		k.writeAt = k.env.Now()
	}
	k.writeSoon()
	k.loader.Send()
	return true, nil
}

// oldestTurns returns the earliest turn of each group whose poll has not ended.
func (k *Tracker) oldestTurns() map[inventory.GroupID]time.Time {
	oldest := map[inventory.GroupID]time.Time{}
	for _, t := range k.tables {
		if t.lane == turns {
			oldest[t.group] = times.Earlier(cmp.Or(oldest[t.group], t.turn), t.turn)
		}
	}
	return oldest
}
