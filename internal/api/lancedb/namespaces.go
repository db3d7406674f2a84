package lancedb

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// The namespaces are the catalogs, and in them each part of a table's name but the last.

// usualPage is how many names a page has if the client sets no limit, and longestPage how many our API gives at most.
const usualPage, longestPage = 1000, 10_000

// noNamespaceError says that an id leads nowhere. Our own API has no code for that.
type noNamespaceError struct{ detail string }

func (e noNamespaceError) Error() string { return e.detail }

// catalogs are the names of those that have a place for tables, sorted.
func (c *call) catalogs() (names []string, err error) {
	all, err := ask[api.Catalogs](c, http.MethodGet, "/catalogs", nil, nil)
	for _, k := range all.Catalogs {
		if k.Root != "" {
			names = append(names, k.Name)
		}
	}
	slices.Sort(names)
	return names, err
}

// place returns the catalog and the name below it that the path is about. The catalog is the database that the client has
// opened, else the first part of the name. If there is only one catalog, it may be left out.
func (c *call) place() (catalog, name string, err error) {
	return c.placeOf(c.r.PathValue("id"))
}

func (c *call) placeOf(id string) (catalog, name string, err error) {
	name = c.nameOf(id)
	all, err := c.catalogs()
	if err != nil {
		return "", "", err
	}
	catalog = c.database
	if catalog == "" {
		first, rest, _ := strings.Cut(name, "/")
		if len(all) == 1 && first != all[0] {
			return all[0], name, nil
		}
		catalog, name = first, rest
	}
	if !slices.Contains(all, catalog) {
		return "", "", noNamespaceError{fmt.Sprintf("there is no catalog %.64q; connect to db://NAME, or write NAME$table, with one of: %s", catalog, strings.Join(all, ", "))}
	}
	return catalog, name, nil
}

// nameOf spells an id as our names are, and idOfName the other way.
func (c *call) nameOf(id string) string {
	return strings.Trim(strings.ReplaceAll(id, c.delimiter(), "/"), "/")
}

func (c *call) idOfName(name string) string { return strings.ReplaceAll(name, "/", c.delimiter()) }

// atRoot reports whether the path is about the namespace that has the catalogs.
func (c *call) atRoot() bool {
	return c.database == "" && strings.Trim(c.nameOf(c.r.PathValue("id")), "$") == ""
}

// table returns our name of the table in the path.
func (c *call) table() (string, error) {
	catalog, name, err := c.place()
	if _, none := errors.AsType[noNamespaceError](err); none && c.database == "" && !strings.Contains(c.nameOf(c.r.PathValue("id")), "/") {
		return "", &api.Problem{Code: refuse.CodeDatasetMissing, Detail: "the root namespace has no tables", Step: remedy.Do("name the table's catalog, as in lake$items")}
	}
	if strings.HasSuffix(name, lance.Suffix) { // or it would be taken for the suffix of the folder
		name += lance.Suffix
	}
	return catalog + "/" + name, err
}

// listing asks for a page of the names in a folder of a catalog.
type listing struct {
	catalog, folder string
	deep            bool
	limit           int
	token           string
}

// list returns no names for a folder that is not there.
func (c *call) list(l listing) (api.TableNames, error) {
	page, err := ask[api.TableNames](c, http.MethodGet, "/catalogs/"+url.PathEscape(l.catalog)+"/tables", url.Values{
		"folder": {l.folder}, "deep": {strconv.FormatBool(l.deep)}, "limit": {strconv.Itoa(l.limit)}, "page_token": {l.token},
	}, nil)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeDatasetMissing {
		return api.TableNames{}, nil
	}
	return page, err
}

// paging reads which page the client wants.
func (c *call) paging() (limit int, token string, err error) {
	query := c.r.URL.Query()
	limit = usualPage
	if text := query.Get("limit"); text != "" {
		if limit, err = strconv.Atoi(text); err != nil || limit < 1 {
			return 0, "", invalid("the limit is %.20q", text).
				Then(remedy.Do("give a whole number from 1"))
		}
	}
	return min(limit, longestPage), query.Get("page_token"), nil
}

// page is the answer with a page of names.
func page(of string, names []string, next string) map[string]any {
	out := map[string]any{of: append([]string{}, names...), "page_token": nil}
	if next != "" {
		out["page_token"] = next
	}
	return out
}

// checkFolder refuses a folder that no registry lists, and that has no table in or below it. In an object store, such a one does not exist.
func (c *call) checkFolder(catalog, folder string) error {
	if folder == "" {
		return nil
	}
	found, err := c.list(listing{catalog: catalog, folder: folder, deep: true, limit: 1})
	if err == nil && len(found.Tables)+len(found.Namespaces) == 0 {
		return noNamespaceError{fmt.Sprintf("catalog %s has no namespace %.200q", catalog, c.idOfName(folder))}
	}
	return err
}

func (c *call) namespaceExists(_ []byte) (any, error) {
	if c.atRoot() {
		_, err := c.catalogs() // which also asks who calls
		return struct{}{}, err
	}
	catalog, folder, err := c.place()
	if err != nil {
		return nil, err
	}
	return struct{}{}, c.checkFolder(catalog, folder)
}

func (c *call) describeNamespace(body []byte) (any, error) {
	_, err := c.namespaceExists(body)
	return map[string]any{"properties": struct{}{}}, err
}

func (c *call) listNamespaces(_ []byte) (any, error) {
	limit, token, err := c.paging()
	if err != nil {
		return nil, err
	}
	names, err := c.children()
	names = slices.DeleteFunc(names, func(name string) bool { return name <= token })
	if len(names) > limit {
		return page("namespaces", names[:limit], names[limit-1]), err
	}
	return page("namespaces", names, ""), err
}

// children are the namespaces in that of the path, sorted.
func (c *call) children() (names []string, err error) {
	if c.atRoot() {
		return c.catalogs()
	}
	l := listing{deep: true, limit: longestPage}
	if l.catalog, l.folder, err = c.place(); err != nil {
		return nil, err
	}
	for {
		found, err := c.list(l)
		if err != nil {
			return nil, err
		}
		for _, name := range found.Tables {
			if child, _, below := strings.Cut(name, "/"); below {
				names = append(names, child)
			}
		}
		for _, name := range found.Namespaces {
			if child, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(name, l.folder), "/"), "/"); child != "" {
				names = append(names, child)
			}
		}
		if l.token = found.Next; l.token == "" {
			break
		}
	}
	if len(names) == 0 {
		return nil, c.checkFolder(l.catalog, l.folder)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// nameable are the names that LanceDB's own clients take. One of another kind would break the whole list for them.
var nameable = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

func (c *call) listTables(_ []byte) (any, error) {
	var l listing
	var err error
	if l.limit, l.token, err = c.paging(); err != nil {
		return nil, err
	}
	l.catalog, l.folder, err = c.place()
	if _, none := errors.AsType[noNamespaceError](err); none && c.atRoot() { // it has only catalogs
		return page("tables", nil, ""), nil
	}
	if err != nil {
		return nil, err
	}
	found, err := c.list(l)
	if err == nil && len(found.Tables) == 0 {
		err = c.checkFolder(l.catalog, l.folder)
	}
	if c.database != "" {
		found.Tables = slices.DeleteFunc(found.Tables, func(name string) bool { return !nameable.MatchString(name) })
	}
	return page("tables", found.Tables, found.Next), err
}

// listAllTables lists the ids of the tables in all namespaces. LanceDB's clients ask the same route for those of their
// database. A page token is a catalog, a slash, and the token within that catalog.
func (c *call) listAllTables(body []byte) (any, error) {
	if c.database != "" || ofLanceDB(c.r) {
		return c.listTables(body)
	}
	limit, token, err := c.paging()
	if err != nil {
		return nil, err
	}
	all, err := c.catalogs()
	if err != nil {
		return nil, err
	}
	from, token, _ := strings.Cut(token, "/")
	var ids []string
	for _, catalog := range all {
		l := listing{catalog: catalog, deep: true, limit: limit - len(ids)}
		switch {
		case catalog < from:
			continue
		case catalog == from:
			l.token = token
		case l.limit == 0:
			return page("tables", ids, catalog+"/"), nil
		}
		found, err := c.list(l)
		if err != nil {
			return nil, err
		}
		for _, name := range found.Tables {
			if first, _, _ := strings.Cut(name, "/"); len(all) > 1 || first == catalog { // see place
				name = catalog + "/" + name
			}
			ids = append(ids, c.idOfName(name))
		}
		if found.Next != "" {
			return page("tables", ids, catalog+"/"+found.Next), nil
		}
	}
	return page("tables", ids, ""), nil
}
