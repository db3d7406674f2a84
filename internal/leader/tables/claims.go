package tables

import (
	"cmp"
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// claims tells whose a table is. A catalog claims those below its root, and the external tables that its service
// lists, if it has such.
type claims struct {
	all       []*catalog.Catalog
	claimants []claimant // of external tables, the oldest first
}

type claimant struct {
	*catalog.Catalog
	names func(locator string) []string
}

func (r *Reader) claims(ctx context.Context, all []*catalog.Catalog) claims {
	c := claims{all: all}
	for _, one := range all {
		if !one.HasExternalTables() {
			continue
		}
		if registry, ok := r.sourceOf(one).(source.Registry); ok {
			c.claimants = append(c.claimants, claimant{one, registry.Names(ctx)})
		}
	}
	slices.SortStableFunc(c.claimants, func(a, b claimant) int { return cmp.Compare(a.CreatedAt, b.CreatedAt) })
	return c
}

// owner returns the catalog of the table at a locator, or nil: the one above it, or else the oldest that lists it as an
// external table. asked is the one that a caller has named, if any. That is not looked up, and one without external tables
// rules the others out.
func (c claims) owner(locator string, asked *catalog.Catalog) *catalog.Catalog {
	if above := catalog.Above(c.all, locator); above != nil || asked != nil && asked.Name != "" && !asked.HasExternalTables() {
		return above
	}
	for _, f := range c.claimants {
		if asked != nil && f.Name == asked.Name {
			return asked
		}
		if len(f.names(locator)) > 0 {
			return f.Catalog
		}
	}
	if asked != nil && asked.HasExternalTables() { // it was removed meanwhile
		return asked
	}
	return nil
}

// otherNames returns what the claimants call a table that is another catalog's.
func (c claims) otherNames(locator, owner string) (names []string) {
	for _, f := range c.claimants {
		if f.Name != owner {
			names = append(names, f.names(locator)...)
		}
	}
	return names
}

// elsewhere says why a catalog's name for a locator leads to no table, or nothing. An address is one catalog's only, and
// that one may open it in another store, as when staging has the buckets of production.
func (c claims) elsewhere(named *catalog.Catalog, locator string) reason.Reason {
	owner := c.owner(catalog.Respell(c.all, locator), named)
	if owner == nil || owner.Name == named.Name || uri.Scheme(locator) == uri.SchemeFile && !named.HasExternalTables() || named.SharesNames(owner) {
		return reason.Reason{}
	}
	return reason.TableSkipped.Withf("it is at %s, and so a table of the catalog %s", locator, owner.Name).
		Then(remedy.Do("name it in that catalog; if that one is in another store, give each of the two a journal of its own"))
}
