package tracker

import (
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// Applied takes in a change that this leader has journaled.
func (k *Tracker) Applied(c job.Change) {
	if len(c.Rules) > 0 || c.Catalog != nil || len(c.Settings) > 0 {
		k.adopter.Send()
	}
	if c.Cluster == nil && len(c.Observed)+len(c.Jobs)+len(c.Inventory.Entries) == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if now := c.Cluster; now != nil && (now.DeletionPause != k.policy.DeletionPause || !now.Holds.Equal(k.policy.Holds) || now.Level != k.policy.Level) {
		k.adopter.Send()
	}
	for _, e := range c.Inventory.Entries {
		if e.New != nil && e.New.Changed && e.New.ReadAt != 0 {
			k.entryOutdated(e.New.Locator)
		}
	}
	k.observed(c.Observed)
	for _, j := range c.Jobs {
		k.jobChanged(j.Old, j.New)
	}
}

// jobChanged follows a job that is admitted, ends or gives something up. One that is new has no old record.
func (k *Tracker) jobChanged(old, rec *job.Record) {
	switch {
	case rec == nil: // the journal has forgotten it
	case old == nil:
		k.catchUps.admitted(rec, k.tables[rec.Target.Locator])
	case !old.State.Terminal() && rec.State.Terminal():
		k.released(rec, true)
	case old.HoldsFence() && !rec.HoldsFence(), old.HoldsSlot() && !rec.HoldsSlot():
		k.released(rec, false)
	}
}

// entryOutdated follows the state machine, which marks the entry of a table whose record has changed.
func (k *Tracker) entryOutdated(locator string) {
	if t := k.find(locator); t != nil {
		t.entry = entryChanged
	}
}

// released follows a job that has ended, or has given up its lock or its slot.
func (k *Tracker) released(rec *job.Record, ended bool) {
	defer k.orderer.Send()
	if ended {
		k.catchUps.ended(rec)
	}
	t := k.find(rec.Target.Locator)
	if t == nil {
		return
	}
	if !ended {
		k.offer(t)
		return
	}
	t.update(func(known *visit.Table) { known.Unused = visit.UnusedAfter(known.Unused, rec) })
	t.events.JobEnded(rec)
	t.active = k.env.Now()
	k.hurry(t)
}

// observed has the tables planned again of which more was seen.
func (k *Tracker) observed(changes []usage.Change) {
	if len(changes) == 0 {
		return
	}
	names := map[string]bool{}
	for _, c := range changes {
		names[c.Table] = true
		k.findByName(c.Table)
	}
	for _, t := range k.tables {
		if names[t.Name] {
			k.promote(t)
			k.refresh(t, k.env.Now())
		}
	}
}
