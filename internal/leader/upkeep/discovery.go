package upkeep

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

const (
	// listEvery is how often new tables are looked for. On local disks that costs nothing.
	listEvery, listLocally = 5 * time.Minute, 20 * time.Second
	// listsAtOnce is how many folders of one catalog are listed at the same time.
	listsAtOnce = 4
	// newInStores is how many new tables of an object store one listing looks into.
	newInStores = 100
	// maxAbsent bounds the tables that only a notice has named.
	maxAbsent = 10_000
)

// discovery is the part of a run that finds tables.
type discovery struct {
	listings map[job.Target]*listing
	absent   int               // tables
	byName   map[string]*table // those whose place is not their locator, by it
	// doubted are folders that look like tables and are none, or are set aside. A listing looks into them. Each has the time
	// when one last did.
	doubted map[string]time.Time
	noticed map[string]time.Time // folders without the suffix, and when a notice last had one listed
	sweepAt time.Time
}

// discover follows changed rules and catalogs, and starts the listings that are due.
func (r *run) discover(now time.Time) (next time.Time) {
	var p places
	r.cfg.State.Read(func(l *job.Live) { p = placesOf(l) })
	r.adopt(p, now)
	r.setBudget()
	busy := map[string]int{}
	for folder, l := range r.listings {
		if l.busy {
			busy[folder.Catalog]++
		}
	}
	next = now.Add(r.idle)
	for folder, l := range r.listings {
		switch {
		case l.busy: // it wakes the loop when it is done
		case l.at.After(now):
			next = times.Earlier(next, l.at)
		case r.known(folder.Locator): // the folder is a table, and known
			l.failure = reason.Reason{}
			l.succeeded = true
			if l.at, l.complete, l.requests = now.Add(listPause(folder.Locator)), true, 0; !l.repeats {
				delete(r.listings, folder)
			}
		case busy[folder.Catalog] < listsAtOnce:
			busy[folder.Catalog]++
			l.busy, l.at = true, now.Add(r.sparing(listPause(folder.Locator)))
			l.began = now
			r.running.Go(func() { r.list(folder, l) })
		}
	}
	if r.sweepDue(now) {
		r.running.Go(r.sweep)
	}
	return next
}

// known reports whether a folder is a table that needs no listing: its name follows from its locator.
func (r *run) known(locator string) bool {
	t := r.tables[locator]
	return t != nil && t.place() == locator && r.doubted[locator].IsZero()
}

// doubt has the next listings look into a folder.
func (r *run) doubt(locator string) {
	if len(r.doubted) < maxAbsent || !r.doubted[locator].IsZero() {
		put(&r.doubted, locator, r.cfg.Now())
	}
}

// effort is that of one listing. It looks into the folders that are new on a disk. In an object store each costs a request,
// so it looks only into a few that a rule is about. Of the others, what is no table shows at its first poll, and a
// deregistered one when a job is submitted.
func (r *run) effort(folder job.Target) discover.Effort {
	spare := newInStores
	trust := func(locator string) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		switch {
		case !r.doubted[locator].IsZero():
			r.doubt(locator)
			return false
		case r.tables[locator] != nil:
			return true
		case local(locator):
			return false
		case spare == 0 || !strings.HasSuffix(locator, lance.Suffix):
			return true
		}
		_, _, rule := r.places.ruled(locator, "")
		if rule != nil {
			spare--
		}
		return rule == nil
	}
	return discover.Effort{Turn: func() error { return r.turn(folder.Locator) }, Trust: trust, Routine: true}
}

func listPause(folder string) time.Duration {
	if local(folder) {
		return listLocally
	}
	return listEvery
}

// retryRefused plans the tables again whose tasks need a person, who may just have changed the right setting.
func (r *run) retryRefused(now time.Time) {
	if len(r.tables) == 0 { // a term begins, and the settings are only new to this master
		return
	}
	r.settingsChanged.Store(int64(times.MillisOf(now)))
	for _, t := range r.tables {
		if slices.ContainsFunc(t.Outlook.Tasks, func(c planner.Task) bool { return c.State.NeedsPerson() }) {
			r.refresh(t, now)
		}
	}
}

// adopt applies changed rules, catalogs and settings to the tables that they are about.
func (r *run) adopt(p places, now time.Time) {
	was := r.places
	r.places = p
	if p.settings != was.settings {
		r.scheduler.send()
		r.retryRefused(now)
	}
	if !p.plansAlike(was) {
		for _, t := range r.tables {
			r.refresh(t, now)
		}
	}
	r.adoptHolds(was)
	if slices.Equal(p.rules, was.rules) && slices.Equal(p.catalogs, was.catalogs) {
		return
	}
	if len(was.catalogs) > 0 && !slices.Equal(p.catalogs, was.catalogs) {
		r.reloader.send()
	}
	standing := p.folders(p.rules)
	for _, l := range r.listings {
		l.repeats = false
	}
	for _, folder := range p.changedSince(was) {
		for _, t := range r.tablesIn(folder, was) {
			r.reassign(t, was, now)
		}
		r.listAgain(folder, standing)
	}
	for _, f := range standing {
		if r.listings[f] == nil {
			r.listSoon(f)
		}
		r.listings[f].repeats = true
	}
	maps.DeleteFunc(r.listings, func(_ job.Target, l *listing) bool { return !l.repeats && !l.at.IsZero() })
}

// listAgain lists what a folder has in common with those of the rules.
func (r *run) listAgain(folder string, standing []job.Target) {
	for _, f := range standing {
		if uri.Within(folder, f.Locator) {
			r.listSoon(job.Target{Catalog: f.Catalog, Locator: folder})
		} else if uri.Within(f.Locator, folder) {
			r.listSoon(f)
		}
	}
}

func (r *run) listSoon(folder job.Target) {
	if r.listings[folder] == nil {
		put(&r.listings, folder, &listing{})
	}
	r.listings[folder].at = time.Time{}
}

// tablesIn returns the tables at or below a folder. It looks only at the catalogs that can have some.
func (r *run) tablesIn(folder string, p places) (list []*table) {
	if t := r.tables[folder]; t != nil && r.byName[folder] == nil {
		return []*table{t}
	}
	for name, c := range r.catalogs {
		if root := p.catalog(name).Root; uri.Within(folder, root) || uri.Within(root, folder) {
			for t := range c.tables {
				if uri.Within(t.Locator, folder) || uri.Within(t.place(), folder) {
					list = append(list, t)
				}
			}
		}
	}
	return list
}

func (r *run) reassign(t *table, was places, now time.Time) {
	target, name, rule := r.places.ruled(t.Locator, t.alias)
	switch {
	case rule == nil:
		r.drop(t)
	case rule != t.Rule || r.places.catalog(target.Catalog) != was.catalog(t.catalog.name):
		r.track(t, target, name, rule)
		r.refresh(t, now)
	}
}

// list looks for tables in a folder. Those of another catalog below it are listed with that one's options.
func (r *run) list(folder job.Target, l *listing) {
	var requests meter
	found, err := r.cfg.Tables.List(r.metered(r.ctx, &requests), folder, r.effort(folder))
	found = slices.DeleteFunc(found, func(f tables.Found) bool { return f.Catalog != folder.Catalog })
	r.mu.Lock()
	p := r.places
	r.mu.Unlock()
	complete := err == nil
	for i, f := range found {
		found[i], complete = f.Under(p.rules, p.catalogs), complete && f.Doubt == ""
	}
	if err != nil && r.ctx.Err() == nil {
		r.cfg.Logger.Warn("not all tables could be found; it is tried again", "below", folder.Locator, "error", err.Error())
	}
	// Or leaders that change faster than they read all tables would each stop at the same ones.
	rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	for some := range slices.Chunk(found, 1000) {
		r.add(some, complete)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l.skipped = nil
	r.noteListing(folder, l, len(found), err)
	for _, f := range found {
		if f.Aside.Code != "" && r.places.concerns(r.places.rules, f) {
			l.skipped = append(l.skipped, report.SkippedOf(r.places.catalogs, f))
		}
	}
	if complete {
		r.dropUnregistered(folder, found)
	}
	forgotten := r.cfg.Now().Add(-time.Hour)
	maps.DeleteFunc(r.doubted, func(_ string, at time.Time) bool { return at.Before(forgotten) })
	maps.DeleteFunc(r.noticed, func(_ string, at time.Time) bool { return r.cfg.Now().Sub(at) >= listEvery })
	l.busy, l.complete, l.requests = false, err == nil, requests.Load()
	if !l.repeats && !l.at.IsZero() && r.listings[folder] == l {
		delete(r.listings, folder)
		for outer, standing := range r.listings { // it says so until its own next time
			if standing.repeats && outer.Catalog == folder.Catalog && uri.Within(folder.Locator, outer.Locator) {
				standing.skipped = slices.DeleteFunc(standing.skipped, func(s report.Skipped) bool { return uri.Within(s.Locator, folder.Locator) })
				standing.skipped = append(standing.skipped, l.skipped...)
			}
		}
	}
	r.discoverer.send()
}

// add takes in the tables that are new or renamed, and drops those that are set aside. Those that were stale or maintained lately are read first, which keeps their lag
// across a change of the leader.
func (r *run) add(found []tables.Found, complete bool) {
	var fresh []tables.Found
	r.mu.Lock()
	p := r.places
	for _, f := range found {
		// A listing that failed may have missed the registry.
		if t := r.tables[f.Locator]; t != nil && (complete || t.alias == "") && (f.Aside.Code != "" || f.Alias != t.alias) {
			r.drop(t)
		}
		if f.Aside.Code == "" {
			delete(r.doubted, f.Locator)
			if r.tables[f.Locator] == nil {
				fresh = append(fresh, f)
			}
		}
	}
	r.mu.Unlock()
	for _, f := range fresh {
		target, _, rule := p.ruled(f.Locator, f.Alias)
		if rule == nil || r.ctx.Err() != nil {
			continue
		}
		stored, _ := r.cfg.State.TableRecord(target.TableKey()) // its poll reports an error
		now := r.cfg.Now()
		r.mu.Lock()
		if t := r.admit(f.Locator, f.Alias, now); t != nil && active(stored, now.Add(-rule.MaxLag())) {
			r.hurry(t)
		}
		r.mu.Unlock()
	}
}

// dropUnregistered drops the tables that a namespace no longer has in a folder. Their own folders lie elsewhere, so the
// listing has not seen them.
func (r *run) dropUnregistered(folder job.Target, found []tables.Found) {
	var listed map[string]bool
	for _, f := range found {
		if f.Alias != "" {
			put(&listed, f.Locator, true)
		}
	}
	for _, t := range r.byName {
		if t.alias != "" && !listed[t.Locator] && t.catalog.name == folder.Catalog && uri.Within(t.alias, folder.Locator) {
			r.drop(t)
		}
	}
}

func active(stored *job.TableRecord, since time.Time) bool {
	return stored.Last(mutation.Optimize) > times.MillisOf(since) ||
		slices.ContainsFunc(stored.PlannerStatus().Clone().Indexes, func(x job.IndexStatus) bool { return x.StaleSince != 0 })
}

// admit starts to watch a table, if it is new and has a rule.
func (r *run) admit(locator, alias string, pollAt time.Time) *table {
	target, name, rule := r.places.ruled(locator, alias)
	if rule == nil || r.tables[locator] != nil || r.ctx.Err() != nil {
		return nil
	}
	t := &table{Table: report.Table{Locator: locator}, alias: alias, pollAt: pollAt}
	r.track(t, target, name, rule)
	r.refresh(t, pollAt)
	return t
}

func (r *run) drop(t *table) {
	r.setAbsent(t, false)
	r.untrack(t)
}

func (r *run) setAbsent(t *table, absent bool) {
	switch {
	case absent && !t.absent:
		r.absent++
	case !absent && t.absent:
		r.absent--
	}
	t.absent = absent
}
