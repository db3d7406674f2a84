package cli

import (
	"context"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const tablesHelp = `TABLES is the folder of a table, a folder of tables, a URI such as s3://lake/db, or a pattern in quotes, as
'~/tables/logs_*'. The command finds or starts a master as lancemaster run does, but makes no rule and starts no
maintenance. With a master that runs, TABLES may also be CATALOG/NAME, or a pattern like 'lake/**'.`

// selection is the tables that an argument stands for. None of them is read, as they may be damaged.
type selection struct {
	*folderSession
	arg string
}

// findMaster connects to the master of the argument's folder. Names, and what is not on this machine, need one that runs.
func (s *selection) findMaster(ctx context.Context) (err error) {
	if s.arg == "" {
		return usagef("TABLES is empty; name a table, or a folder of tables")
	}
	if s.arg, err = api.LocalPath(s.arg); err != nil {
		return err
	}
	if s.access.namesMaster() {
		s.master, err = s.dial()
		return err
	}
	if !isFolder(s.arg) && isFolder(s.arg+lance.Suffix) {
		s.arg += lance.Suffix
	}
	path := s.arg
	if isPattern(path) && !isFolder(path) {
		parts := strings.Split(path, "/")
		path = strings.Join(parts[:max(slices.IndexFunc(parts, isPattern), 0)], "/")
	}
	if !uri.IsAddress(path) && !isFolder(path) {
		if s.local.data != "" {
			return usagef("there is no folder %s; with --data, give a path or a URI", s.arg)
		}
		if !listens(ctx, defaultAddress) {
			return usagef("there is no folder %s, and no master at %s that could know it as a name; give a path or a URI, or a master with --addr", s.arg, defaultAddress)
		}
		s.master, err = s.dial()
		return err
	}
	if err := s.enter(ctx, path); err != nil {
		return err
	}
	return s.folderSession.findMaster(ctx)
}

// enter makes a folder or a table the session's.
func (s *folderSession) enter(ctx context.Context, path string) (err error) {
	if s.folder, err = s.folderArg(path); err != nil {
		return err
	}
	s.bare = !s.folder.isTable() && s.folder.isEmptyTable()
	if parent, ok := s.folder.parent(); ok && !s.folder.onDisk() && !s.folder.isTable() {
		t, err := new(lance.Reader).Resolve(ctx, string(parent), string(s.folder), nil)
		s.bare = err == nil && !t.Missing && t.Locator == string(s.folder) // a failure shows when the master lists it
	}
	return nil
}

// tables returns one table as the master takes it, or else all that there are in a folder or that fit a pattern.
func (s *selection) tables(ctx context.Context) (one string, many []tableOutcome, err error) {
	names := namer(s.master)
	names.Exact = true
	if isPattern(s.arg) && !isFolder(s.arg) {
		pattern, err := names.Wildcard(ctx, s.arg)
		if err != nil {
			return "", nil, err
		}
		many, err = matchingTables(ctx, s.master, pattern, s.arg)
		return "", many, err
	}
	if s.folder == "" {
		if err := s.enterIfServed(ctx, names); err != nil {
			return "", nil, err
		}
	}
	switch {
	case s.folder == "":
		one, err = names.Table(ctx, s.arg)
		return one, nil, err
	case s.isTable():
		return string(s.folder), nil, nil
	}
	name := s.catalog.Name + uri.UnescapePath(strings.TrimPrefix(string(s.folder), s.catalog.Root))
	many, err = listTables(ctx, s.master, s.catalog.Name, func(table string) bool { return strings.HasPrefix(table, name+"/") })
	switch {
	case err != nil || len(many) > 0:
		return "", many, err
	case s.own == nil && name != s.catalog.Name: // it may be a table that this machine cannot see
		return string(s.folder), nil, nil
	}
	return "", nil, &statusError{status: exitFailed, message: "there is no Lance table at or below " + s.folder.String(), next: "check the folder"}
}

// enterIfServed takes the argument for a folder if it is a path or a URI in one of the master's catalogs.
func (s *selection) enterIfServed(ctx context.Context, names *api.Namer) error {
	name, short, err := names.Short(ctx, s.arg)
	if err != nil || !uri.IsAddress(name) && (!short || !isFolder(name)) {
		return err
	}
	locator, err := scanLocator(name)
	if err != nil {
		return err
	}
	s.folder = folder(locator)
	if _, err := s.use(ctx, s.master); err != nil {
		return err
	}
	if s.catalog.Name == "" {
		s.folder = ""
	}
	return nil
}

// matchingTables lists the tables that fit a pattern, which the user has written as arg.
func matchingTables(ctx context.Context, c *client.Client, pattern, arg string) ([]tableOutcome, error) {
	checked, refusal := rule.Check(rule.Rule{Tables: pattern})
	if refusal != nil {
		return nil, usagef("%q is no pattern like 'lake/**' or 'lake/logs_*', with ** at most once", arg)
	}
	catalog, _, _ := strings.Cut(pattern, "/")
	tables, err := listTables(ctx, c, catalog, func(name string) bool { return rule.For([]*rule.Rule{&checked}, name) != nil })
	if err == nil && len(tables) == 0 {
		err = &statusError{status: exitFailed, message: "no table fits " + pattern, next: "see their names with: lancemaster catalog tables " + safetext.Quoted(catalog)}
	}
	return tables, err
}

// listTables lists some tables of a catalog by name, with those that are set aside and the folders that could not be listed.
func listTables(ctx context.Context, c *client.Client, catalog string, fits func(name string) bool) (tables []tableOutcome, _ error) {
	list, err := c.AllTables(ctx, catalog)
	if err != nil {
		return nil, err
	}
	aside := map[string]bool{}
	for _, s := range list.Skipped {
		switch aside[s.Table] = true; {
		case strings.HasSuffix(s.Table, "/"): // the listing has a gap
			tables = append(tables, tableOutcome{Table: s.Table, Submitted: api.Submitted{Outcome: outcomeRefused, Detail: s.Reason}})
		case fits(s.Table):
			tables = append(tables, tableOutcome{Table: s.Table, Submitted: api.Submitted{Outcome: outcomeSkipped, Detail: s.Reason}})
		}
	}
	for _, name := range list.Tables {
		if name = catalog + "/" + name; fits(name) && !aside[name] {
			tables = append(tables, tableOutcome{Table: name, Submitted: api.Submitted{Outcome: outcomeNotStarted}})
		}
	}
	slices.SortFunc(tables, func(x, y tableOutcome) int { return strings.Compare(x.Table, y.Table) })
	return tables, nil
}
