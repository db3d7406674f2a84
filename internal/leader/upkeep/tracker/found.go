package tracker

import (
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// foundAtOnce is how many tables of a listing are taken in while the lock is held.
const foundAtOnce = 200

// Tracked reports of some tables whether they are under a rule, in memory or not.
func (k *Tracker) Tracked(locators ...string) []bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	tracked := make([]bool, len(locators))
	entries := k.idleEntries(locators)
	for i, locator := range locators {
		tracked[i] = entries[i] != nil || k.tables[locator] != nil
	}
	return tracked
}

// NeedsNoListing reports whether a folder is a table in memory whose name follows from its locator.
func (k *Tracker) NeedsNoListing(folder string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	t := k.tables[folder]
	return t != nil && t.Place() == folder
}

// Found takes in the tables that are new or renamed, and drops those that are set aside. complete says that the listing has
// missed no registry. It fails if the inventory cannot be written.
func (k *Tracker) Found(found []tables.Found, complete bool) error {
	for some := range slices.Chunk(found, foundAtOnce) {
		if k.takeIn(some, complete) {
			if err := k.write(k.term.Context(), k.hasFullBatch); err != nil {
				return err
			}
		}
	}
	return nil
}

// takeIn reports whether a whole batch waits to be written.
func (k *Tracker) takeIn(found []tables.Found, complete bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.env.Now()
	locators := make([]string, len(found))
	for i, f := range found {
		locators[i] = f.Locator
	}
	for i, e := range k.idleEntries(locators) {
		f := found[i]
		isOther := func(alias string) bool { return (complete || alias == "") && (f.Aside.Code != "" || f.Alias != alias) }
		t := k.tables[f.Locator]
		switch {
		case t != nil && isOther(t.Alias):
			k.drop(t)
		case e != nil && (isOther(e.Alias) || k.hasMoved(e)):
			k.idle.Take(e)
			k.removeEntry(e.Locator)
		case e != nil && k.catchUps.cover(discover.Table{Locator: e.Locator, Alias: e.Alias}):
			k.load(e, backlog, now)
			continue
		case t != nil, e != nil:
			continue
		}
		if f.Aside.Code == "" {
			k.add(f.Locator, f.Alias, now)
		}
	}
	k.loop.Budget.Set(k.policy.Settings, k.count())
	return k.hasFullBatch()
}

// hasMoved reports whether a table that is not in memory has another rule or name than its entry says.
func (k *Tracker) hasMoved(e *inventory.Entry) bool {
	_, name, rule := k.policy.Ruled(e.Locator, e.Alias)
	return rule == nil || rule.Tables != e.Rule || name != e.Name
}

// add takes in a new table, if it has a rule. Where memory has no room, it only gets an entry, and is read in its turn.
func (k *Tracker) add(locator, alias string, now time.Time) {
	target, name, rule := k.policy.Ruled(locator, alias)
	if k.idle == nil || rule == nil {
		k.admit(locator, alias, now)
		return
	}
	known := &visit.Table{Table: report.Table{Locator: locator, Name: name, Rule: rule}, Alias: alias}
	e := k.putEntry(idle.Listed(known, target.Store, k.idle.GroupFor(rule, target.Catalog), now), nil, now)
	if e == nil || k.count() < k.limits.Quiet || k.hasRoom(target.Catalog, backlog) || k.catchUps.cover(discover.Table{Locator: locator, Alias: alias}) {
		k.admit(locator, alias, now)
	} else {
		k.idle.Leave(e)
	}
}

// admit brings a table into memory that is not counted yet, if it has a rule.
func (k *Tracker) admit(locator, alias string, now time.Time) *table {
	target, name, rule := k.policy.Ruled(locator, alias)
	if rule == nil || k.term.Ended() {
		return nil
	}
	t := &table{Table: &visit.Table{Table: report.Table{Locator: locator}, Alias: alias}, lane: backlog, pollAt: now}
	k.track(t, target, name, rule)
	k.refresh(t, now)
	if stored := k.remember(t); isActive(stored, now.Add(-rule.MaxLag())) {
		k.hurry(t)
	}
	return t
}

// remember has reports say of an unread table what the journal knows. It returns its record, or nil.
func (k *Tracker) remember(t *table) *job.TableRecord {
	stored, _ := k.env.State.TableRecord(k.target(t).TableKey()) // its poll reports an error
	if status := stored.PlannerStatus(); status != nil && !k.env.OnDemand {
		t.update(func(known *visit.Table) { known.Remember(status) })
	}
	return stored
}

// isActive reports whether a table was stale or maintained lately. Reading those first keeps their lag.
func isActive(stored *job.TableRecord, since time.Time) bool {
	return stored.Last(mutation.Optimize) > times.MillisOf(since) ||
		slices.ContainsFunc(stored.PlannerStatus().Clone().Indexes, func(x job.IndexStatus) bool { return x.StaleSince != 0 })
}

// Unregistered drops the tables that a namespace no longer has in a folder, whose whole listing is given. Their own folders
// lie elsewhere, so the listing has not seen them.
func (k *Tracker) Unregistered(folder job.Target, found []tables.Found) {
	listed := map[string]bool{}
	for _, f := range found {
		if f.Alias != "" {
			listed[f.Locator] = true
		}
	}
	isGone := func(locator, alias string) bool {
		return alias != "" && !listed[locator] && uri.Within(alias, folder.Locator)
	}
	k.mu.Lock()
	for _, t := range k.byPlace {
		if t.catalog.name == folder.Catalog && isGone(t.Locator, t.Alias) {
			k.drop(t)
		}
	}
	k.mu.Unlock()
	if strings.HasSuffix(folder.Locator, lance.Suffix) && len(found) > 0 { // it is one table, and still there
		return
	}
	stored := k.Snapshot().Idle
	for _, g := range stored.Groups {
		if g.Catalog != folder.Catalog {
			continue
		}
		for p := range stored.List(inventory.List{Group: g.ID, Name: idle.Aliased}, "") {
			if !listed[p.Locator] {
				k.forgetIf(p.Locator, isGone)
			}
		}
	}
}

// forgetIf drops a table that is not in memory, if a test of its locator and alias holds.
func (k *Tracker) forgetIf(locator string, test func(locator, alias string) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if e := k.idleEntries([]string{locator})[0]; e != nil && test(e.Locator, e.Alias) {
		k.idle.Take(e)
		k.removeEntry(locator)
	}
}

// Reachable has the tables of a folder polled whose outage is over. They need not wait out their own backoffs.
func (k *Tracker) Reachable(folder string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, t := range k.tablesIn(folder) {
		if t.unreachable {
			k.pollBy(t, k.env.Now())
		}
	}
}

// SetCursor stores how far a listing is, if there is an inventory.
func (k *Tracker) SetCursor(c inventory.Cursor) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.idle != nil {
		k.idle.SetCursor(c)
		k.writeSoon()
	}
}
