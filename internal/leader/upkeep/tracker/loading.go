package tracker

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// loadsAtOnce is how many tables are brought into memory while the lock is held.
	loadsAtOnce = 128
	// loadPause is the least time between two looks into the inventory, so that the turns of a large fleet are taken in batches.
	loadPause = 250 * time.Millisecond
	// fullPause is the time between two looks while some tables find no room.
	fullPause = 5 * time.Second
)

// openInventory begins to use it. A small fleet is brought into memory at once, and polled there.
func (k *Tracker) openInventory(now time.Time) {
	store, err := idle.Open(k.env.State, k.env.Logger, func(locator string) bool { return k.tables[locator] != nil }, now)
	if err != nil {
		k.env.Logger.Warn("the inventory of tables could not be read; it is tried again", "error", err.Error())
		return
	}
	k.idle = store
	store.Adopt(k.policy, k.count())
	for locator := range k.tables {
		if e := store.Entry(locator); e != nil {
			store.Take(e)
		}
	}
	k.loop.Budget.Set(k.policy.Settings, k.count())
	if k.count() <= k.limits.Quiet {
		for _, p := range slices.Collect(store.List(inventory.ByName, "")) {
			k.find(p.Locator)
		}
	}
	k.loader.Send()
}

// idleEntries returns those of some tables. One that is in memory, or is not known, gets nil.
func (k *Tracker) idleEntries(locators []string) []*inventory.Entry {
	if k.idle == nil || k.idle.Count() == 0 {
		return make([]*inventory.Entry, len(locators))
	}
	entries := k.idle.Entries(locators...)
	for i, locator := range locators {
		if k.tables[locator] != nil {
			entries[i] = nil
		}
	}
	return entries
}

// find returns a table, which it brings into memory if need be, or nil.
func (k *Tracker) find(locator string) *table { return k.findFor(locator, backlog) }

func (k *Tracker) findFor(locator string, in lane) *table {
	if t := k.tables[locator]; t != nil {
		return t
	}
	if e := k.idleEntries([]string{locator})[0]; e != nil {
		return k.load(e, in, k.env.Now())
	}
	return nil
}

// findByName is find for a table that is not in memory.
func (k *Tracker) findByName(name string) *table {
	if k.idle == nil || k.idle.Count() == 0 {
		return nil
	}
	return k.find(k.idle.Named(name))
}

// load brings a table into memory, and has it polled. It returns nil if the table has no rule any more.
func (k *Tracker) load(e *inventory.Entry, in lane, now time.Time) *table {
	known := k.idle.Take(e)
	if known == nil {
		k.removeEntry(e.Locator)
		return nil
	}
	t := &table{Table: known, lane: in, pollAt: now, entry: entryCurrent}
	target := k.target(t)
	k.track(t, target, known.Name, known.Rule)
	if e.Changed {
		t.entry = entryChanged
	}
	if known.Polled.IsZero() && known.Failed.Code == "" {
		k.remember(t)
	}
	isDue := false
	for kind := range workers.Kinds {
		isDue = isDue || idle.IsDue(e, kind, now) && (in == backlog || k.hasRoomForWork(target.Catalog, kind))
	}
	isCurrent := !known.Polled.IsZero() && known.Failed.Code == "" && e.Group == k.idle.GroupFor(known.Rule, target.Catalog)
	if isDue || !isCurrent || k.catchUps.cover(discover.Table{Locator: e.Locator, Alias: e.Alias}) {
		t.events.Plan = visit.PlanOutdated
	}
	k.pollBy(t, now)
	return t
}

// hasMemory leaves the background lanes some room beyond the busy tables. There is none while the journal takes no entries.
// A catch-up may fill the memory by itself, and must not keep the other tables from their polls.
func (k *Tracker) hasMemory() bool {
	return (len(k.tables) < k.limits.Busy+8*k.limits.Loading || len(k.catchUps) > 0) && k.idle.Pending() < mostPending
}

func (k *Tracker) hasRoom(catalog string, in lane) bool {
	c := k.catalogs[catalog]
	return k.hasMemory() && (c == nil || c.members[in] < k.limits.Loading)
}

// hasRoomForWork leaves a margin, so that a table which comes for its work is not sent back.
func (k *Tracker) hasRoomForWork(catalog string, kind workers.Kind) bool {
	return k.scheduler.Waiting(catalog, kind) <= k.limits.Waiting/2
}

// loadDue brings the tables into memory whose time has come, as far as there is room.
func (k *Tracker) loadDue(now time.Time) time.Time {
	if k.idle == nil {
		return background.Never
	}
	k.idle.Adopt(k.policy, k.count())
	k.idle.PassTime(now)
	l := loading{Tracker: k, now: now, left: loadsAtOnce, next: background.Never}
	groups := k.idle.Groups()
	for _, g := range groups {
		l.list(g, inventory.Changed, l.hasMemory)
	}
	for _, g := range groups {
		hasRoom := func() bool { return l.hasRoom(g, backlog) }
		for _, kind := range []workers.Kind{workers.Short, workers.Build} {
			l.list(g, idle.DueLists[kind], func() bool { return hasRoom() && k.hasRoomForWork(g.Catalog, kind) })
		}
		if g.Outdated { // each of them is planned again, which is a poll, too
			l.list(g, inventory.Polls, hasRoom)
		} else {
			l.polls(g)
		}
		l.list(g, inventory.Unread, hasRoom)
	}
	if l.left <= 0 {
		return now
	}
	return times.Later(l.next, now.Add(loadPause))
}

// loading is one look into the inventory.
type loading struct {
	*Tracker
	now  time.Time
	left int       // loads
	next time.Time // when there is more to load
}

func (l *loading) hasMemory() bool { return l.left > 0 && l.Tracker.hasMemory() }

func (l *loading) hasRoom(g *idle.Group, in lane) bool {
	return l.left > 0 && l.Tracker.hasRoom(g.Catalog, in)
}

func (l *loading) list(g *idle.Group, list string, hasRoom func() bool) {
	next := l.now.Add(fullPause)
	if hasRoom() {
		next = l.idle.Next(g, list, l.now, func(locator string) bool {
			l.left--
			l.find(locator)
			return hasRoom()
		})
	}
	l.next = times.Earlier(l.next, next)
}

func (l *loading) polls(g *idle.Group) {
	next := l.now.Add(fullPause)
	if l.hasRoom(g, turns) {
		next = l.idle.Polls(g, l.now, func(turn idle.Turn) bool {
			l.left--
			if t := l.findFor(turn.Locator, turns); t != nil {
				t.group = g.ID
				t.turn = turn.At
			}
			return l.hasRoom(g, turns)
		})
	}
	l.next = times.Earlier(l.next, next)
}
