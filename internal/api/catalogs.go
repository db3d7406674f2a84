package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
)

var lookAtCatalogs = remedy.Run("look at the catalogs before asking again", remedy.Lancemaster("catalog", "list"))

func (s *Server) registerCatalogs() {
	register(s, operation{id: "list-catalogs", method: http.MethodGet, path: "/catalogs", role: authz.RoleRead, access: reads, scoped: true,
		summary: "List catalogs"}, s.listCatalogs)
	register(s, operation{id: "get-catalog", method: http.MethodGet, path: "/catalogs/{name}", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show a catalog"}, s.getCatalog)
	register(s, operation{id: "put-catalog", method: http.MethodPut, path: "/catalogs/{name}", role: authz.RoleOperate, access: writes,
		summary: "Create or change a catalog", lost: lookAtCatalogs}, s.putCatalog)
	register(s, operation{id: "remove-catalog", method: http.MethodDelete, path: "/catalogs/{name}", role: authz.RoleOperate, access: writes,
		summary: "Remove a catalog that no open job uses", lost: lookAtCatalogs}, s.removeCatalog)
	register(s, operation{id: "check-catalog", method: http.MethodGet, path: "/catalogs/{name}/check", role: authz.RoleRead, access: reads,
		summary: "Try the access to a catalog's root, and check its options"}, s.checkCatalog)
	register(s, operation{id: "list-catalog-tables", method: http.MethodGet, path: "/catalogs/{name}/tables", role: authz.RoleRead, access: reads, scoped: true, walks: true,
		summary: "List the tables in a catalog, or in a folder of it"}, s.catalogTables)
	register(s, operation{id: "inspect-table", method: http.MethodGet, path: "/tables/inspect", role: authz.RoleRead, access: reads, scoped: true,
		summary: "Show a table's columns and indexes"}, s.inspect)
}

func viewCatalog(l *job.Live, c *catalog.Catalog) Catalog {
	return Catalog{Catalog: *c, OpenJobs: l.OpenInCatalog(c.Name), UnresolvedJobs: l.UnresolvedInCatalog(c.Name)}
}

func (s *Server) listCatalogs(ctx context.Context, _ *struct{}) (Catalogs, error) {
	out := Catalogs{Catalogs: []Catalog{}}
	s.cfg.State.Read(func(l *job.Live) {
		for _, c := range l.Catalogs() {
			if scope(ctx).HasCatalog(c.Name) {
				out.Catalogs = append(out.Catalogs, viewCatalog(l, c))
			}
		}
	})
	return out, nil
}

type catalogName struct {
	Name string `path:"name"`
}

func (s *Server) getCatalog(ctx context.Context, in *catalogName) (out Catalog, err error) {
	err = refused(refuse.New(refuse.CodeNotFound, fmt.Sprintf("there is no catalog %.128q", in.Name), remedy.Run("list them with", remedy.Lancemaster("catalog", "list"))))
	s.cfg.State.Read(func(l *job.Live) {
		if c := l.Catalog(in.Name); c != nil && in.Name != "" && scope(ctx).HasCatalog(c.Name) {
			out, err = viewCatalog(l, c), nil
		}
	})
	return out, err
}

type catalogBody struct {
	Name     string `path:"name"`
	Revision int64  `query:"expected_revision" doc:"the revision that is changed; missing or 0: the catalog is new"`
	Body     CatalogBody
}

// CatalogBody is what a caller says of a catalog.
type CatalogBody struct {
	Root      string            `json:"root,omitzero" doc:"the folder or address that its tables are below, or the URL of a Lance REST namespace"`
	Store     string            `json:"store,omitzero" doc:"catalogs with the same store identity share their locks; missing: derived from the endpoint"`
	Options   []catalog.Option  `json:"options,omitzero" doc:"how the store is reached; secrets only as references, which only an admin may introduce"`
	Refresher catalog.Refresher `json:"refresher,omitzero" doc:"what is notified of a changed table"`
}

// CatalogOf is a catalog's body.
func CatalogOf(c catalog.Catalog) CatalogBody {
	return CatalogBody{Root: c.Root, Store: c.Store, Options: c.Options, Refresher: c.Refresher}
}

func (s *Server) putCatalog(ctx context.Context, in *catalogBody) (out Catalog, err error) {
	cat := catalog.Catalog{Name: in.Name, Root: in.Body.Root, Store: in.Body.Store, Options: in.Body.Options, Refresher: in.Body.Refresher}
	if err := s.permitCatalog(ctx, &cat, in.Revision); err != nil {
		return out, err
	}
	var all []*catalog.Catalog
	s.cfg.State.Read(func(l *job.Live) { all = l.Catalogs() })
	if s.cfg.CompleteCatalog != nil {
		if err := s.cfg.CompleteCatalog(ctx, &cat); err != nil {
			return out, admission.DatasetRefusal(err)
		}
	}
	if refusal := cat.NormalizeDynamoDB(); refusal != nil {
		return out, refusal
	}
	cat.NormalizeStore(all)
	slices.SortFunc(cat.Options, byKey)
	answer, err := s.cfg.Journal.Propose(ctx, job.PutCatalog{Header: s.header(ctx), Expected: in.Revision, Catalog: cat})
	if err != nil {
		return out, err
	}
	s.cfg.State.Read(func(l *job.Live) { out = viewCatalog(l, answer.Catalog) })
	return out, nil
}

func byKey(x, y catalog.Option) int { return strings.Compare(x.Key, y.Key) }

func (s *Server) removeCatalog(ctx context.Context, in *catalogName) (Catalog, error) {
	answer, err := s.cfg.Journal.Propose(ctx, job.RemoveCatalog{Header: s.header(ctx), Catalog: in.Name})
	if err != nil {
		return Catalog{}, err
	}
	return Catalog{Catalog: *answer.Catalog}, nil
}
