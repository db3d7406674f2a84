package tables

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

const (
	maintainThere = "maintain it through that catalog"
	// listingWait is how long after its start a listing of a REST catalog holds up jobs outside of its root.
	listingWait = 5 * time.Second
)

// CheckUnmanaged refuses to change a table whose versions a REST catalog manages, or may manage, however the table was reached.
// A catalog whose root holds the table must answer. The others count with their last listing, so that one outage does not stop
// all jobs. The error is a *refuse.Refusal, or one of package lance.
func (r *Reader) CheckUnmanaged(ctx context.Context, table job.Target) error {
	var doubt error
	described := false
	for _, c := range r.catalogs() {
		if c.REST() == "" {
			continue
		}
		identity := identityOf(ctx, c, table.Locator)
		var names []restTable
		if uri.Within(table.Locator, c.Root) || uri.Within(identity, identityOf(ctx, c, c.Root)) {
			var err error
			names, err = r.registered(ctx, c, table.Locator, since(time.Now()))
			if err != nil {
				return err
			}
		}
		if len(names) == 0 {
			l := r.lastListing(ctx, c)
			for at := identity; at != ""; at = parent(at) { // a branch is a folder in its table
				names = append(names, l.known[at]...)
			}
			if slices.ContainsFunc(names, func(t restTable) bool { return l.isUnplaced(t.ID) }) && !merge(table.Locator, names).Managed {
				return l.doubt(c, table)
			}
			doubt = cmp.Or(doubt, l.doubt(c, table))
		}
		if merge(table.Locator, names).Managed {
			return refuse.With(refuse.CodeManagedVersions,
				fmt.Sprintf("the REST catalog %q manages the versions of %s, and a change that bypasses it can break the table", c.Name, table.DisplayName()), maintainThere)
		}
		described = described || len(names) > 0
	}
	if described {
		return nil
	}
	return doubt
}

// doubt says why a table that a listing does not have may be one of the catalog's all the same.
func (l *restListing) doubt(c *catalog.Catalog, table job.Target) error {
	err := &lance.Error{Code: lance.Unreadable, REST: true}
	switch {
	case len(l.unplaced) > 0:
		t := l.unplaced[0]
		err.Reason = fmt.Sprintf("%s may be %s, whose versions may be managed: %s", table.DisplayName(), t.name, t.unusable.Line())
		err.Step = remedy.Do("let the REST catalog give a usable location for " + t.name + " to this key, or deregister it there")
	case !l.complete && catalog.StoreFor(c, c.Root) == table.Store:
		err.Reason = fmt.Sprintf("the REST catalog %q may manage the versions of %s, and has not been listed yet: %v", c.Name, table.DisplayName(), l.err)
		err.Step = lance.NextOf(l.err).Or(remedy.Do("ask again in a moment")).Preceded("remove the catalog, or ")
	default:
		return nil
	}
	return err
}

// lastListing returns what is known of a catalog. It waits a little for a new listing if the last one is old, or leaves a doubt.
func (r *Reader) lastListing(ctx context.Context, c *catalog.Catalog) *restListing {
	asked := time.Now()
	fresh := func(l *restListing) bool {
		if len(l.unplaced) > 0 || !l.complete {
			return recent(asked)(l)
		}
		return withinTTL(l)
	}
	newest, running := r.cached(ctx, c, fresh)
	if running == nil {
		return newest
	}
	ctx, cancel := context.WithDeadline(ctx, running.began.Add(listingWait))
	defer cancel()
	select {
	case <-running.done:
		return running
	case <-ctx.Done():
		return cmp.Or(newest, &restListing{err: unfinished(ctx, c)})
	}
}

// addOutlyingClones searches the tables that a REST catalog has in its store, but below no catalog's root. Those that the
// catalog's keys may not read, or that have no files, leave no doubt: they would stop all cleanups for good.
func (r *Reader) addOutlyingClones(ctx context.Context, c *catalog.Catalog, options map[string]string, found *discover.Survey) {
	l := r.await(ctx, c, since(time.Now()))
	found.Doubt = cmp.Or(found.Doubt, l.err)
	all := r.catalogs()
	for _, names := range l.known {
		locator := names[0].locator
		if uri.Scheme(locator) != uri.Scheme(c.Root) || catalog.Above(all, locator) != nil {
			continue
		}
		more := r.finder.Clones(ctx, locator, options)
		found.Clones = append(found.Clones, more.Clones...)
		found.Tables += more.Tables
		if more.Doubt != nil && !lance.AccessDenied(more.Doubt) && lance.CodeOf(more.Doubt) != lance.DatasetMissing {
			found.Doubt = more.Doubt
		}
	}
}
