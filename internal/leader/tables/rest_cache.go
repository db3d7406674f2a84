package tables

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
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
)

// restListing is one listing of a REST catalog. It does not change once it is done.
type restListing struct {
	began      time.Time
	done       chan struct{}
	tables     []restTable
	namespaces [][]string
	err        error
	// known has the tables by identity. It keeps those of the listing before about which the catalog has now said nothing.
	known map[string][]restTable
	// unplaced are the tables that may have managed versions, and whose location is not known. It keeps them likewise.
	unplaced []restTable
	// complete says that this listing or an earlier one had all namespaces.
	complete bool
}

// isUnplaced reports whether the catalog lists a table of this ID without saying where it is.
func (l *restListing) isUnplaced(id []string) bool {
	return slices.ContainsFunc(l.unplaced, func(t restTable) bool { return slices.Equal(t.ID, id) })
}

// restCache is the cache of one catalog.
type restCache struct {
	newest  *restListing // that is done
	running *restListing
}

type restCaches struct {
	mu sync.Mutex
	of map[*catalog.Catalog]*restCache // a changed catalog is another one
}

// cached returns the newest listing of a catalog, or nil. Unless that is fresh enough, it also returns one that is running.
// A listing outlives its caller, or a large catalog would never be ready for a request with a short deadline.
func (r *Reader) cached(ctx context.Context, c *catalog.Catalog, fresh func(*restListing) bool) (newest, running *restListing) {
	all := r.catalogs()
	r.rest.mu.Lock()
	defer r.rest.mu.Unlock()
	cache := r.rest.of[c]
	if cache == nil {
		maps.DeleteFunc(r.rest.of, func(old *catalog.Catalog, _ *restCache) bool { return !slices.Contains(all, old) })
		cache = &restCache{}
		r.rest.of[c] = cache
	}
	newest = cache.newest
	if newest != nil && fresh(newest) {
		return newest, nil
	}
	if cache.running == nil {
		cache.running = &restListing{began: time.Now(), done: make(chan struct{})}
		go func(l, before *restListing) {
			r.fill(context.WithoutCancel(ctx), c, l, before)
			r.rest.mu.Lock()
			defer r.rest.mu.Unlock()
			cache.finish(l)
		}(cache.running, newest)
	}
	return newest, cache.running
}

func (c *restCache) finish(l *restListing) {
	*c = restCache{newest: l}
	close(l.done)
}

// await returns a listing that is fresh enough. One that begins after the call must be.
func (r *Reader) await(ctx context.Context, c *catalog.Catalog, fresh func(*restListing) bool) *restListing {
	for {
		newest, running := r.cached(ctx, c, fresh)
		if running == nil {
			return newest
		}
		select {
		case <-running.done:
			if fresh(running) || lance.StoreDown(running.err) {
				return running
			}
		case <-ctx.Done():
			return &restListing{err: unfinished(ctx, c)}
		}
	}
}

func unfinished(ctx context.Context, c *catalog.Catalog) error {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	return &lance.Error{Code: lance.Unreadable, REST: true, Down: true, Reason: "the REST catalog at " + c.REST() + " is still being listed", Step: remedy.Do("ask again in a moment")}
}

func withinTTL(l *restListing) bool { return time.Since(l.began) < listingTTL }

// since accepts the listings that began at a time or later.
func since(asked time.Time) func(*restListing) bool {
	return func(l *restListing) bool { return !l.began.Before(asked) }
}

// recent is since, with the time for which a large listing is reused.
func recent(asked time.Time) func(*restListing) bool {
	return func(l *restListing) bool {
		reuse := min(time.Duration(max(len(l.tables)-smallListing, 0))*reusePerTable, longestReuse)
		return !l.began.Before(asked.Add(-reuse))
	}
}

// fill lists a catalog.
func (r *Reader) fill(ctx context.Context, c *catalog.Catalog, l, before *restListing) {
	ctx, cancel := context.WithTimeout(ctx, listingTime)
	defer cancel()
	var listed rest.Listing
	l.err = r.withClient(ctx, c, func(client *rest.Client) (err error) {
		listed, err = client.List(ctx)
		return err
	})
	l.namespaces = listed.Namespaces
	l.complete = listed.Complete
	l.known = map[string][]restTable{}
	for _, described := range listed.Tables {
		t := place(ctx, c, described)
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

// inherit keeps what an earlier listing knew, unless this one has a new answer or proves that the table is gone.
func (l *restListing) inherit(before *restListing) {
	described := map[string]bool{} // of each listed table
	key := func(t restTable) string { return fmt.Sprintf("%q", t.ID) }
	for _, t := range l.tables {
		described[key(t)] = t.Location != ""
	}
	for identity, names := range before.known {
		for _, t := range names {
			if answered, listed := described[key(t)]; !answered && (listed || !l.complete) {
				l.known[identity] = append(l.known[identity], t)
			}
		}
	}
	for _, t := range before.unplaced {
		if _, listed := described[key(t)]; !listed && !l.complete {
			l.unplaced = append(l.unplaced, t)
		}
	}
	l.complete = l.complete || before.complete
}

// registered returns what a catalog says now of the table at a locator, under each of its names. The cache only tells
// which names to ask for. If it has none, or one that no longer holds, a listing that is fresh enough decides.
func (r *Reader) registered(ctx context.Context, c *catalog.Catalog, locator string, fresh func(*restListing) bool) ([]restTable, error) {
	identity := identityOf(ctx, c, locator)
	var names []restTable
	if newest, _ := r.cached(ctx, c, withinTTL); newest != nil {
		for _, was := range newest.known[identity] {
			t, err := r.describeID(ctx, c, was.ID)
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
	l := r.await(ctx, c, fresh)
	for _, t := range l.tables {
		if t.identity == identity {
			names = append(names, t)
		}
	}
	if len(names) == 0 {
		return nil, l.err
	}
	inherited := l.known[identity][len(names):]
	if slices.ContainsFunc(inherited, func(was restTable) bool { return was.Managed || l.isUnplaced(was.ID) }) {
		return nil, l.err
	}
	return names, nil
}
