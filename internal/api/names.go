package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// LocalPath makes a path absolute: the master has another working directory and another home.
func LocalPath(s string) (string, error) {
	switch first, rest, _ := strings.Cut(s, "/"); first {
	case ".", "..":
		return filepath.Abs(s)
	case "~": // in quotes, after = or in a file, no shell has expanded it
		home, err := os.UserHomeDir()
		return filepath.Join(home, rest), err
	}
	return s, nil
}

// NameError says that a name has no meaning, or several.
type NameError string

func (e NameError) Error() string { return string(e) }

// Namer finds out which tables a user means. CATALOG/NAME means that, whatever files there are. A name that fits no table is
// passed on, so that the call that gets it says what is wrong.
type Namer struct {
	Master interface {
		Catalogs(ctx context.Context) (Catalogs, error)
		AllTables(ctx context.Context, catalog string) (TableNames, error)
		Inspect(ctx context.Context, in Inspect) (Table, error)
		TableHealth(ctx context.Context, table string) (report.TableHealth, error)
	}
	Local bool // this process has the user's working directory, home and links, so a name may be a relative path
	Exact bool // what follows deletes something, so a name may leave out no folder

	catalogs []*catalog.Catalog // nil until they are needed
}

// Catalogs returns all catalogs, which it reads once.
func (n *Namer) Catalogs(ctx context.Context) ([]*catalog.Catalog, error) {
	err := n.load(ctx)
	return n.catalogs, err
}

func (n *Namer) load(ctx context.Context) error {
	if n.catalogs != nil {
		return nil
	}
	list, err := n.Master.Catalogs(ctx)
	if err != nil {
		return err
	}
	n.catalogs = []*catalog.Catalog{}
	for _, c := range list.Catalogs {
		n.catalogs = append(n.catalogs, &c.Catalog)
	}
	return nil
}

func (n *Namer) isCatalog(name string) bool {
	return slices.ContainsFunc(n.catalogs, func(c *catalog.Catalog) bool { return c.Name == name })
}

// named returns the catalogs whose tables have names.
func (n *Namer) named() (names []string) {
	for _, c := range n.catalogs {
		if c.Root != "" {
			names = append(names, c.Name)
		}
	}
	return names
}

// Short cleans an argument, and says whether it lacks a catalog and is no address.
func (n *Namer) Short(ctx context.Context, arg string) (name string, short bool, err error) {
	name = arg
	if n.Local {
		name, err = LocalPath(arg)
	}
	if err != nil || name == "" || uri.IsAddress(name) {
		return name, false, err
	}
	name = strings.TrimRight(name, "/")
	first, _, nested := strings.Cut(name, "/")
	err = n.load(ctx)
	return name, err == nil && (!nested || !n.isCatalog(first)), err
}

// Table returns what the master calls the table that an argument stands for.
func (n *Namer) Table(ctx context.Context, arg string) (string, error) {
	name, short, err := n.Short(ctx, arg)
	if !short {
		return name, err
	}
	found := n.direct(ctx, name)
	if len(found) == 0 {
		found = n.inFolders(ctx, name)
		if n.Exact && len(found) == 1 && strings.Count(found[0], "/") > 1+strings.Count(name, "/") {
			return "", NameError(fmt.Sprintf("there is no table %q; if you mean %s, write that", arg, found[0]))
		}
	}
	switch only := n.named(); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", ambiguous(arg, found)
	case len(only) == 1 && !strings.Contains(name, "/") && !n.isCatalog(name):
		return only[0] + "/" + name, nil
	}
	return name, ctx.Err()
}

func ambiguous(arg string, candidates []string) error {
	const few = 10
	list := strings.Join(candidates[:min(len(candidates), few)], ", ")
	if more := len(candidates) - few; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return NameError(fmt.Sprintf("%q is ambiguous; write one of: %s", arg, list))
}

// direct returns the tables with a name below a catalog's root or the working directory, each once. One that cannot be
// read counts: it may be the one that is meant.
func (n *Namer) direct(ctx context.Context, name string) (found []string) {
	var tried, locators []string
	for _, catalog := range n.named() {
		tried = append(tried, catalog+"/"+name)
	}
	for _, path := range []string{name, name + lance.Suffix} {
		if n.isFolder(filepath.Join(path, "_versions")) {
			if path, err := filepath.Abs(path); err == nil {
				tried = append(tried, path)
			}
		}
	}
	for _, table := range tried {
		t, err := n.Master.Inspect(ctx, Inspect{Table: table})
		p, _ := errors.AsType[*Problem](err)
		missing := p != nil && (p.Code == refuse.CodeDatasetMissing || p.Code == refuse.CodeInvalid) && !uri.IsAddress(table)
		if !missing && (err != nil || !slices.Contains(locators, t.Locator)) {
			found = append(found, table)
			locators = append(locators, t.Locator)
		}
	}
	return found
}

// inFolders returns the tables whose path ends with a name.
func (n *Namer) inFolders(ctx context.Context, name string) (found []string) {
	end := "/" + strings.TrimSuffix(name, lance.Suffix)
	for _, c := range n.catalogs {
		if c.Root == "" {
			continue
		}
		list, _ := n.Master.AllTables(ctx, c.Name) // direct has reached each catalog
		for _, table := range list.Tables {
			if strings.HasSuffix(uri.UnescapePath(c.Root)+"/"+table, end) {
				found = append(found, c.Name+"/"+table)
			}
		}
	}
	return found
}

func isPattern(s string) bool { return (&rule.Rule{Tables: s}).Pattern() }

// Pattern returns the pattern that an argument stands for, as rules have it. It may be for a table that is yet to come.
func (n *Namer) Pattern(ctx context.Context, arg string) (string, error) {
	if isPattern(arg) {
		return n.Wildcard(ctx, arg)
	}
	table, err := n.Table(ctx, arg)
	if err != nil {
		return "", err
	}
	return n.only(ctx, table)
}

// only returns the pattern for one table. Only the leader knows the name of a table that is given by its address, and
// whether a suffix is a part of a name.
func (n *Namer) only(ctx context.Context, table string) (string, error) {
	address := uri.IsAddress(table)
	pattern := strings.TrimSuffix(table, lance.Suffix)
	if !address && pattern == table {
		return pattern, nil
	}
	found, err := n.Master.TableHealth(ctx, table)
	switch {
	case err == nil && (address || found.Name == table):
		return rule.OnlyTable(found.Name), nil
	case address:
		return "", err
	}
	return pattern, nil
}

// Wildcard gives a pattern its catalog: the one above its folder, or the only one.
func (n *Namer) Wildcard(ctx context.Context, arg string) (string, error) {
	name, short, err := n.Short(ctx, arg)
	first, _, nested := strings.Cut(name, "/")
	switch {
	case err != nil:
		return "", err
	case uri.IsAddress(name):
		if pattern, err := n.only(ctx, name); err == nil { // a folder with a star in its name
			return pattern, nil
		}
		return n.below(ctx, name)
	case !short:
		return n.only(ctx, name)
	case nested && first != "**":
		if path, err := filepath.Abs(name); err == nil && n.isFolder(first) {
			return n.below(ctx, path)
		}
		return n.inOnlyCatalog(ctx, name), nil
	}
	var all []string
	for _, catalog := range n.named() {
		all = append(all, catalog+"/"+strings.TrimSuffix(name, lance.Suffix))
	}
	if len(all) > 1 {
		return "", ambiguous(arg, all)
	}
	return append(all, name)[0], nil
}

// inOnlyCatalog gives a pattern the only catalog, if that has its first folder. Else the first word is a misspelled catalog.
func (n *Namer) inOnlyCatalog(ctx context.Context, pattern string) string {
	only := n.named()
	if len(only) != 1 {
		return pattern
	}
	first, _, _ := strings.Cut(pattern, "/")
	list, _ := n.Master.AllTables(ctx, only[0]) // the master says what is wrong with the pattern
	if slices.ContainsFunc(list.Tables, func(table string) bool { return strings.HasPrefix(table, first+"/") }) {
		return only[0] + "/" + pattern
	}
	return pattern
}

func (n *Namer) isFolder(path string) bool {
	if !n.Local {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// below turns a pattern of addresses into one of names.
func (n *Namer) below(ctx context.Context, pattern string) (string, error) {
	if err := n.load(ctx); err != nil {
		return "", err
	}
	parts := strings.Split(strings.TrimRight(pattern, "/"), "/")
	star := max(slices.IndexFunc(parts, isPattern), 0)
	folders := []string{strings.Join(parts[:star], "/")}
	if n.isFolder(folders[0]) {
		if target, err := filepath.EvalSymlinks(folders[0]); err == nil {
			folders = append(folders, target)
		}
	}
	for _, folder := range folders {
		locator, err := uri.Normalize(folder)
		if c, name := catalog.ByURL(n.catalogs, locator); c != nil {
			return rule.OnlyTable(cmp.Or(name, c.Name)+"/") + strings.TrimSuffix(strings.Join(parts[star:], "/"), lance.Suffix), nil
		}
		if c := catalog.Above(n.catalogs, locator+"/"); err == nil && c != nil {
			name := rule.OnlyTable(c.Name + uri.UnescapePath(strings.TrimPrefix(locator, c.Root)) + "/")
			return name + strings.TrimSuffix(strings.Join(parts[star:], "/"), lance.Suffix), nil
		}
	}
	return "", NameError("the pattern is below no catalog's root; see: lancemaster catalog list")
}

// RulePattern is Pattern for the tables of a rule in a file or a request, where CATALOG/NAME is a pattern already.
func (n *Namer) RulePattern(ctx context.Context, tables string) (string, error) {
	name, short, err := n.Short(ctx, tables)
	if err == nil && (short || uri.IsAddress(name)) {
		return n.Pattern(ctx, tables)
	}
	return name, err
}
