package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// TableNames is one page of the tables in a catalog, by name.
type TableNames struct {
	Tables []string `json:"tables" doc:"names below the catalog, or below the folder"`
	Next   string   `json:"next_page_token,omitzero" doc:"give it as page_token to read on; missing on the last page"`

	Namespaces []string         `json:"namespaces,omitzero" doc:"those at and below the folder that a directory namespace has registered, also empty ones; from the root"`
	Skipped    []report.Skipped `json:"skipped,omitzero" doc:"tables and folders that rules leave alone, and why; on the first page"`
}

// complete reports whether the names are all. A skipped folder ends with a slash.
func (n *TableNames) complete() bool {
	return n.Next == "" && !slices.ContainsFunc(n.Skipped, func(s report.Skipped) bool { return strings.HasSuffix(s.Table, "/") })
}

type tablesQuery struct {
	Name      string `path:"name"`
	Folder    string `query:"folder" doc:"only tables in this folder"`
	Deep      bool   `query:"deep" doc:"also tables in folders below"`
	Limit     int    `query:"limit" minimum:"1" maximum:"10000" default:"1000"`
	PageToken string `query:"page_token"`
}

func (s *Server) catalogTables(ctx context.Context, in *tablesQuery) (TableNames, error) {
	cat, err := s.getCatalog(ctx, &catalogName{in.Name})
	if err != nil {
		return TableNames{}, err
	}
	if cat.Root == "" {
		return TableNames{}, refused(refuse.New(refuse.CodeInvalid, fmt.Sprintf("catalog %q has no root, so its tables have no names", in.Name), remedy.Run("give it one with", remedy.Lancemaster("catalog", "update", in.Name, "--root", "ROOT"))))
	}
	below := cat.Root
	if in.Folder != "" {
		below = uri.Below(below, in.Folder)
	}
	if below, err = uri.Normalize(below); err != nil {
		return TableNames{}, err
	}
	out, effort := TableNames{Tables: []string{}}, discover.Thorough()
	effort.Namespaces = out.namespacesBelow(cat.Root, below)
	found, err := s.cfg.List(ctx, job.Target{Catalog: in.Name, Locator: below}, effort)
	if err != nil && len(found) == 0 {
		return TableNames{}, admission.DatasetRefusal(err)
	}
	if scope(ctx) != "" {
		found = visible(found, s.sees(ctx))
		out.Namespaces = nil // those with a table of the caller's follow from its name
	}
	slices.Sort(out.Namespaces)
	own := []*catalog.Catalog{&cat.Catalog} // the tables of a catalog inside it have a name here, too
	folder := in.Name + uri.UnescapePath(strings.TrimPrefix(below, cat.Root)) + "/"
	for _, f := range found {
		f.Target = namedIn(&cat.Catalog, f)
		name, inside := strings.CutPrefix(f.FullName(own), folder)
		if inside && f.Named() && (in.Deep || !strings.Contains(name, "/")) && name > in.PageToken {
			out.Tables = append(out.Tables, name)
		}
		if f.Aside.Code != "" && in.PageToken == "" && len(out.Skipped) < in.Limit {
			out.Skipped = append(out.Skipped, report.SkippedOf(own, f))
		}
	}
	if err != nil {
		out.Skipped = append(out.Skipped, report.Skip(folder, below, report.NotAllFound(report.ReasonOf(err))))
	}
	slices.Sort(out.Tables)
	if len(out.Tables) > in.Limit {
		out.Tables = out.Tables[:in.Limit]
		out.Next = out.Tables[in.Limit-1]
	}
	return out, nil
}

// namedIn returns a table under the name that a catalog gives it. One that leads elsewhere, or nowhere, keeps its name.
func namedIn(c *catalog.Catalog, f tables.Found) job.Target {
	if uri.Within(f.Locator, c.Root) && (f.Name == "" || f.Alias != "") {
		return job.TargetAs([]*catalog.Catalog{c}, f.Locator, f.Alias)
	}
	return f.Target
}

// visible leaves out the tables that a limited caller may not see, and those that are set aside: the reason may name another.
func visible(found []tables.Found, sees func(job.Target) bool) []tables.Found {
	return slices.DeleteFunc(found, func(f tables.Found) bool { return !sees(f.Target) || f.Aside.Code != "" && !f.Managed })
}

// namespacesBelow returns what collects the namespaces at and below a folder, for many at once.
func (n *TableNames) namespacesBelow(root, below string) func(folders []string) {
	var mu sync.Mutex
	return func(folders []string) {
		mu.Lock()
		defer mu.Unlock()
		for _, f := range folders {
			if uri.Within(f, below) {
				n.Namespaces = append(n.Namespaces, uri.UnescapePath(strings.TrimPrefix(f, root+"/")))
			}
		}
	}
}
