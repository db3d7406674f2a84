package flow

import (
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/local"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// selection is the tables that an argument stands for. None of them is read, as they may be damaged.
type selection struct {
	*Session
	arg string
}

// findMaster connects to the master of the argument's folder. Names, and what is not on this machine, need one that runs.
func (s *selection) findMaster(ctx context.Context) (err error) {
	if s.arg == "" {
		return exit.Usagef("TABLES is empty; name a table, or a folder of tables")
	}
	if s.arg, err = api.LocalPath(s.arg); err != nil {
		return err
	}
	if s.Remote.Named() {
		return s.Dial()
	}
	if !local.IsFolder(s.arg) && local.IsFolder(s.arg+lance.Suffix) {
		s.arg += lance.Suffix
	}
	path := s.arg
	if IsPattern(path) && !local.IsFolder(path) {
		parts := strings.Split(path, "/")
		path = strings.Join(parts[:max(slices.IndexFunc(parts, IsPattern), 0)], "/")
	}
	if !uri.IsAddress(path) && !local.IsFolder(path) {
		if s.Options.Data != "" {
			return exit.Usagef("there is no folder %s; with --data, give a path or a URI", s.arg)
		}
		if !local.Listens(ctx, local.DefaultAddress) {
			return exit.Usagef("there is no folder %s, and no master at %s that could know it as a name; give a path or a URI, or a master with --addr", s.arg, local.DefaultAddress)
		}
		return s.Dial()
	}
	if err := s.Enter(ctx, path); err != nil {
		return err
	}
	return s.FindMaster(ctx)
}

// tables returns one table as the master takes it, or else all that there are in a folder or that fit a pattern.
func (s *selection) tables(ctx context.Context) (tables []TableOutcome, single bool, err error) {
	one := func(name string, err error) ([]TableOutcome, bool, error) {
		return []TableOutcome{{Table: name, Submitted: api.Submitted{Outcome: outcomeNotStarted}}}, true, err
	}
	names := Namer(s.Master)
	names.Exact = true
	if IsPattern(s.arg) && !local.IsFolder(s.arg) {
		pattern, err := names.Wildcard(ctx, s.arg)
		if err == nil {
			tables, err = matchingTables(ctx, s.Master, pattern, s.arg)
		}
		return tables, false, err
	}
	if s.Folder == "" {
		if err := s.enterIfServed(ctx, names); err != nil {
			return nil, false, err
		}
	}
	switch {
	case s.Folder == "":
		return one(names.Table(ctx, s.arg))
	case s.IsTable():
		return one(string(s.Folder), nil)
	case s.InToolFolder():
		tables, err = s.listHere(ctx)
		return tables, false, err
	}
	tables, err = listTables(ctx, s.Master, s.Catalog.Name, func(table string) bool { return strings.HasPrefix(table, s.Name()+"/") })
	switch {
	case err != nil || len(tables) > 0:
		return tables, false, err
	case s.Own == nil && s.Name() != s.Catalog.Name: // it may be a table that this machine cannot see
		return one(string(s.Folder), nil)
	}
	return nil, false, s.Folder.NoTables()
}

// listHere lists the session's folder without the master, whose listing leaves it out.
func (s *selection) listHere(ctx context.Context) (tables []TableOutcome, _ error) {
	found, err := discover.NewFinder(new(inspect.Reader)).List(ctx, s.Catalog.Root, string(s.Folder), nil, discover.Thorough())
	if err != nil {
		return nil, err
	}
	for _, t := range found {
		outcome := api.Submitted{Outcome: outcomeNotStarted}
		if t.Aside.Code != "" {
			outcome = api.Submitted{Outcome: outcomeSkipped, Detail: t.Aside.Text()}
		}
		tables = append(tables, TableOutcome{Table: t.Locator, Submitted: outcome})
	}
	if len(tables) == 0 {
		return nil, s.Folder.NoTables()
	}
	return tables, nil
}

// enterIfServed takes the argument for a folder if it is a path or a URI in one of the master's catalogs.
func (s *selection) enterIfServed(ctx context.Context, names *api.Namer) error {
	name, short, err := names.Short(ctx, s.arg)
	if err != nil || !uri.IsAddress(name) && (!short || !local.IsFolder(name)) {
		return err
	}
	locator, err := local.Locator(name)
	if err != nil {
		return err
	}
	s.Folder = local.Folder(locator)
	if _, err := s.FindCatalog(ctx); err != nil {
		return err
	}
	if s.Catalog.Name == "" {
		s.Folder = ""
	}
	return nil
}

// matchingTables lists the tables that fit a pattern, which the user has written as arg.
func matchingTables(ctx context.Context, c *client.Client, pattern, arg string) ([]TableOutcome, error) {
	checked, refusal := rule.Check(rule.Rule{Tables: pattern})
	if refusal != nil {
		return nil, exit.Usagef("%q is no pattern like 'lake/**' or 'lake/logs_*', with ** at most once", arg)
	}
	catalog, _, _ := strings.Cut(pattern, "/")
	tables, err := listTables(ctx, c, catalog, func(name string) bool { return rule.For([]*rule.Rule{&checked}, name) != nil })
	if err == nil && len(tables) == 0 {
		err = exit.With(exit.Failed, "no table fits %s", pattern).
			Next("see their names with", remedy.Lancemaster("catalog", "tables", catalog)...)
	}
	return tables, err
}

// listTables lists some tables of a catalog by name, with those that are set aside and the folders that could not be listed.
func listTables(ctx context.Context, c *client.Client, catalog string, fits func(name string) bool) (tables []TableOutcome, _ error) {
	list, err := c.AllTables(ctx, catalog)
	if err != nil {
		return nil, err
	}
	aside := map[string]bool{}
	for _, s := range list.Skipped {
		aside[s.Table] = true
		switch {
		case strings.HasSuffix(s.Table, "/"): // the listing has a gap
			tables = append(tables, TableOutcome{Table: s.Table, Submitted: api.Submitted{Outcome: outcomeRefused, Detail: s.Reason}})
		case fits(s.Table):
			tables = append(tables, TableOutcome{Table: s.Table, Submitted: api.Submitted{Outcome: outcomeSkipped, Detail: s.Reason}})
		}
	}
	for _, name := range list.Tables {
		if name = catalog + "/" + name; fits(name) && !aside[name] {
			tables = append(tables, TableOutcome{Table: name, Submitted: api.Submitted{Outcome: outcomeNotStarted}})
		}
	}
	slices.SortFunc(tables, func(x, y TableOutcome) int { return strings.Compare(x.Table, y.Table) })
	return tables, nil
}

// Namer resolves arguments, which may also be paths on this machine.
func Namer(c *client.Client) *api.Namer { return &api.Namer{Master: c, Local: true} }

// IsPattern reports whether an argument stands for many tables.
func IsPattern(s string) bool { return (&rule.Rule{Tables: s}).Pattern() }
