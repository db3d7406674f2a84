package upkeep

import (
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	// listEvery is how often new tables are looked for. On local disks that costs nothing.
	listEvery, listLocally = 5 * time.Minute, 20 * time.Second
	// listsAtOnce is how many folders of one catalog are listed at the same time.
	listsAtOnce = 4
	// maxAbsent bounds the tables that only a notice has named.
	maxAbsent = 10_000
)

// discovery is the part of a run that finds tables.
type discovery struct {
	listings map[job.Target]*listing
	absent   int // tables
	sweepAt  time.Time
}

// listing is a folder in which tables are looked for.
type listing struct {
	at       time.Time
	repeats  bool // it is the folder of a rule; others are listed once, after a change
	busy     bool
	complete bool  // the last time
	requests int64 // that the last time took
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
	next = now.Add(idle)
	for folder, l := range r.listings {
		switch {
		case l.busy: // it wakes the loop when it is done
		case l.at.After(now):
			next = job.Earlier(next, l.at)
		case r.tables[folder.Locator] != nil: // the folder is a table, and known
			if l.at, l.complete, l.requests = now.Add(listPause(folder.Locator)), true, 0; !l.repeats {
				delete(r.listings, folder)
			}
		case busy[folder.Catalog] < listsAtOnce:
			busy[folder.Catalog]++
			l.busy, l.at = true, now.Add(listPause(folder.Locator))
			r.running.Go(func() { r.list(folder, l) })
		}
	}
	if r.sweepDue(now) {
		r.running.Go(r.sweep)
	}
	return next
}

func listPause(folder string) time.Duration {
	if local(folder) {
		return listLocally
	}
	return listEvery
}

// adopt applies changed rules, catalogs and settings to the tables that they are about.
func (r *run) adopt(p places, now time.Time) {
	was := r.places
	r.places = p
	if p.settings != was.settings {
		r.scheduler.send()
	}
	if !p.plansAlike(was) {
		for _, t := range r.tables {
			r.refresh(t, now)
		}
	}
	if slices.Equal(p.rules, was.rules) && slices.Equal(p.catalogs, was.catalogs) {
		return
	}
	standing := p.folders(p.rules)
	for _, l := range r.listings {
		l.repeats = false
	}
	for _, folder := range p.changedSince(was) {
		for _, t := range r.tablesIn(folder, was) {
			r.reassign(t, was, now)
		}
		for _, f := range standing {
			if within(folder, f.Locator) {
				r.listSoon(job.Target{Catalog: f.Catalog, Locator: folder})
			} else if within(f.Locator, folder) {
				r.listSoon(f)
			}
		}
	}
	for _, f := range standing {
		if r.listings[f] == nil {
			r.listSoon(f)
		}
		r.listings[f].repeats = true
	}
	maps.DeleteFunc(r.listings, func(_ job.Target, l *listing) bool { return !l.repeats && !l.at.IsZero() })
}

func (r *run) listSoon(folder job.Target) {
	if r.listings[folder] == nil {
		put(&r.listings, folder, &listing{})
	}
	r.listings[folder].at = time.Time{}
}

// tablesIn returns the tables at or below a folder. It looks only at the catalogs that can have some.
func (r *run) tablesIn(folder string, p places) (list []*table) {
	if t := r.tables[folder]; t != nil {
		return []*table{t}
	}
	for name, c := range r.catalogs {
		if root := p.catalog(name).Root; within(folder, root) || within(root, folder) {
			for t := range c.tables {
				if within(t.locator, folder) {
					list = append(list, t)
				}
			}
		}
	}
	return list
}

func (r *run) reassign(t *table, was places, now time.Time) {
	target, name, rule := r.places.ruled(t.locator)
	switch {
	case rule == nil:
		r.drop(t)
	case rule != t.rule || r.places.catalog(target.Catalog) != was.catalog(t.catalog.name):
		r.track(t, target, name, rule)
		r.refresh(t, now)
	}
}

// list looks for tables in a folder. Those of another catalog below it are listed with that one's options.
func (r *run) list(folder job.Target, l *listing) {
	var requests meter
	found, err := r.cfg.Tables.List(r.metered(&requests), folder, func() error { return r.turn(folder.Locator) })
	if err != nil && r.ctx.Err() == nil {
		r.cfg.Logger.Warn("not all tables could be found; it is tried again", "below", folder.Locator, "error", err.Error())
	}
	// Or leaders that change faster than they read all tables would each stop at the same ones.
	rand.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] }) //nolint:gosec // no secret
	for some := range slices.Chunk(found, 1000) {
		r.add(some, folder.Catalog)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	l.busy, l.complete, l.requests = false, err == nil, requests.Load()
	if !l.repeats && !l.at.IsZero() && r.listings[folder] == l {
		delete(r.listings, folder)
	}
	r.discoverer.send()
}

// add takes in the tables that are new. Those that were stale or maintained lately are read first, which keeps their lag
// across a change of the leader.
func (r *run) add(locators []string, catalog string) {
	r.mu.Lock()
	p := r.places
	locators = slices.DeleteFunc(locators, func(locator string) bool { return r.tables[locator] != nil })
	r.mu.Unlock()
	for _, locator := range locators {
		target, _, rule := p.ruled(locator)
		if rule == nil || target.Catalog != catalog || r.ctx.Err() != nil {
			continue
		}
		care, _ := r.cfg.State.Care(target.TableKey()) // its poll reports an error
		now := r.cfg.Now()
		r.mu.Lock()
		if t := r.admit(locator, now); t != nil && active(care, now.Add(-rule.MaxLag())) {
			r.hurry(t)
		}
		r.mu.Unlock()
	}
}

func active(care *job.Care, since time.Time) bool {
	return care.Last(job.MutationOptimize) > job.MillisOf(since) ||
		slices.ContainsFunc(care.State().Clone().Indexes, func(x job.IndexStatus) bool { return x.StaleSince != 0 })
}

// admit starts to watch a table, if it is new and has a rule.
func (r *run) admit(locator string, pollAt time.Time) *table {
	target, name, rule := r.places.ruled(locator)
	if rule == nil || r.tables[locator] != nil || r.ctx.Err() != nil {
		return nil
	}
	t := &table{locator: locator, pollAt: pollAt}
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

// notified has tables polled soon. However often they are written, there is time for jobs between two polls. It returns how
// many of them are under a rule.
func (r *run) notified(locators []string) (ruled int) {
	var unknown []string
	r.mu.Lock()
	p, now := r.places, r.cfg.Now()
	for _, locator := range locators {
		if t := r.tables[locator]; t == nil {
			unknown = append(unknown, locator)
		} else {
			r.pollBy(t, job.Later(now, t.polled.Add(soonestPoll)))
			ruled++
		}
	}
	r.mu.Unlock()
	unknown = slices.DeleteFunc(unknown, func(locator string) bool { return !p.listable(locator) })
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, locator := range unknown[:min(len(unknown), max(maxAbsent-r.absent, 0))] {
		if t := r.admit(locator, now); t != nil {
			r.setAbsent(t, true)
			ruled++
		}
	}
	return ruled
}

// listable reports whether a listing would find a table under a rule at a locator. It looks neither into other tables nor
// behind links, where a table has another name, and perhaps another rule.
func (p places) listable(locator string) bool {
	target, _, rule := p.ruled(locator)
	root := p.catalog(target.Catalog).Root
	below := strings.TrimPrefix(locator, root)
	if rule == nil || strings.Contains(below, lance.Suffix+"/") {
		return false
	}
	if !local(locator) {
		return true
	}
	top, _ := filepath.EvalSymlinks(strings.TrimPrefix(root, "file://")) // empty if it fails
	path, err := filepath.EvalSymlinks(strings.TrimPrefix(locator, "file://"))
	return err == nil && path == top+below
}
