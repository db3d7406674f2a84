package tables

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/rest"
)

// restTable is one name in a REST catalog, and where it leads.
type restTable struct {
	rest.Table
	name     string        // CATALOG/NAME
	alias    string        // see [discover.Table]
	locator  string        // empty if the location is unusable
	identity string        // the same for all spellings of the locator
	unusable reason.Reason // why the table cannot go by this name; zero: it can
}

func identityOf(ctx context.Context, c *catalog.Catalog, locator string) string {
	return cmp.Or(realLocator(ctx, locator), catalog.Respell([]*catalog.Catalog{c}, locator))
}

// place relates a table to its catalog's root. Only tables below it get jobs, so a namespace cannot direct workers and their
// credentials elsewhere.
func place(ctx context.Context, c *catalog.Catalog, described rest.Table) restTable {
	path := strings.Join(described.ID, "/")
	t := restTable{Table: described, name: c.Name + "/" + safetext.WithoutControls(path), alias: uri.Below(c.Root, path+lance.Suffix)}
	if t.Location == "" {
		t.unusable = reason.TableSkipped.With("its REST catalog lists it, but does not describe it")
		return t
	}
	locator, refusal := c.ParseLocation(t.Location)
	if refusal != nil {
		t.unusable = reason.TableSkipped.With("its location cannot be used: " + refusal.Error())
		return t
	}
	t.locator = locator
	t.identity = identityOf(ctx, c, locator)
	if inRoot, leads := (door{c.Root, realLocator(ctx, c.Root)}).through(t.identity); leads {
		t.locator = inRoot
	}
	_, malformed := uri.Parse(t.alias)
	switch {
	case !strings.HasPrefix(t.locator, c.Root+"/"):
		t.unusable = reason.TableSkipped.Withf("it is at %s, outside of the catalog's root", t.locator).
			Then(remedy.Do("create a catalog for that place with the same " + catalog.OptionREST))
	case malformed != nil, slices.Contains(t.ID, ""), strings.Count(path, "/") >= len(t.ID):
		t.unusable = reason.TableSkipped.With("its name cannot be a part of a path").Then(remedy.Do("rename it, or submit jobs for " + t.locator))
	}
	return t
}

// merge makes one table of all that a catalog has registered at a locator. The first usable name counts.
func merge(locator string, names []restTable) discover.Table {
	t := discover.Table{Locator: locator, Aside: reason.TableSkipped.With("its REST catalog does not list it")}
	for _, n := range slices.Backward(names) {
		t.Managed = t.Managed || n.Managed
		if n.unusable.Code == "" {
			t.Alias = n.alias
			t.Aside = reason.Reason{}
			t.Link = n.identity != locator
			t.Names = append(t.Names, n.name)
		} else if t.Alias == "" {
			t.Aside = n.unusable
		}
	}
	if t.Alias == locator {
		t.Alias = ""
	}
	if t.Managed {
		t.Aside = reason.TableSkipped.With("its REST catalog manages its versions").Then(remedy.Do(maintainThere))
	}
	return t
}

func (r *Reader) describeID(ctx context.Context, c *catalog.Catalog, id []string) (t restTable, err error) {
	err = r.withClient(ctx, c, func(client *rest.Client) error {
		described, err := client.Describe(ctx, id)
		t = place(ctx, c, described)
		return err
	})
	return t, err
}

// resolveREST is [discover.Finder.Resolve] for a REST catalog. An unknown name is an error, or a folder of that name would be
// taken for the table.
func (r *Reader) resolveREST(ctx context.Context, all []*catalog.Catalog, c *catalog.Catalog, alias string) (discover.Table, error) {
	name := catalog.NameIn(c, alias)
	t, err := r.describeID(ctx, c, strings.Split(name, "/")[1:])
	switch {
	case err != nil:
		return discover.Table{}, err
	case t.Location == "":
		return discover.Table{}, &lance.Error{Code: lance.DatasetMissing, Dataset: name, Reason: "its REST catalog has no such table"}
	case t.unusable.Code != "":
		return discover.Table{}, &lance.Error{Code: lance.DatasetMissing, Dataset: name, Reason: t.unusable.Detail, Step: t.unusable.Step}
	case catalog.Above(all, t.locator) != c:
		return r.describe(ctx, all, t.locator)
	}
	asked := time.Now()
	names, err := r.registered(ctx, c, t.locator, since(asked))
	if err != nil {
		return discover.Table{}, err
	}
	if !slices.ContainsFunc(names, func(n restTable) bool { return n.alias == t.alias }) { // a second name that the cache lacks
		l := r.await(ctx, c, since(asked))
		names = l.known[t.identity]
		err = l.err
	}
	return merge(t.locator, names), err
}

// listREST is [discover.Finder.List] for a REST catalog. It also returns the names that no table goes by. Those have a URL for
// a locator, since to set their location aside would hit the table under its other name.
func (r *Reader) listREST(ctx context.Context, c *catalog.Catalog, below string, effort discover.Effort) (listed []discover.Table, skipped []Found, err error) {
	l := r.await(ctx, c, recent(time.Now()))
	if effort.Namespaces != nil {
		for _, id := range l.namespaces {
			effort.Namespaces([]string{uri.Below(c.Root, strings.Join(id, "/"))})
		}
	}
	for _, t := range l.tables {
		if !uri.Within(t.alias, below) && !uri.Within(t.locator, below) {
			continue
		}
		table := merge(t.locator, l.known[t.identity])
		if t.unusable.Code == "" && table.Place() == t.alias {
			listed = append(listed, table)
			continue
		}
		skipped = append(skipped, Found{
			Target: job.Target{Catalog: c.Name, Name: t.name, Locator: uri.Below(c.REST(), strings.TrimPrefix(t.name, c.Name+"/"))},
			Aside:  t.unusable.Or(anotherName(catalog.NameIn(c, table.Place()))),
		})
	}
	if len(listed) == 0 && l.err == nil && below != c.Root { // a rule learns here that a table of its own was deregistered
		if _, err := r.Examine(ctx, job.Target{Catalog: c.Name, Locator: below}); err == nil {
			listed = append(listed, merge(below, nil))
		}
	}
	return listed, skipped, l.err
}
