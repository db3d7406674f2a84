package namespace

import (
	"cmp"
	"context"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/rest"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// table is one name in a REST catalog, and where it leads.
type table struct {
	rest.Table
	name     string        // CATALOG/NAME
	alias    string        // see [discover.Table]
	locator  string        // empty if the location is unusable
	identity string        // the same for all spellings of the locator
	unusable reason.Reason // why the table cannot go by this name; zero: it can

	described time.Time // in a listing
}

func (t table) target() job.Target { return job.Target{Locator: t.locator, Name: t.name} }

// names returns its name, and the one that it may have had before a rename: that moves no file, and servers call a folder after
// its table. The guess can only keep a protection.
func (t table) names() []string {
	folder := strings.TrimSuffix(uri.UnescapePath(path.Base(t.locator)), lance.Suffix)
	return slices.Compact([]string{t.name, path.Dir(t.name) + "/" + safetext.WithoutControls(folder)})
}

func identityOf(ctx context.Context, c *catalog.Catalog, locator string) string {
	return cmp.Or(tablefs.RealLocator(ctx, locator), catalog.Respell([]*catalog.Catalog{c}, locator))
}

// place relates a table to its catalog.
func (s *Source) place(ctx context.Context, described rest.Table) table {
	c := s.catalog
	id := strings.Join(described.ID, "/")
	t := table{Table: described, name: c.Name + "/" + safetext.WithoutControls(id), alias: uri.Below(c.Root, id+lance.Suffix)}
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
	if root := tablefs.RealLocator(ctx, c.Root); root != "" && uri.Within(t.identity, root) {
		t.locator, _ = uri.Rebase(t.identity, root, c.Root)
	} else if mayLieIn(c, t.identity) {
		t.locator = t.identity
	}
	_, malformed := uri.Parse(t.alias)
	switch {
	case !s.has(t.locator):
		t.unusable = s.outside(t.locator)
	case malformed != nil, slices.Contains(t.ID, ""), strings.Count(id, "/") >= len(t.ID):
		t.unusable = reason.TableSkipped.With("its name cannot be a part of a path").Then(remedy.Do("rename it, or submit jobs for " + t.locator))
	}
	return t
}

// has reports whether a table at a locator gets jobs. Without the operator's leave, a namespace cannot direct workers and
// their credentials out of the root.
func (s *Source) has(locator string) bool {
	return strings.HasPrefix(locator, s.catalog.Root+"/") && !catalog.IsHTTP(locator) || mayLieIn(s.catalog, locator)
}

// mayLieIn reports whether a catalog follows its namespace to a locator. A namespace on another machine cannot mean this
// one's disk.
func mayLieIn(c *catalog.Catalog, locator string) bool {
	if at, inStore := storage.Parse(locator); inStore {
		return c.Follows() && at.Path != ""
	}
	service, err := url.Parse(c.REST())
	return c.Follows() && uri.Scheme(locator) == uri.SchemeFile && err == nil && storage.Loopback(service.Hostname())
}

func (s *Source) outside(locator string) reason.Reason {
	why := reason.TableSkipped.Withf("it is at %s, outside of the catalog's root", locator)
	if _, inStore := storage.Parse(locator); inStore && !s.catalog.Follows() {
		return why.Then(remedy.Run("take in all tables of the REST catalog with",
			remedy.Lancemaster("catalog", "update", s.catalog.Name, "--option", catalog.OptionRESTFollow+"=true")))
	}
	return why.Then(remedy.Do("create a catalog for that place with the same " + catalog.OptionREST))
}

// merge makes one table of all that a catalog has registered at a locator. The first usable name counts.
func merge(locator string, names []table) discover.Table {
	t := discover.Table{Locator: locator, Aside: reason.TableSkipped.With("its REST catalog does not list it")}
	for _, n := range slices.Backward(names) {
		t.Managed = t.Managed || n.Managed
		if n.unusable.Code == "" {
			t.Alias = n.alias
			t.Aside = reason.Reason{}
			t.Link = n.identity != locator
			t.Names = append(t.Names, n.names()...)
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

func (s *Source) describeID(ctx context.Context, id []string) (table, error) {
	described, err := s.client.Describe(ctx, id)
	return s.place(ctx, described), err
}

// Describe asks for each name of the table.
func (s *Source) Describe(ctx context.Context, locator string) (discover.Table, error) {
	names, err := s.registered(ctx, locator, recent(time.Now()))
	return merge(locator, names), err
}

// Resolve fails for an unknown name, or a folder of that name would be taken for the table.
func (s *Source) Resolve(ctx context.Context, alias string) (discover.Table, error) {
	name := catalog.NameIn(s.catalog, alias)
	asked := time.Now()
	t, err := s.describeID(ctx, strings.Split(name, "/")[1:])
	switch {
	case err != nil && !s.lacks(ctx, alias, err):
		return discover.Table{}, err
	case t.Location == "":
		return discover.Table{}, &lance.Error{Code: lance.DatasetMissing, Dataset: name, Reason: "its REST catalog has no such table"}
	case t.unusable.Code != "":
		return discover.Table{}, &lance.Error{Code: lance.DatasetMissing, Dataset: name, Reason: t.unusable.Detail, Step: t.unusable.Step}
	}
	names, err := s.registered(ctx, t.locator, since(asked))
	if err != nil {
		return discover.Table{}, err
	}
	if !slices.ContainsFunc(names, func(n table) bool { return n.alias == t.alias }) { // a second name that the cache lacks
		l := s.await(ctx, since(asked))
		names = l.known[t.identity]
		err = l.err
	}
	return merge(t.locator, names), err
}

// lacks reports whether a name that the server refuses to describe is in no listing. Servers answer 400 for the ID of a namespace.
func (s *Source) lacks(ctx context.Context, alias string, refusal error) bool {
	if lance.StoreDown(refusal) || lance.AccessDenied(refusal) {
		return false
	}
	l := s.await(ctx, recent(time.Now()))
	return l.err == nil && !slices.ContainsFunc(l.tables, func(t table) bool { return t.alias == alias })
}

// List gives a stray a URL for its locator, since to set its location aside would hit the table under its other name.
func (s *Source) List(ctx context.Context, below string, effort discover.Effort) (found source.Listing, _ error) {
	c := s.catalog
	fresh := recent(time.Now())
	fresh.routine = effort.Routine
	l := s.await(ctx, fresh)
	if effort.Namespaces != nil {
		for _, id := range l.namespaces {
			effort.Namespaces([]string{uri.Below(c.Root, strings.Join(id, "/"))})
		}
	}
	for _, t := range l.tables {
		if !uri.Within(t.alias, below) && !uri.Within(t.locator, below) || s.isEmpty(ctx, t) {
			continue
		}
		table := merge(t.locator, l.known[t.identity])
		if t.unusable.Code == "" && table.Place() == t.alias {
			found.Tables = append(found.Tables, table)
			continue
		}
		found.Strays = append(found.Strays, source.Stray{
			Name: t.name, Locator: c.NameLocator(t.name),
			Why: t.unusable.Or(source.AnotherName(catalog.NameIn(c, table.Place()))),
		})
	}
	// A rule learns here that its own table was deregistered.
	if len(found.Tables) == 0 && l.err == nil && below != c.Root && s.open(ctx, job.Target{Locator: below}) == nil {
		found.Tables = append(found.Tables, merge(below, nil))
	}
	return found, l.err
}

// isEmpty reports whether the store confirms that a name which is only declared, or has another format, leads to no Lance table.
func (s *Source) isEmpty(ctx context.Context, t table) bool {
	return t.MayBeEmpty && t.unusable.Code == "" && lance.CodeOf(s.open(ctx, t.target())) == lance.DatasetMissing
}

// open returns nil if the store shows a table.
func (s *Source) open(ctx context.Context, target job.Target) error {
	access, err := s.Access(ctx, target, source.Cached)
	if err == nil {
		_, err = s.env.Reader.Open(ctx, target.Locator, access.Options)
	}
	return err
}
