package tables

import (
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/source"
)

// Found is a table, with the one locator under which it is locked and has its status.
type Found struct {
	job.Target
	Alias string        // see [discover.Table]
	Aside reason.Reason // why rules leave it alone; zero: they do not
	// Duplicate says that a listing came by it through a link, and that it has another locator. It is set aside under this one.
	Duplicate bool
	Managed   bool // see [discover.Table]

	Doubt string   // see [discover.Table]
	links []string // its names by other links, and in a registry
}

// Named reports whether commands find the table by its name.
func (f Found) Named() bool { return f.Aside.Code == "" || f.Duplicate || f.Managed }

// OtherNames returns those by which a rule may mean the table, too.
func (f Found) OtherNames(catalogs []*catalog.Catalog) []string {
	names := f.links
	if first := discover.Lineage(f.Locator); f.Alias != "" && first != "" && first != f.Alias { // it was renamed
		names = append(slices.Clip(names), catalog.TableName(catalogs, first))
	}
	return names
}

// Under sets a table aside if it may go by several names, and some rules would take away a protection that it has by one.
func (f Found) Under(rules []*rule.Rule, catalogs []*catalog.Catalog) Found {
	if lost := job.Unprotected(rules, catalogs, f.Target, f.OtherNames(catalogs), f.Doubt != ""); lost != "" && f.Aside.Code == "" {
		f.Aside = reason.TableSkipped.With(strings.TrimPrefix(f.Doubt+"; "+lost, "; "))
	}
	return f
}

// Finder finds what a caller calls a table; see [Reader.Find].
type Finder func(ctx context.Context, table, in string) (Found, error)

// Find is [job.FindTable] with what only the store knows: where a namespace keeps a table, whether its folder has a suffix,
// and where links lead. A table that is not there is no error here, but when it is opened. The error is a *refuse.Refusal, or
// one of package lance.
func (r *Reader) Find(ctx context.Context, table, in string) (Found, error) {
	var locator string
	var refusal *refuse.Refusal
	r.state.Read(func(l *job.Live) { locator, refusal = catalog.Locate(l, table) })
	if refusal != nil {
		return Found{}, refusal
	}
	all, named := r.catalogs(), !uri.IsAddress(table)
	if _, name := catalog.ByURL(all, locator); !named && name != "" {
		return r.Find(ctx, name, in)
	}
	t := discover.Table{Locator: locator}
	var err error
	if named {
		if t, err = r.resolve(ctx, all, locator, strings.HasSuffix(table, lance.Suffix)); err != nil {
			return Found{}, err
		}
		if t.Aside.Code != "" && !t.Managed {
			return Found{}, &lance.Error{Code: lance.DatasetMissing, Dataset: t.Locator, Reason: t.Aside.Detail, Step: t.Aside.Step}
		}
	}
	home, links := r.homes(ctx, all, t.Locator)(discover.Table{Locator: t.Locator})
	asked := r.catalog(in)
	if named {
		asked = catalog.Above(all, locator)
	}
	owner := r.owner(ctx, all, home, asked)
	if home != t.Locator || !named || owner != asked {
		t = discover.Table{Locator: home}
		if owner != nil {
			if t, err = r.sourceOf(owner).Describe(ctx, home); err != nil {
				return Found{}, err
			}
		}
		if home != locator && owner != nil {
			in = "" // it is about the address as it was given
		}
	}
	if in == "" && owner != nil {
		in = owner.Name
	}
	found := Found{Alias: t.Alias, Aside: t.Aside, Doubt: t.Doubt, Managed: t.Managed, links: slices.Concat(links, t.Names)}
	r.state.Read(func(l *job.Live) { found.Target, refusal = job.FindTable(l, t.Locator, in) })
	if refusal != nil {
		return Found{}, refusal
	}
	if t.Alias != "" {
		found.Target = job.TargetAs(all, t.Locator, t.Alias)
	}
	return found, nil
}

// resolve finds the table of a name. A suffix on it is optional, unless a table has that as a part of its name.
func (r *Reader) resolve(ctx context.Context, all []*catalog.Catalog, locator string, suffixed bool) (discover.Table, error) {
	if suffixed {
		if t, err := r.resolveExactly(ctx, all, locator+lance.Suffix); err == nil && !t.Missing {
			return t, nil
		} else if lance.StoreDown(err) {
			return t, err
		}
	}
	return r.resolveExactly(ctx, all, locator)
}

func (r *Reader) resolveExactly(ctx context.Context, all []*catalog.Catalog, locator string) (discover.Table, error) {
	c := catalog.Above(all, locator)
	if c == nil {
		return discover.Table{Locator: locator}, nil
	}
	return r.sourceOf(c).Resolve(ctx, locator)
}

// List finds the tables of a catalog at and below a locator, sorted by name; see [source.Source].
func (r *Reader) List(ctx context.Context, below job.Target, effort discover.Effort) ([]Found, error) {
	c, err := r.catalogOf(below)
	if err != nil {
		return nil, err
	}
	listed, err := r.sourceOf(c).List(ctx, below.Locator, effort)
	all := r.catalogs()
	homeOf := r.homes(ctx, all, below.Locator)
	// Catalogs of an earlier release may spell one store in two ways.
	respelled := slices.ContainsFunc(all, func(other *catalog.Catalog) bool {
		spelled := uri.Scheme(other.Root)
		return spelled != uri.Scheme(below.Locator) && spelled != "file" && spelled != ""
	})
	found := make([]Found, 0, len(listed.Tables))
	for _, t := range listed.Tables {
		if why := r.elsewhere(ctx, all, c, t); why.Code != "" {
			listed.Strays = append(listed.Strays, source.Stray{Name: catalog.NameIn(c, t.Alias), Locator: t.Alias, Why: why})
			continue
		}
		home, links := homeOf(t)
		f := Found{Target: job.TargetAs(all, t.Locator, t.Alias), Alias: t.Alias, Aside: t.Aside, Doubt: t.Doubt, Managed: t.Managed, links: slices.Concat(links, t.Names)}
		if respelled {
			home = catalog.Respell(all, home)
		}
		switch {
		case t.Locator == c.Root:
			f.Catalog = c.Name
			f.Aside = reason.TableSkipped.With("it is the root of its catalog, and so has no name").Then(remedy.Do("make the folder around it the root"))
		case home != t.Locator && !t.Managed && (t.Aside.Code == "" || t.Link):
			f.Aside = source.AnotherName(catalog.TableName(all, home))
			f.Duplicate = t.Aside.Code == ""
		}
		found = append(found, f)
	}
	for _, stray := range listed.Strays {
		found = append(found, Found{Target: job.Target{Catalog: c.Name, Name: stray.Name, Locator: stray.Locator}, Aside: stray.Why})
	}
	return found, err
}

// elsewhere says why a table that a catalog has named outside of its root is another catalog's, or nothing.
func (r *Reader) elsewhere(ctx context.Context, all []*catalog.Catalog, c *catalog.Catalog, t discover.Table) reason.Reason {
	if !c.Follows() || uri.Within(t.Locator, c.Root) {
		return reason.Reason{}
	}
	if owner := r.owner(ctx, all, catalog.Respell(all, t.Locator), c); owner.Name != c.Name {
		return reason.TableSkipped.Withf("it is at %s, and so a table of the catalog %s", t.Locator, owner.Name)
	}
	return reason.Reason{}
}
