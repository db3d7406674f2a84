package tables

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const (
	maintainThere = "maintain it through that catalog"
	// firstListingWait is how long after its start the first listing of a REST catalog holds up jobs outside of its root.
	firstListingWait = 5 * time.Second
)

// CheckUnmanaged refuses to change a table whose versions a REST catalog manages, however the table was reached. A catalog
// whose root holds the table must answer. The others count with their last listing, so that one outage does not stop all
// jobs. The error is a *refuse.Refusal, or one of package lance.
func (r *Reader) CheckUnmanaged(ctx context.Context, table job.Target) error {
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
			known := r.lastListing(ctx, c).known
			for at := identity; at != ""; at = parent(at) { // a branch is a folder in its table
				names = append(names, known[at]...)
			}
		}
		if merge(table.Locator, names).Managed {
			return refuse.With(refuse.CodeManagedVersions,
				fmt.Sprintf("the REST catalog %q manages the versions of %s, and a change that bypasses it can break the table", c.Name, table.DisplayName()), maintainThere)
		}
	}
	return nil
}

// lastListing returns what is known of a catalog. It waits only for the first listing, as on a new leader.
func (r *Reader) lastListing(ctx context.Context, c *catalog.Catalog) *restListing {
	newest, running := r.cached(ctx, c, withinTTL)
	if newest != nil {
		return newest
	}
	ctx, cancel := context.WithDeadline(ctx, running.began.Add(firstListingWait))
	defer cancel()
	return r.await(ctx, c, withinTTL)
}

// addOutlyingClones searches the tables that a REST catalog has in its store, but below no catalog's root. Those that the
// catalog's keys may not read leave no doubt: they would stop all cleanups for good.
func (r *Reader) addOutlyingClones(ctx context.Context, c *catalog.Catalog, options map[string]string, found *lance.Survey) {
	l := r.await(ctx, c, since(time.Now()))
	if len(l.tables) == 0 {
		found.Doubt = cmp.Or(found.Doubt, l.err)
	}
	all := r.catalogs()
	for _, names := range l.known {
		locator := names[0].locator
		if uri.Scheme(locator) != uri.Scheme(c.Root) || catalog.Above(all, locator) != nil {
			continue
		}
		more := r.whole.Clones(ctx, locator, options)
		found.Clones = append(found.Clones, more.Clones...)
		found.Tables += more.Tables
		if lance.StoreDown(more.Doubt) {
			found.Doubt = more.Doubt
		}
	}
}
