package discovery

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
)

const (
	// newInStores is how many new tables of an object store one round looks into, of the first lookups that it asks about.
	newInStores, lookups = 100, 1000
	// mostSkipped bounds the tables that are reported as set aside, for each folder.
	mostSkipped = 1000
)

// round is one listing of a folder, page by page.
type round struct {
	*Discovery
	folder  job.Target
	listing *listing
	began   time.Time
	glance  bool // it lists only the first page
	resumed bool

	left     []inventory.Page // the last one first
	paged    bool
	found    int
	skipped  []report.Skipped
	err      error
	requests atomic.Int64
	looks    atomic.Int64 // into new tables
	lookups  atomic.Int64
}

// begin returns the next round of a listing. The caller holds the lock.
func (d *Discovery) begin(folder job.Target, l *listing, now time.Time) *round {
	r := &round{Discovery: d, folder: folder, listing: l, began: now, glance: now.Before(l.wholeAt), left: []inventory.Page{{Folder: folder.Locator}}}
	if len(l.left) > 0 {
		r.left = slices.Clone(l.left)
		r.began = l.began
		r.requests.Store(l.requests)
		r.glance = false
		r.resumed = true
		r.paged = true
	}
	l.busy = true
	l.once = !l.repeats
	l.began = r.began
	l.at = background.Never
	l.left = nil
	return r
}

func (r *round) isLarge() bool { return r.paged || r.requests.Load() >= manyRequests }

func (r *round) run() {
	if r.tables.NeedsNoListing(r.folder.Locator) && !r.isDoubted(r.folder.Locator) {
		r.left = nil
		r.found = 1
	}
	for len(r.left) > 0 && r.listPage() && r.goesOn() {
		if len(r.left) > 0 {
			r.store(inventory.Cursor{Left: slices.Clone(r.left)})
		}
	}
	if r.err != nil && !r.term.Ended() {
		r.env.Logger.Warn("not all tables could be found; it is tried again", "below", r.folder.Locator, "error", r.err.Error())
	}
	recovered, next := r.end(r.tables.Count())
	if recovered {
		r.tables.Reachable(r.folder.Locator)
	}
	if !r.glance && len(r.left) == 0 {
		r.store(inventory.Cursor{NextAt: times.MillisOf(next)})
	}
	r.wake.Send()
}

// goesOn reports whether the folder is still to be listed.
func (r *round) goesOn() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listings[r.folder] == r.listing && !r.term.Ended()
}

// listPage takes in the tables of the next page, and of the folders on it. Those of another catalog are listed with that
// one's options. It reports whether the round can go on; if not, the page is still to be listed.
func (r *round) listPage() bool {
	page := r.left[len(r.left)-1]
	var mu sync.Mutex
	var later []inventory.Page
	effort := discover.Effort{
		Turn: func() error { return r.budget.Wait(r.term.Context(), r.folder.Locator) }, Trust: r.trusts, Routine: true, From: page.From,
		Later: func(folder, from string) {
			mu.Lock()
			defer mu.Unlock()
			later = append(later, inventory.Page{Folder: folder, From: from})
		},
	}
	ctx := r.budget.Metered(r.term.Context(), &r.requests)
	found, err := r.env.Tables.List(ctx, job.Target{Catalog: r.folder.Catalog, Locator: page.Folder}, effort)
	r.err = cmp.Or(r.err, err)
	if page.From != "" && len(found) == 0 && report.IsOutage(reasonOf(err)) {
		return false
	}
	found, complete := r.sort(found)
	complete = complete && err == nil
	if err := r.tables.Found(found, complete); err != nil {
		r.err = err
		return false
	}
	if complete && !r.paged && len(later) == 0 {
		r.tables.Unregistered(r.folder, found)
	}
	r.found += len(found)
	r.paged = r.paged || len(later) > 0
	r.left = append(r.left[:len(r.left)-1], later...)
	if r.glance {
		r.left = nil
	}
	return true
}

func reasonOf(err error) reason.Reason {
	if err == nil {
		return reason.Reason{}
	}
	return report.ReasonOf(err)
}

// sort keeps the tables of the folder's catalog, and notes those that are set aside. It reports whether all names are certain.
func (r *round) sort(listed []tables.Found) (found []tables.Found, certain bool) {
	r.mu.Lock()
	p := r.policy
	r.mu.Unlock()
	certain = true
	found = slices.DeleteFunc(listed, func(f tables.Found) bool { return f.Catalog != r.folder.Catalog })
	for i, f := range found {
		f = f.Under(p.Rules, p.Catalogs)
		found[i] = f
		certain = certain && f.Doubt == ""
		if f.Aside.Code != "" && len(r.skipped) < mostSkipped && p.Concerns(p.Rules, f) {
			r.skipped = append(r.skipped, report.SkippedOf(p.Catalogs, f))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, f := range found {
		if f.Aside.Code == "" {
			delete(r.doubted, f.Locator)
		}
	}
	return found, certain
}

func (d *Discovery) isDoubted(locator string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.doubted[locator].IsZero()
}

// trusts has the round look into the folders that are new on a disk. In an object store each costs a request, so it looks
// only into a few that a rule is about. Of the others, what is no table shows at its first poll, and a deregistered one when a
// job is submitted.
func (r *round) trusts(locator string) bool {
	if r.isDoubted(locator) {
		r.Doubt(locator)
		return false
	}
	if pace.Local(locator) {
		return r.tables.Tracked(locator)[0]
	}
	if !strings.HasSuffix(locator, lance.Suffix) || r.lookups.Add(1) > lookups || r.tables.Tracked(locator)[0] {
		return true
	}
	r.mu.Lock()
	_, _, rule := r.policy.Ruled(locator, "")
	r.mu.Unlock()
	return rule == nil || r.looks.Add(1) > newInStores
}

// store has the journal keep a cursor of a rule's large folder, and no other.
func (r *round) store(c inventory.Cursor) {
	c.BeganAt = times.MillisOf(r.began)
	c.Requests = r.requests.Load()
	r.mu.Lock()
	c.Succeeded = r.listing.succeeded
	isKept := r.listing.repeats && r.isLarge() && r.err == nil && len(c.Left) <= inventory.MaxPages && !r.listing.at.IsZero()
	wasKept := r.stored[r.folder.Locator]
	if isKept {
		r.stored[r.folder.Locator] = true
	} else {
		delete(r.stored, r.folder.Locator)
		c = inventory.Cursor{}
	}
	r.mu.Unlock()
	if isKept || wasKept {
		c.Folder = r.folder.Locator
		r.tables.SetCursor(c)
	}
}

// end keeps what the round has found. It reports whether an outage is over, and returns when all is listed next.
func (r *round) end(allTables int) (recovered bool, next time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.env.Now()
	l := r.listing
	isAskedAgain := l.at.IsZero()
	next = l.wholeAt
	if !r.glance {
		l.pause = r.pauseAfter(r, allTables)
		next = r.began.Add(l.pause)
		if r.isLarge() { // it may have taken as long as that
			next = now.Add(l.pause)
		}
		l.skipped = r.skipped
		l.complete = r.err == nil
		l.requests = r.requests.Load()
	}
	if !isAskedAgain {
		l.at = times.Earlier(l.at, next)
		l.left = r.left
	}
	if !isAskedAgain && r.isLarge() && len(r.left) == 0 {
		l.wholeAt = next
	}
	recovered = r.noteEnd(r, now)
	l.busy = false
	maps.DeleteFunc(r.doubted, func(_ string, at time.Time) bool { return now.Sub(at) > max(time.Hour, 2*l.pause) })
	maps.DeleteFunc(r.noticed, func(_ string, at time.Time) bool { return now.Sub(at) >= ListEvery })
	if !l.repeats && !isAskedAgain && r.listings[r.folder] == l {
		delete(r.listings, r.folder)
		r.passSkippedOn()
	}
	return recovered, next
}

// passSkippedOn has the folders of the rules around this one report what it has set aside, until their own next round.
func (r *round) passSkippedOn() {
	for outer, standing := range r.listings {
		if standing.repeats && outer.Catalog == r.folder.Catalog && uri.Within(r.folder.Locator, outer.Locator) {
			others := slices.DeleteFunc(slices.Clone(standing.skipped), func(s report.Skipped) bool { return uri.Within(s.Locator, r.folder.Locator) })
			standing.skipped = append(others, r.skipped...)
		}
	}
}
