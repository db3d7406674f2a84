package upkeep

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// catalogQueue is the tables of one catalog, and their queue.
type catalogQueue struct {
	name    string
	tables  map[*table]struct{}
	polls   queue // by table.pollAt
	unread  queue // likewise, those that wait for their first poll
	turns   int   // polls that have begun
	polling int
	poller  signal
	held    []*table // have tasks that are due, while too many of the catalog's jobs wait
}

// table is a table under a rule. run.mu guards it.
type table struct {
	locator string
	alias   string // see lance.Table
	name    string // CATALOG/NAME
	catalog *catalogQueue
	rule    *rule.Rule

	pollAt   time.Time
	polling  bool
	events   events
	polled   time.Time // zero: never with success
	failed   string    // why the last poll failed
	faults   int       // failed polls in a row
	absent   bool      // it is not known to exist, and is not shown
	cache    cache
	outlook  outlook
	unused   int64              // bytes, by the last audit and the jobs since
	volatile *job.PlannerStatus // its status until feature level 2, when the journal takes over

	planned  time.Time // when the last poll began that has ended with a plan, or failed
	planning bool      // the poll that is under way was asked for one
	caughtUp time.Time // the start of the last catch-up that is through with it

	auditing   bool      // for somebody who lists
	askedAudit time.Time // when that last began

	ready    []planner.Chore // due when it was planned, and not yet ordered
	dueSince time.Time
	ordering bool
	putOff   int  // submissions in a row that were postponed
	held     bool // it is in catalog.held
}

// events are what has happened since a poll last began.
type events struct {
	outdated bool // the plan is; the table is read whether or not it has changed
	urgent   bool // it comes first in the queue
	worked   bool // a job has ended
	reshaped bool // it was no optimize and no check
	suspect  bool // files may be missing
}

// cache saves requests. A poll works on a copy, so its maps are replaced and never changed.
type cache struct {
	version int64
	scheme  lance.NamingScheme
	// stored is when the version was written by its listing, and probed is the same by a request for it.
	stored, probed  time.Time
	firstRead, read time.Time
	// audited is when its files were last listed, and inspected when its history was last read.
	audited, inspected time.Time
	planner.Evidence
	lacks    []string             // columns that its rule names
	segments map[string]segment   // by UUID
	others   map[string]time.Time // what somebody else did, and when it was seen
}

// segment is what an old writer left out of the manifest.
type segment struct {
	bytes      int64
	definition *lance.Definition // nil: not read
}

// outlook is what is kept of the last plan.
type outlook struct {
	report       health.Report
	problems     []health.Problem
	quality      []planner.IndexQuality
	tasks        []planner.Chore
	blocked      string
	oldestReader readers.LanceVersion
	staleSince   time.Time // of the index that has waited longest for an optimize
	revision     int64     // of the status
}

func outlookOf(p planner.Plan) outlook {
	o := outlook{
		report: p.Report, problems: p.Problems, quality: p.Quality, tasks: p.Tasks, blocked: p.Blocked, oldestReader: p.OldestReader, revision: p.Status.Rev(),
	}
	for _, x := range p.Status.Clone().Indexes {
		if x.StaleSince != 0 && !x.Unoptimizable() && !slices.Contains(p.AppManaged, x.Name) && (o.staleSince.IsZero() || x.StaleSince.Time().Before(o.staleSince)) {
			o.staleSince = x.StaleSince.Time()
		}
	}
	return o
}

func (t *table) lost() string { return planner.Lost(t.cache.Loss, t.name, t.outlook.report) }

// place is where its name puts it, and so where its rule looks for it.
func (t *table) place() string { return lance.Table{Locator: t.locator, Alias: t.alias}.Place() }

func (t *table) local() bool { return local(t.locator) }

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
	t.catalog, t.name, t.rule = c, name, rule
	r.tables[t.locator], c.tables[t] = t, struct{}{}
	if place := t.place(); place != t.locator {
		put(&r.byName, place, t)
	}
}

func (r *run) untrack(t *table) {
	if r.tracks(t) {
		r.withdraw(t)
		t.catalog.dequeue(t)
		delete(t.catalog.tables, t)
		delete(r.tables, t.locator)
		if r.byName[t.place()] == t {
			delete(r.byName, t.place())
		}
	}
}

func (r *run) tracks(t *table) bool { return r.tables[t.locator] == t }

// refresh has a table planned again, at a time or sooner. No task is ordered until then.
func (r *run) refresh(t *table, at time.Time) {
	t.events.outdated = true
	r.withdraw(t)
	r.pollBy(t, at)
}

// hurry has a table planned again before all that are only due for a poll.
func (r *run) hurry(t *table) {
	t.events.urgent = true
	r.refresh(t, r.cfg.Now())
}

// pollBy moves the next poll of a table forward.
func (r *run) pollBy(t *table, at time.Time) {
	if t.pollAt = times.Earlier(t.pollAt, at); !t.polling && r.tracks(t) {
		rank := t.pollAt.UnixMilli()
		if t.events.urgent {
			rank -= 365 * 24 * time.Hour.Milliseconds()
		}
		if t.catalog.unread.remove(t); t.polled.IsZero() && t.faults == 0 && !t.events.urgent {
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
	known, unread := c.polls.first(), c.unread.first()
	if unread == nil || known != nil && (known.events.urgent || c.turns%2 == 0 && !known.pollAt.After(now)) {
		return known
	}
	return unread
}
