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
	links []string // its names by other links, and in registries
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
	claims, asked := r.claims(ctx, all), r.catalog(in)
	var err error
	if named {
		if t, asked, err = r.byName(ctx, claims, table, locator); err != nil {
			return Found{}, err
		}
	}
	home, links := r.homes(ctx, all, t.Locator)(discover.Table{Locator: t.Locator})
	owner := claims.owner(home, asked)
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
	found.links = append(found.links, claims.otherNames(found.Locator, found.Catalog)...)
	return found, nil
}

// byName returns the table of CATALOG/NAME, and the catalog that has told it. place is where that would be as a folder.
func (r *Reader) byName(ctx context.Context, claims claims, name, place string) (t discover.Table, teller *catalog.Catalog, _ error) {
	first, _, _ := strings.Cut(name, "/")
	named, teller := r.catalog(first), catalog.Above(claims.all, place)
	if named == nil || teller == nil {
		return discover.Table{Locator: place}, nil, nil
	}
	if !named.SharesNames(teller) {
		teller = named
	}
	t, err := resolve(ctx, r.sourceOf(teller), place, strings.HasSuffix(name, lance.Suffix))
	if err != nil {
		return t, nil, err
	}
	if t.Aside.Code != "" && !t.Managed {
		return t, nil, &lance.Error{Code: lance.DatasetMissing, Dataset: t.Locator, Reason: t.Aside.Detail, Step: t.Aside.Step}
	}
	if why := claims.elsewhere(named, t.Locator); why.Code != "" {
		return t, nil, &lance.Error{Code: lance.DatasetMissing, Dataset: name, Reason: why.Detail, Step: why.Step}
	}
	return t, teller, nil
}

// resolve finds the table of a name. A suffix on it is optional, unless a table has that as a part of its name.
func resolve(ctx context.Context, in source.Source, place string, suffixed bool) (discover.Table, error) {
	if suffixed {
		if t, err := in.Resolve(ctx, place+lance.Suffix); err == nil && !t.Missing {
			return t, nil
		} else if lance.StoreDown(err) {
			return t, err
		}
	}
	return in.Resolve(ctx, place)
}

// namedInToolFolders returns the places in a catalog's tool folders that its rules spell out.
func (r *Reader) namedInToolFolders(c *catalog.Catalog) (named []string) {
	var patterns []string
	r.state.Read(func(l *job.Live) { patterns = rule.In(l, c.Name) })
	for _, pattern := range patterns {
		path, inside := strings.CutPrefix(rule.Spelled(pattern), c.Name+"/")
		if locator := uri.Below(c.Root, path); inside && discover.ToolFolderAround(c.Root, locator) != "" {
			named = append(named, locator)
		}
	}
	return named
}

// List finds the tables of a catalog at and below a locator, sorted by name; see [source.Source].
func (r *Reader) List(ctx context.Context, below job.Target, effort discover.Effort) ([]Found, error) {
	c, err := r.catalogOf(below)
	if err != nil {
		return nil, err
	}
	effort.Named = r.namedInToolFolders(c)
	listed, err := r.sourceOf(c).List(ctx, below.Locator, effort)
	all := r.catalogs()
	homeOf, claims := r.homes(ctx, all, below.Locator), r.claims(ctx, all)
	// Catalogs of an earlier release may spell one store in two ways.
	respelled := slices.ContainsFunc(all, func(other *catalog.Catalog) bool {
		spelled := uri.Scheme(other.Root)
		return spelled != uri.Scheme(below.Locator) && spelled != "file" && spelled != ""
	})
	found := make([]Found, 0, len(listed.Tables))
	for _, t := range listed.Tables {
		if why := claims.elsewhere(c, t.Locator); why.Code != "" && c.HasExternalTables() {
			name := catalog.NameIn(c, t.Place())
			listed.Strays = append(listed.Strays, source.Stray{Name: name, Locator: c.NameLocator(name), Why: why})
			continue
		}
		home, links := homeOf(t)
		f := Found{Target: job.TargetAs(all, t.Locator, t.Alias), Alias: t.Alias, Aside: t.Aside, Doubt: t.Doubt, Managed: t.Managed, links: slices.Concat(links, t.Names)}
		f.links = append(f.links, claims.otherNames(f.Locator, f.Catalog)...)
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
