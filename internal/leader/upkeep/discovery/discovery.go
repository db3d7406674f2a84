// Package discovery finds out which tables there are. It lists the folders of the rules, now and then and when a rule
// changes. A large folder is listed page by page, and the journal has a cursor from which a new leader goes on.
package discovery

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

const (
	// listsAtOnce is how many folders of one catalog are listed at the same time.
	listsAtOnce = 4
	// maxDoubted bounds the folders that are doubted, and those that only a notice has named.
	maxDoubted = 10_000
	// RecheckAfter is the least time between a listing and one that a poll asks for.
	RecheckAfter = 30 * time.Second
)

// Tables is what discovery tells of the tables that it finds; see package tracker. It is called without a lock.
type Tables interface {
	Count() int
	Tracked(locators ...string) []bool
	NeedsNoListing(folder string) bool
	Found(found []tables.Found, complete bool) error
	Unregistered(folder job.Target, found []tables.Found)
	Reachable(folder string)
	SetCursor(inventory.Cursor)
}

// Discovery lists the folders of one term.
type Discovery struct {
	env    *visit.Env
	budget *pace.Budget
	term   *background.Group
	tables Tables
	wake   background.Signal

	mu       sync.Mutex
	policy   policy.Policy
	adopted  bool // a policy was
	listings map[job.Target]*listing
	// doubted are folders that look like tables and are none, or are set aside. A listing looks into them. Each has the time
	// when one last did.
	doubted map[string]time.Time
	noticed map[string]time.Time // folders without the suffix, and when a notice last had one listed
	stored  map[string]bool      // the folders that have a cursor in the journal
}

// New returns a discovery that is not started.
func New(env *visit.Env, budget *pace.Budget, term *background.Group, tables Tables) *Discovery {
	return &Discovery{
		env: env, budget: budget, term: term, tables: tables, wake: background.NewSignal(),
		listings: map[job.Target]*listing{}, doubted: map[string]time.Time{}, noticed: map[string]time.Time{}, stored: map[string]bool{},
	}
}

// Start begins to list.
func (d *Discovery) Start() { d.term.Loop(d.wake, d.step) }

// step starts the listings that are due.
func (d *Discovery) step() time.Time {
	for _, folder := range d.spentCursors() {
		d.tables.SetCursor(inventory.Cursor{Folder: folder})
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.env.Now()
	busy := map[string]int{}
	for folder, l := range d.listings {
		if l.busy {
			busy[folder.Catalog]++
		}
	}
	next := background.Never
	for folder, l := range d.listings {
		switch {
		case l.busy: // it wakes the loop when it is done
		case l.at.After(now):
			next = times.Earlier(next, l.at)
		case busy[folder.Catalog] < listsAtOnce:
			busy[folder.Catalog]++
			r := d.begin(folder, l, now)
			d.term.Go(r.run)
		}
	}
	return next
}

// spentCursors returns and forgets the folders whose cursors no listing needs any more.
func (d *Discovery) spentCursors() (folders []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.stored) == 0 {
		return nil
	}
	spent := maps.Clone(d.stored)
	for folder, l := range d.listings {
		if l.repeats {
			delete(spent, folder.Locator)
		}
	}
	for folder := range spent {
		delete(d.stored, folder)
		folders = append(folders, folder)
	}
	return folders
}

// Adopt follows changed rules and catalogs: it lists the folders that they are about.
func (d *Discovery) Adopt(p, was policy.Policy) {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.wake.Send()
	isFirst := !d.adopted
	d.policy = p
	d.adopted = true
	if was.Settings.UpkeepNotices && !p.Settings.UpkeepNotices { // the large folders were to be listed only tomorrow
		for folder := range d.listings {
			d.listSoon(folder)
		}
	}
	if !isFirst && p.SamePlaces(was) {
		return
	}
	standing := p.Folders(p.Rules)
	for _, l := range d.listings {
		l.repeats = false
	}
	if !isFirst {
		for _, folder := range p.ChangedSince(was) {
			d.listAgain(folder, standing)
		}
	}
	for _, f := range standing {
		if d.listings[f] == nil {
			d.listSoon(f)
		}
		d.listings[f].repeats = true
	}
	maps.DeleteFunc(d.listings, func(_ job.Target, l *listing) bool { return !l.repeats && !l.at.IsZero() && !l.once })
	if isFirst && !d.env.OnDemand {
		d.resume()
	}
}

// resume takes up the listings where the last leader has left them.
func (d *Discovery) resume() {
	var cursors []inventory.Cursor
	_ = d.env.State.ReadInventory(func(r inventory.Reader) (err error) { // else the listings restart
		cursors, err = r.InventoryCursors()
		return err
	})
	for _, c := range cursors {
		d.stored[c.Folder] = true
	}
	for folder, l := range d.listings {
		l.hadTables = d.hasStatuses(folder.Locator)
		if i := slices.IndexFunc(cursors, func(c inventory.Cursor) bool { return c.Folder == folder.Locator }); i >= 0 {
			l.resume(cursors[i], d.policy)
		}
	}
}

// hasStatuses reports whether the journal knows of tables in a folder.
func (d *Discovery) hasStatuses(folder string) bool {
	const looked = 16
	first := job.TargetIn(d.policy.Catalogs, folder+"/").TableKey()
	page, _ := d.env.State.TableRecordsAfter(first, looked) // else only this leader's listings tell
	return slices.ContainsFunc(page, func(r *job.TableRecord) bool {
		return r.Status != nil && r.Store == first.Store && uri.Within(r.Locator, folder)
	})
}

// ListAgain lists what a folder has in common with those of the rules.
func (d *Discovery) ListAgain(folder string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.listAgain(folder, d.policy.Folders(d.policy.Rules))
}

func (d *Discovery) listAgain(folder string, standing []job.Target) {
	for _, f := range standing {
		if uri.Within(folder, f.Locator) {
			d.listSoon(job.Target{Catalog: f.Catalog, Locator: folder})
		} else if uri.Within(f.Locator, folder) {
			d.listSoon(f)
		}
	}
}

// ListOnce lists one folder.
func (d *Discovery) ListOnce(folder job.Target) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.listSoon(folder)
}

func (d *Discovery) listSoon(folder job.Target) {
	if d.listings[folder] == nil {
		d.listings[folder] = &listing{}
	}
	l := d.listings[folder]
	l.at = time.Time{}
	l.wholeAt = time.Time{}
	l.left = nil
	d.wake.Send()
}

// Noticed lists a folder that a notice has named, unless one has done so lately.
func (d *Discovery) Noticed(folder job.Target) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.noticed) < maxDoubted && d.noticed[folder.Locator].IsZero() {
		d.noticed[folder.Locator] = d.env.Now()
		d.listSoon(folder)
	}
}

// Doubt has the next listings look into a folder.
func (d *Discovery) Doubt(locator string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.doubted) < maxDoubted || !d.doubted[locator].IsZero() {
		d.doubted[locator] = d.env.Now()
	}
}

// Recheck has the folders above a place listed soon, to see whether their store answers.
func (d *Discovery) Recheck(catalog, place string) {
	if d.env.OnDemand {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for folder, l := range d.listings {
		if l.repeats && folder.Catalog == catalog && uri.Within(place, folder.Locator) {
			l.at = times.Earlier(l.at, l.began.Add(RecheckAfter))
			d.wake.Send()
		}
	}
}

// Listing reports whether tables may still be found in a folder.
func (d *Discovery) Listing(folder string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for at, l := range d.listings {
		if (l.busy || l.at.IsZero()) && uri.Overlap(folder, at.Locator) {
			return true
		}
	}
	return false
}
