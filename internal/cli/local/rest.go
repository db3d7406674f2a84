package local

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/source/namespace"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// The URL of a REST catalog stands for a folder. Its namespaces and tables are below it, as URL/shop/orders.lance.

// IsURL reports whether the folder is a REST catalog, or something in one.
func (f Folder) IsURL() bool { return catalog.IsHTTP(string(f)) }

// CheckFor refuses options for a folder that takes none.
func (o Options) CheckFor(f Folder) error {
	if len(o.Catalog) > 0 && !f.IsURL() {
		return exit.Usagef("--option is for the URL of a REST catalog, which begins with https:// or http://; for %s, the credentials and the endpoint are those of the environment", f)
	}
	return nil
}

// service returns the URL of the REST catalog that a folder is in: the one that the options name, or else the folder itself.
func (o Options) service(f Folder) Folder {
	named, _ := uri.Normalize((&catalog.Catalog{Options: o.Catalog}).REST()) // a malformed one is refused with the catalog
	if named != "" && uri.Within(string(f), named) {
		return Folder(named)
	}
	return f
}

// FindService asks where the catalog's URL ends in the session's folder, unless an option tells. That takes the key, so
// without options only a journal or a master knows.
func (s *Session) FindService(ctx context.Context) {
	_, deeper := s.Folder.Parent()
	if !s.Folder.IsURL() || !deeper || len(s.Options.Catalog) == 0 || s.Options.namesService() {
		return
	}
	for at, more := s.Folder, true; more; at, more = at.Parent() {
		c, refusal := catalog.OfREST("local", string(at), s.Options.Catalog)
		if refusal != nil {
			return // the catalog is refused later
		}
		found, err := namespace.Answers(ctx, dispatch.NewReferences(), c)
		if found && at != s.Folder {
			s.Options.Catalog = append(s.Options.Catalog, catalog.Option{Key: catalog.OptionREST, Value: string(at)})
			s.Flags = slices.Concat(s.Flags, []string{"--option", catalog.OptionREST + "=" + string(at)})
		}
		if found || err != nil {
			return
		}
	}
}

func (o Options) namesService() bool {
	return slices.ContainsFunc(o.Catalog, func(o catalog.Option) bool { return o.Key == catalog.OptionREST })
}

// RESTCatalog returns the catalog that the session's folder is in, as its options alone describe it. It is nil unless that is a URL.
func (s *Session) RESTCatalog() (*catalog.Catalog, error) {
	if !s.Folder.IsURL() {
		return nil, s.Options.CheckFor(s.Folder)
	}
	c, refusal := catalog.OfREST("local", string(s.Options.service(s.Folder)), s.Options.Catalog)
	if refusal != nil {
		return nil, exit.Usagef("%v", refusal)
	}
	return c, nil
}

// TableFlags are the flags of a command for one table. Without a journal, only an option tells where the catalog's URL ends.
func (s *Session) TableFlags() []string {
	if !s.Folder.IsURL() || s.Options.namesService() || s.Master != nil && !s.Temporary {
		return s.Flags
	}
	return slices.Concat(s.Flags, []string{"--option", catalog.OptionREST + "=" + s.Folder.String()})
}

// createCatalog returns the command that gives a master a catalog for the session's folder. Only references are repeated, since
// a value may be a secret.
func (s *Session) createCatalog() remedy.Command {
	create := remedy.Lancemaster("catalog", "create", "NAME", s.Options.service(s.Folder).String())
	for _, o := range s.Options.Catalog {
		if o.Key != catalog.OptionREST {
			create = create.With("--option", o.Key+"="+cmp.Or(o.Ref, "VALUE"))
		}
	}
	return create
}

// findRESTCatalog takes the catalog whose namespace the session's folder is in. It prefers one that has all its tables.
func (s *Session) findRESTCatalog(ctx context.Context, all []api.Catalog) {
	catalogs := make([]*catalog.Catalog, len(all))
	for i := range all {
		catalogs[i] = &all[i].Catalog
	}
	c, name := catalog.ByURL(catalogs, string(s.Folder))
	if c == nil {
		return
	}
	s.Catalog = all[slices.Index(catalogs, c)]
	if !s.Peeks {
		s.warnOfUnusedOptions(c)
	}
	s.Catalog.Root, _ = uri.Normalize(c.REST()) // names are taken from the root
	if name == "" || s.Folder.IsTable() {
		return
	}
	if _, err := s.Master.Inspect(ctx, api.Inspect{Table: name}); err == nil {
		s.Folder += lance.Suffix
	}
}

// warnOfUnusedOptions names those that differ from a running master's.
func (s *Session) warnOfUnusedOptions(c *catalog.Catalog) {
	for _, given := range s.Options.Catalog {
		if stored := c.Option(given.Key); given.Key != catalog.OptionREST && (stored.Value != given.Value || stored.Ref != given.Ref) {
			update := remedy.Lancemaster("catalog", "update", c.Name, "--option", given.Key+"="+cmp.Or(given.Ref, "VALUE"))
			s.Warn(remedy.Run("change it there with", update).After("the option " + given.Key + " is not used, since the master has its own"))
		}
	}
}

// PlaceOf returns where a table is, as a command takes it in place of a folder.
func (s *Session) PlaceOf(name, locator string) Folder {
	if below, own := strings.CutPrefix(name, s.Catalog.Name+"/"); own && s.Folder.IsURL() {
		return Folder(uri.Below(s.Catalog.Root, below+lance.Suffix))
	}
	return Folder(locator)
}
