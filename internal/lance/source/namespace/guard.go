package namespace

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

const (
	maintainThere = "maintain it through that catalog"
	// listingWait is how long after its start a listing of a REST catalog holds up jobs outside of its root.
	listingWait = 5 * time.Second
)

// CheckUnmanaged needs an answer if the table is in this catalog or below its root. For other tables the last listing counts,
// so that one outage does not stop all jobs.
func (s *Source) CheckUnmanaged(ctx context.Context, target job.Target) (v source.Verdict, err error) {
	c := s.catalog
	identity := identityOf(ctx, c, target.Locator)
	var names []table
	if c.Follows() && target.Catalog == c.Name || uri.Within(target.Locator, c.Root) || uri.Within(identity, identityOf(ctx, c, c.Root)) {
		if names, err = s.registered(ctx, target.Locator, since(time.Now())); err != nil {
			return v, err
		}
	}
	if len(names) == 0 {
		l := s.lastListing(ctx, false)
		for at := identity; at != ""; at = parent(at) { // a branch is a folder in its table
			names = append(names, l.known[at]...)
		}
		v.Doubt = l.doubt(c, target)
		if slices.ContainsFunc(names, func(t table) bool { return l.isUnplaced(t.ID) }) && !merge(target.Locator, names).Managed {
			return v, v.Doubt
		}
	}
	if merge(target.Locator, names).Managed {
		return v, refuse.With(refuse.CodeManagedVersions,
			fmt.Sprintf("the REST catalog %q manages the versions of %s, and a change that bypasses it can break the table", c.Name, target.DisplayName()), maintainThere)
	}
	v.Described = len(names) > 0
	return v, nil
}

// Names waits a little for a listing if the last one is old.
func (s *Source) Names(ctx context.Context) func(locator string) []string {
	last := sync.OnceValue(func() *listing { return s.lastListing(ctx, true) })
	return func(locator string) (names []string) {
		if !s.has(locator) {
			return nil
		}
		for _, t := range last().known[identityOf(ctx, s.catalog, locator)] {
			names = append(names, t.name)
		}
		return names
	}
}

// doubt says why a table that a listing does not have may be one of the catalog's all the same.
func (l *listing) doubt(c *catalog.Catalog, table job.Target) error {
	err := &lance.Error{Code: lance.Unreadable, OfCatalog: true}
	switch {
	case len(l.unplaced) > 0:
		t := l.unplaced[0]
		err.Reason = fmt.Sprintf("%s may be %s, whose versions may be managed: %s", table.DisplayName(), t.name, t.unusable.Line())
		err.Step = remedy.Do("let the REST catalog give a usable location for " + t.name + " to this key, or deregister it there")
	case !l.complete && c.MayShareStore(table.Catalog, table.Store, table.Locator):
		err.Reason = fmt.Sprintf("the REST catalog %q may manage the versions of %s, and has not been listed yet: %v", c.Name, table.DisplayName(), l.err)
		err.Step = lance.NextOf(l.err).Or(askAgain).Preceded("remove the catalog, or ")
	default:
		return nil
	}
	return err
}

// lastListing returns what is known of a catalog. It waits a little for a new listing if the last one is old, or leaves a doubt.
func (s *Source) lastListing(ctx context.Context, routine bool) *listing {
	asked := time.Now()
	fresh := freshness{routine: routine, accepts: func(l *listing) bool {
		if len(l.unplaced) > 0 || !l.complete {
			return recent(asked).accepts(l)
		}
		return withinTTL(l)
	}}
	newest, running := s.cached(ctx, fresh)
	if running == nil {
		return newest
	}
	ctx, cancel := context.WithDeadline(ctx, running.began.Add(listingWait))
	defer cancel()
	select {
	case <-running.done:
		return running
	case <-ctx.Done():
		return cmp.Or(newest, &listing{err: s.unfinished(ctx, beingListed)})
	}
}
