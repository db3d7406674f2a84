package tracker

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/queue"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/scheduler"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// table is a table in memory.
type table struct {
	// The value is replaced and never changed, so that snapshots can share it. Use update.
	*visit.Table
	catalog *catalogQueue
	absent  bool // it is not known to exist, and is not shown

	poll    pollState
	lane    lane
	pollAt  time.Time
	events  visit.Events
	faults  int       // failed polls in a row
	planned time.Time // when the last poll began that has ended with a plan, or failed
	// unreachable says that the last poll has ended without a plan. One for a damaged manifest fails, too, but has a plan.
	unreachable bool

	ticket scheduler.Ticket

	entry  entryState
	active time.Time         // when it was last seen to change, or a job on it ended; zero: not since it came into memory
	group  inventory.GroupID // whose turn has brought it, while it is in the lane of turns
	turn   time.Time

	caughtUp time.Time // the start of the last catch-up that is through with it

	auditing   bool      // for somebody who lists
	askedAudit time.Time // when that last began
}

// update replaces what is known of the table with a changed copy.
func (t *table) update(change func(*visit.Table)) {
	next := *t.Table
	change(&next)
	t.Table = &next
}

// known is what is known of the table, with what the scheduler adds.
func (t *table) known() *visit.Table {
	if t.ticket.DueSince.IsZero() {
		return t.Table
	}
	known := *t.Table
	known.DueSince = t.ticket.DueSince
	return &known
}

// pollState says where a table is in its polls:
//
//	pollQueued --> pollProbing ---> pollQueued     its plan is current, so it is read only if it has changed
//	           '-> pollPlanning --> pollQueued     its plan is outdated
type pollState uint8

const (
	pollQueued pollState = iota // in its catalog's queue, until table.pollAt
	pollProbing
	pollPlanning
)

// lane is one of a catalog's queues. They take turns, so that a million tables to read hold up neither a notice nor a poll.
type lane uint8

const (
	foreground lane = iota // tables that have been polled since they came into memory, or that a notice has named
	turns                  // quiet tables that have come for their routine poll
	backlog                // tables that are new, have changed, or have come for their work
	lanes
)

// catalogQueue is the queues of one catalog.
type catalogQueue struct {
	name    string
	queues  [lanes]queue.Queue[table] // by table.pollAt
	members [lanes]int                // also those that are being polled
	last    lane                      // from which a poll began last
	polling int
	poller  background.Signal
}

// next returns the table to poll next, or else when one is due.
func (c *catalogQueue) next(now time.Time) (*table, time.Time) {
	if t := c.queues[foreground].First(); t != nil && t.events.Urgent() {
		return t, now
	}
	soonest := background.Never
	for i := range lanes {
		t := c.queues[(c.last+1+i)%lanes].First()
		if t != nil && !t.pollAt.After(now) {
			return t, now
		}
		if t != nil {
			soonest = times.Earlier(soonest, t.pollAt)
		}
	}
	return nil, soonest
}

// track adds a table, or moves it to the catalog and the rule that it has now.
func (k *Tracker) track(t *table, target job.Target, name string, rule *rule.Rule) {
	k.untrack(t)
	c := k.catalogs[target.Catalog]
	if c == nil {
		c = &catalogQueue{name: target.Catalog, poller: background.NewSignal()}
		k.catalogs[c.name] = c
		k.term.Loop(c.poller, k.locked(func(now time.Time) time.Time { return k.startPolls(c, now) }))
	}
	t.catalog = c
	t.update(func(known *visit.Table) {
		known.Name = name
		known.Rule = rule
	})
	k.tables[t.Locator] = t
	c.members[t.lane]++
	if place := t.Place(); place != t.Locator {
		k.byPlace[place] = t
	}
}

// untrack takes a table out of memory.
func (k *Tracker) untrack(t *table) {
	if !k.tracks(t) {
		return
	}
	k.scheduler.Withdraw(&t.ticket)
	t.catalog.queues[t.lane].Remove(t)
	t.catalog.members[t.lane]--
	delete(k.tables, t.Locator)
	if k.byPlace[t.Place()] == t {
		delete(k.byPlace, t.Place())
	}
}

// drop forgets a table.
func (k *Tracker) drop(t *table) {
	k.setAbsent(t, false)
	k.untrack(t)
	k.removeEntry(t.Locator)
}

func (k *Tracker) tracks(t *table) bool { return k.tables[t.Locator] == t }

func (k *Tracker) target(t *table) job.Target {
	return job.TargetAs(k.policy.Catalogs, t.Locator, t.Alias)
}

func (k *Tracker) setAbsent(t *table, absent bool) {
	switch {
	case absent && !t.absent:
		k.absent++
	case !absent && t.absent:
		k.absent--
	}
	t.absent = absent
}

// refresh has a table planned again, at a time or sooner. No task is ordered until then.
func (k *Tracker) refresh(t *table, at time.Time) {
	t.events.Plan = max(t.events.Plan, visit.PlanOutdated)
	k.scheduler.Withdraw(&t.ticket)
	k.pollBy(t, at)
}

// hurry has a table planned again before all that are only due for a poll.
func (k *Tracker) hurry(t *table) {
	t.events.Plan = visit.PlanUrgent
	k.promote(t)
	k.refresh(t, k.env.Now())
}

// promote moves a table into the foreground, which makes room for the next from the inventory. The caller must queue it again.
func (k *Tracker) promote(t *table) {
	if t.lane == foreground || !k.tracks(t) {
		return
	}
	c := t.catalog
	c.queues[t.lane].Remove(t)
	c.members[t.lane]--
	if c.members[t.lane] == k.limits.Loading/2 {
		k.loader.Send()
	}
	t.lane = foreground
	c.members[foreground]++
}

// pollBy moves the next poll of a table forward.
func (k *Tracker) pollBy(t *table, at time.Time) {
	t.pollAt = times.Earlier(t.pollAt, at)
	if t.poll != pollQueued || !k.tracks(t) {
		return
	}
	rank := t.pollAt.UnixMilli()
	if t.events.Urgent() {
		rank -= 365 * times.Day.Milliseconds()
	}
	t.catalog.queues[t.lane].Put(t, rank)
	t.catalog.poller.Send()
}
