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
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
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
	links []string // its names by other links, and in a REST catalog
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

func (r *Reader) catalogs() (all []*catalog.Catalog) {
	r.state.Read(func(l *job.Live) { all = l.Catalogs() })
	return all
}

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
	if home != t.Locator || !named {
		if t, err = r.describe(ctx, all, home); err != nil {
			return Found{}, err
		}
		if home != locator && catalog.Above(all, home) != nil {
			in = "" // it is about the address as it was given
		}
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
	if c := catalog.Above(all, locator); c != nil && c.REST() != "" {
		return r.resolveREST(ctx, all, c, locator)
	}
	return r.look(ctx, all, locator, r.finder.Resolve)
}

// describe says what the table at a locator is called, and whether it is set aside.
func (r *Reader) describe(ctx context.Context, all []*catalog.Catalog, locator string) (discover.Table, error) {
	if c := catalog.Above(all, locator); c != nil && c.REST() != "" {
		names, err := r.registered(ctx, c, locator, recent(time.Now()))
		return merge(locator, names), err
	}
	return r.look(ctx, all, locator, r.finder.Describe)
}

// look asks the store about a locator, if that is below a catalog's root.
func (r *Reader) look(
	ctx context.Context, all []*catalog.Catalog, locator string, ask func(ctx context.Context, root, locator string, options map[string]string) (discover.Table, error),
) (discover.Table, error) {
	c := catalog.Above(all, locator)
	if c == nil {
		return discover.Table{Locator: locator}, nil
	}
	_, options, err := r.options(ctx, job.Target{Catalog: c.Name, Locator: locator})
	if err != nil {
		return discover.Table{}, err
	}
	return ask(ctx, c.Root, locator, options)
}

// List finds the tables of a catalog at and below a locator, sorted by name; see [discover.Finder.List].
func (r *Reader) List(ctx context.Context, below job.Target, effort discover.Effort) ([]Found, error) {
	c, options, err := r.options(ctx, below)
	if err != nil {
		return nil, err
	}
	root := below.Locator
	if c != nil && c.Root != "" && uri.Within(below.Locator, c.Root) {
		root = c.Root
	}
	var listed []discover.Table
	var skipped []Found
	if c != nil && c.REST() != "" {
		listed, skipped, err = r.listREST(ctx, c, below.Locator, effort)
	} else {
		listed, err = r.finder.List(ctx, root, below.Locator, options, effort)
		err = cmp.Or(checkRoot(c), err)
	}
	all := r.catalogs()
	homeOf := r.homes(ctx, all, below.Locator)
	// Catalogs of an earlier release may spell one store in two ways.
	respelled := slices.ContainsFunc(all, func(other *catalog.Catalog) bool {
		spelled := uri.Scheme(other.Root)
		return spelled != uri.Scheme(root) && spelled != "file" && spelled != ""
	})
	found := make([]Found, 0, len(listed))
	for _, t := range listed {
		home, links := homeOf(t)
		f := Found{Target: job.TargetAs(all, t.Locator, t.Alias), Alias: t.Alias, Aside: t.Aside, Doubt: t.Doubt, Managed: t.Managed, links: slices.Concat(links, t.Names)}
		if respelled {
			home = catalog.Respell(all, home)
		}
		switch {
		case c != nil && t.Locator == c.Root:
			f.Catalog = c.Name
			f.Aside = reason.TableSkipped.With("it is the root of its catalog, and so has no name").Then(remedy.Do("make the folder around it the root"))
		case home != t.Locator && !t.Managed && (t.Aside.Code == "" || t.Link):
			f.Aside = anotherName(catalog.TableName(all, home))
			f.Duplicate = t.Aside.Code == ""
		}
		found = append(found, f)
	}
	return append(found, skipped...), err
}

func anotherName(of string) reason.Reason {
	return reason.TableSkipped.Withf("it is another name of %s, which rules go by", of)
}
