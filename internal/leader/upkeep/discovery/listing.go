package discovery

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
)

const (
	// ListEvery is how often new tables are looked for. On local disks that costs nothing.
	ListEvery, listLocally = 5 * time.Minute, 20 * time.Second
	// pausePerTable is what each table adds to that time, so that listing takes a hundredth of a core.
	pausePerTable = 3 * time.Millisecond
	// manyRequests make a listing a large one, also if it has a single page.
	manyRequests = 100
	// A folder in an outage is listed again after OutagePause, for outageTries times. So the end of a short outage is
	// known before the alert fires.
	OutagePause, outageTries = 20 * time.Second, 15
)

// listing is a folder in which tables are looked for.
type listing struct {
	at time.Time
	// wholeAt is when all of a large folder is listed next. Until then only its first page is, to see whether its store answers.
	wholeAt time.Time
	left    []inventory.Page // of a round that was cut short
	began   time.Time        // the last time
	repeats bool             // it is the folder of a rule; others are listed once, after a change
	once    bool             // it was none when its round began, so no change of the rules ends that
	busy    bool

	// These are of the last time.
	complete bool
	requests int64
	pause    time.Duration
	skipped  []report.Skipped
	failure  reason.Reason
	empty    bool // it had no table, or was missing below the root

	succeeded bool // at least once
	hadTables bool // also by the journal
	outages   int  // times in a row that it failed without finding anything
}

// resume goes on from a cursor, unless a rule or a catalog has changed since its round began.
func (l *listing) resume(c inventory.Cursor, p policy.Policy) {
	if slices.ContainsFunc(p.Rules, func(r *rule.Rule) bool { return r.UpdatedAt > c.BeganAt && !r.IsImplied() }) ||
		slices.ContainsFunc(p.Catalogs, func(each *catalog.Catalog) bool { return each.UpdatedAt > c.BeganAt }) {
		return
	}
	l.began = c.BeganAt.Time()
	l.left = c.Left
	l.succeeded = c.Succeeded
	l.requests = c.Requests
	if len(c.Left) == 0 {
		l.at = c.NextAt.Time()
		l.wholeAt = l.at
		l.pause = l.at.Sub(l.began)
		l.complete = true
	}
}

// pauseAfter is the time between two rounds.
func (d *Discovery) pauseAfter(r *round, allTables int) time.Duration {
	pause := max(usualPause(r.folder.Locator), time.Duration(r.found)*pausePerTable, d.budget.Listings(r.requests.Load()))
	if d.env.OnDemand {
		return pace.OnDemand(pause, allTables)
	}
	if r.isLarge() && d.policy.Settings.UpkeepNotices {
		return max(pause, pace.Sweep)
	}
	return pause
}

func usualPause(folder string) time.Duration {
	if pace.Local(folder) {
		return listLocally
	}
	return ListEvery
}

// noteEnd keeps how a round has ended, and reports whether an outage is over. A round that an outage has cut short is cheap, so
// it is repeated soon.
func (d *Discovery) noteEnd(r *round, now time.Time) (recovered bool) {
	l := r.listing
	l.failure = reason.Reason{}
	if r.err != nil {
		l.failure = report.ReasonOf(r.err)
	}
	answered := r.err == nil || lance.Deleted(r.err) && r.folder.Locator != d.policy.Catalog(r.folder.Catalog).Root
	l.empty = answered && r.found == 0 && !r.resumed
	l.hadTables = l.hadTables || r.found > 0
	if !answered && (r.found == 0 || len(r.left) > 0) && !d.env.OnDemand {
		pause := usualPause(r.folder.Locator)
		if l.outages < outageTries {
			pause = min(pace.SoonestPoll<<l.outages, OutagePause)
		}
		l.at = times.Earlier(l.at, now.Add(pause))
		l.outages++
		return false
	}
	recovered = l.outages > 0
	l.succeeded = l.succeeded || answered
	l.outages = 0
	return recovered
}

// Folder is what is known of one that is listed.
type Folder struct {
	job.Target
	Repeats  bool          // it is the folder of a rule
	Complete bool          // the last listing has found all
	Pending  bool          // its tables may not all be known yet
	Unknown  bool          // no listing has succeeded, and one may yet
	Failure  reason.Reason // of the last listing
	Trouble  reason.Reason // what is wrong with it
	Skipped  []report.Skipped
	// DailyRequests is what its listings take.
	DailyRequests float64
}

// Folders returns all that are listed.
func (d *Discovery) Folders() (all []Folder) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for folder, l := range d.listings {
		all = append(all, Folder{
			Target: folder, Repeats: l.repeats, Complete: l.complete, Failure: l.failure, Trouble: l.trouble(folder.Locator), Skipped: l.skipped,
			Pending:       l.at.IsZero() || l.busy && !l.complete || l.failure.Code != "" && !l.empty,
			Unknown:       !l.succeeded && (l.failure.Code == "" || l.outages > 0),
			DailyRequests: float64(l.requests) * pace.Daily(max(l.pause, usualPause(folder.Locator))),
		})
	}
	return all
}

// AllFound reports whether the last listings have found all tables.
func (d *Discovery) AllFound() bool {
	return !slices.ContainsFunc(d.Folders(), func(f Folder) bool { return !f.Complete })
}

// Doubted returns the folders that look like tables, and were found to be none.
func (d *Discovery) Doubted() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.doubted))
}

// trouble says what is wrong with the folder, or nothing. A rule may wait for its first table, and a single one may be
// deleted. But a folder that has lost all of its tables is most likely not mounted.
func (l *listing) trouble(folder string) reason.Reason {
	switch {
	case !l.empty:
		return l.failure
	case l.hadTables && !strings.HasSuffix(folder, lance.Suffix):
		return reason.TablesVanished.With("all tables have vanished from " + folder)
	}
	return reason.Reason{}
}
