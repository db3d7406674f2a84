package namespace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/rest"
)

// A REST namespace cannot be asked which table is at a location, and a listing takes a request for each table. So the
// newest listing of each is cached.
const (
	// listingTime bounds a listing.
	listingTime = 5 * time.Minute
	// listingTTL is the age at which a look-up starts a new listing in the background.
	listingTTL = 5 * time.Minute
	// A catalog of up to smallListing tables is listed for each caller. A larger listing is reused for a time that grows
	// with each further table, up to longestReuse.
	smallListing  = 100
	reusePerTable = 100 * time.Millisecond
	longestReuse  = time.Minute
	// descriptionTTL is how long a routine listing of a larger one takes a name to lead where it has led.
	descriptionTTL = time.Hour
)

// listing is one listing of a REST catalog. It does not change once it is done.
type listing struct {
	began      time.Time
	done       chan struct{}
	tables     []table
	namespaces [][]string
	err        error
	// known has the tables by identity. It keeps those of the listing before about which the catalog has now said nothing.
	known map[string][]table
	// unplaced are the tables that may have managed versions, and whose location is not known. It keeps them likewise.
	unplaced []table
	// complete says that this listing or an earlier one had all namespaces.
	complete bool
	// reused says that it has descriptions from earlier listings.
	reused bool
}

// isUnplaced reports whether the catalog lists a table of this ID without saying where it is.
func (l *listing) isUnplaced(id []string) bool {
	return slices.ContainsFunc(l.unplaced, func(t table) bool { return slices.Equal(t.ID, id) })
}

// firstIn returns a table below a folder.
func (l *listing) firstIn(folder string) (table, bool) {
	if i := slices.IndexFunc(l.tables, func(t table) bool { return uri.Within(t.locator, folder) }); i >= 0 {
		return l.tables[i], true
	}
	return table{}, false
}

// listings is the cache of one catalog.
type listings struct {
	mu      sync.Mutex
	newest  *listing // that is done
	running *listing
}

// last returns the newest listing, or nil.
func (c *listings) last() *listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.newest
}

func (c *listings) finish(l *listing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.newest = l
	c.running = nil
	close(l.done)
}

// freshness says which listings will do.
type freshness struct {
	accepts func(*listing) bool
	// routine takes one that has reused descriptions. No change of a table may rest on such a listing.
	routine bool
}

func (f freshness) of(l *listing) bool { return l != nil && (f.routine || !l.reused) && f.accepts(l) }

// cached returns the newest listing, or nil. Unless that is fresh enough, it also returns one that is running.
// A listing outlives its caller, or a large catalog would never be ready for a request with a short deadline.
func (s *Source) cached(ctx context.Context, fresh freshness) (newest, running *listing) {
	cache := &s.listings
	cache.mu.Lock()
	defer cache.mu.Unlock()
	newest = cache.newest
	if fresh.of(newest) {
		return newest, nil
	}
	if cache.running == nil {
		l := &listing{began: time.Now(), done: make(chan struct{}), reused: fresh.routine && newest != nil && len(newest.tables) > smallListing}
		cache.running = l
		go func(before *listing) {
			s.fill(context.WithoutCancel(ctx), l, before)
			cache.finish(l)
		}(newest)
	}
	return newest, cache.running
}

// await returns a listing that is fresh enough. One that begins after the call must be.
func (s *Source) await(ctx context.Context, fresh freshness) *listing {
	for {
		newest, running := s.cached(ctx, fresh)
		if running == nil {
			return newest
		}
		select {
		case <-running.done:
			if fresh.of(running) || lance.StoreDown(running.err) {
				return running
			}
		case <-ctx.Done():
			return &listing{err: s.unfinished(ctx, beingListed)}
		}
	}
}

const beingListed = "is still being listed"

var askAgain = remedy.Do("ask again in a moment")

func (s *Source) unfinished(ctx context.Context, state string) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return &lance.Error{Code: lance.Unreadable, OfCatalog: true, Down: true, Reason: "the REST catalog at " + s.catalog.REST() + " " + state, Step: askAgain}
}

func withinTTL(l *listing) bool { return time.Since(l.began) < listingTTL }

// hints accepts a listing that only tells which names to ask for.
var hints = freshness{accepts: withinTTL, routine: true}

// since accepts the listings that began at a time or later.
func since(asked time.Time) freshness {
	return freshness{accepts: func(l *listing) bool { return !l.began.Before(asked) }}
}

// recent is since, with the time for which a large listing is reused.
func recent(asked time.Time) freshness {
	return freshness{accepts: func(l *listing) bool {
		reuse := min(time.Duration(max(len(l.tables)-smallListing, 0))*reusePerTable, longestReuse)
		return !l.began.Before(asked.Add(-reuse))
	}}
}

// fill lists the catalog.
func (s *Source) fill(ctx context.Context, l, before *listing) {
	ctx, cancel := context.WithTimeout(ctx, listingTime)
	defer cancel()
	reusable := map[string]table{}
	if l.reused {
		reusable = before.describedSince(l.began.Add(-descriptionTTL))
	}
	listed, err := s.client.List(ctx, func(id []string) (rest.Table, bool) {
		t, known := reusable[keyOf(id)]
		return t.Table, known
	})
	l.err = err
	l.namespaces = listed.Namespaces
	l.complete = listed.Complete
	l.known = map[string][]table{}
	for _, described := range listed.Tables {
		t := s.place(ctx, described)
		t.described = cmp.Or(reusable[keyOf(t.ID)].described, l.began)
		l.tables = append(l.tables, t)
		if t.identity != "" {
			l.known[t.identity] = append(l.known[t.identity], t)
		} else if t.Location == "" || t.Managed {
			l.unplaced = append(l.unplaced, t)
		}
	}
	if before != nil {
		l.inherit(before)
	}
}

// describedSince returns the tables whose location was told after a time, by their IDs.
func (l *listing) describedSince(at time.Time) map[string]table {
	tables := map[string]table{}
	for _, t := range l.tables {
		if t.Location != "" && t.described.After(at) {
			tables[keyOf(t.ID)] = t
		}
	}
	return tables
}

func keyOf(id []string) string { return fmt.Sprintf("%q", id) }

// inherit keeps what an earlier listing knew, unless this one has a new answer or proves that the table is gone.
func (l *listing) inherit(before *listing) {
	described := map[string]bool{} // of each listed table
	for _, t := range l.tables {
		described[keyOf(t.ID)] = t.Location != ""
	}
	for identity, names := range before.known {
		for _, t := range names {
			if answered, listed := described[keyOf(t.ID)]; !answered && (listed || !l.complete) {
				l.known[identity] = append(l.known[identity], t)
			}
		}
	}
	for _, t := range before.unplaced {
		if _, listed := described[keyOf(t.ID)]; !listed && !l.complete {
			l.unplaced = append(l.unplaced, t)
		}
	}
	l.complete = l.complete || before.complete
}

// registered returns what a catalog says now of the table at a locator, under each of its names. The cache only tells
// which names to ask for. If it has none, or one that no longer holds, a listing that is fresh enough decides.
func (s *Source) registered(ctx context.Context, locator string, fresh freshness) ([]table, error) {
	identity := identityOf(ctx, s.catalog, locator)
	var names []table
	if newest, _ := s.cached(ctx, hints); newest != nil {
		for _, was := range newest.known[identity] {
			t, err := s.describeID(ctx, was.ID)
			if lance.StoreDown(err) || lance.AccessDenied(err) {
				return nil, err
			}
			if err != nil || t.identity != identity {
				fresh = since(time.Now())
				names = nil
				break
			}
			names = append(names, t)
		}
	}
	if len(names) > 0 {
		return names, nil
	}
	l := s.await(ctx, fresh)
	for _, t := range l.tables {
		if t.identity == identity {
			names = append(names, t)
		}
	}
	if len(names) == 0 {
		return nil, l.err
	}
	inherited := l.known[identity][len(names):]
	if slices.ContainsFunc(inherited, func(was table) bool { return was.Managed || l.isUnplaced(was.ID) }) {
		return nil, l.err
	}
	return names, nil
}
