package upkeep

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// catalogQueue is the tables of one catalog, and their queue.
type catalogQueue struct {
	name      string
	tables    map[*table]struct{}
	polls     queue // by table.pollAt
	unread    queue // likewise, those that wait for their first poll
	turns     int   // polls that have begun
	polling   int
	poller    signal
	throttled queue // by table.DueSince, those whose tasks are throttled
}

// table is a table under a rule. run.mu guards it. states.go explains the states.
type table struct {
	report.Table
	alias   string // see discover.Table
	catalog *catalogQueue
	absent  bool // it is not known to exist, and is not shown

	poll    pollState
	pollAt  time.Time
	events  events
	faults  int // failed polls in a row
	cache   cache
	planned time.Time // when the last poll began that has ended with a plan, or failed
	// unreachable says that the last poll has ended without a plan. One for a damaged manifest fails, too, but has a plan.
	unreachable bool

	tasks  taskState
	ready  []planner.Task // due when it was planned, and not yet submitted
	putOff int            // submissions in a row that were postponed

	caughtUp time.Time // the start of the last catch-up that is through with it

	auditing   bool      // for somebody who lists
	askedAudit time.Time // when that last began
}

// cache saves requests. A poll works on a copy, so its maps are replaced and never changed.
type cache struct {
	version int64
	scheme  lance.NamingScheme
	// stored is when the version was written by its listing, and probed is the same by a request for it.
	stored, probed  time.Time
	firstRead, read time.Time
	inspected       time.Time // when its history was last read
	searched        int64     // the newest version that was read for late deletes
	compacted       bool      // only then are they read
	planner.Evidence
	spared time.Time // what the next reading takes for SparedSince at the latest
	mismatch
	holdFiles hold.List
	segments  map[string]segment   // by UUID
	others    map[string]time.Time // what somebody else did, and when it was seen
}

// segment is what an old writer left out of the manifest.
type segment struct {
	bytes      int64
	definition *lance.Definition // nil: not read
}

func (t *table) lost() reason.Reason {
	return t.Outlook.Damage.Or(planner.Lost(t.cache.Loss, t.Name, t.Outlook.Report))
}

// place is where its name puts it, and so where its rule looks for it.
func (t *table) place() string { return discover.Table{Locator: t.Locator, Alias: t.alias}.Place() }

func (t *table) local() bool { return local(t.Locator) }

func local(locator string) bool { return uri.Scheme(locator) == "file" }

// track adds a table, or moves it to the catalog and the rule that it has now.
func (r *run) track(t *table, target job.Target, name string, rule *rule.Rule) {
	r.untrack(t)
	c := r.catalogs[target.Catalog]
	if c == nil {
		c = &catalogQueue{name: target.Catalog, tables: map[*table]struct{}{}, poller: newSignal()}
		r.catalogs[c.name] = c
		r.loop(c.poller, func(now time.Time) time.Time { return r.startPolls(c, now) })
	}
	t.catalog = c
	t.Name = name
	t.Rule = rule
	r.tables[t.Locator] = t
	c.tables[t] = struct{}{}
	if place := t.place(); place != t.Locator {
		put(&r.byName, place, t)
	}
}

func (r *run) untrack(t *table) {
	if r.tracks(t) {
		r.withdraw(t)
		t.catalog.dequeue(t)
		delete(t.catalog.tables, t)
		delete(r.tables, t.Locator)
		if r.byName[t.place()] == t {
			delete(r.byName, t.place())
		}
	}
}

func (r *run) tracks(t *table) bool { return r.tables[t.Locator] == t }

// refresh has a table planned again, at a time or sooner. No task is ordered until then.
func (r *run) refresh(t *table, at time.Time) {
	t.events.plan = max(t.events.plan, planOutdated)
	r.withdraw(t)
	r.pollBy(t, at)
}

// hurry has a table planned again before all that are only due for a poll.
func (r *run) hurry(t *table) {
	t.events.plan = planUrgent
	r.refresh(t, r.cfg.Now())
}

// pollBy moves the next poll of a table forward.
func (r *run) pollBy(t *table, at time.Time) {
	t.pollAt = times.Earlier(t.pollAt, at)
	if t.poll == pollQueued && r.tracks(t) {
		rank := t.pollAt.UnixMilli()
		if t.events.urgent() {
			rank -= 365 * 24 * time.Hour.Milliseconds()
		}
		t.catalog.unread.remove(t)
		if t.Polled.IsZero() && t.faults == 0 && !t.events.urgent() {
			t.catalog.unread.put(t, rank)
		} else {
			t.catalog.polls.put(t, rank)
		}
		t.catalog.poller.send()
	}
}

func (c *catalogQueue) dequeue(t *table) {
	c.polls.remove(t)
	c.unread.remove(t)
}

// next returns the table to poll next. Known tables take turns with unread ones, since reading those takes many minutes
// after a change of the leader.
func (c *catalogQueue) next(now time.Time) *table {
	known := c.polls.first()
	unread := c.unread.first()
	if unread == nil || known != nil && (known.events.urgent() || c.turns%2 == 0 && !known.pollAt.After(now)) {
		return known
	}
	return unread
}
