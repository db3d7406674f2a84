package lancedb

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep"
)

func (f *front) routes() {
	paging := []string{"limit", "page_token"}
	detail := []string{"with_table_uri", "load_detailed_metadata", "check_declared", "vend_credentials"}
	tables := fields{query: append([]string{"include_declared"}, paging...)}
	create := fields{query: []string{"exist_ok"}, ownBody: true}
	f.handle(http.MethodGet, "/v1/table", (*call).listTables, tables)
	f.handle(http.MethodGet, "/v1/namespace/{id}/table/list", (*call).listTables, tables)
	f.handle(http.MethodGet, "/v1/namespace/{id}/list", (*call).listNamespaces, fields{query: paging})
	f.handle(http.MethodPost, "/v1/table/{id}/describe", (*call).describe, fields{query: detail, body: detail, version: true})
	f.handle(http.MethodPost, "/v1/table/{id}/exists", (*call).exists, fields{version: true})
	f.handle(http.MethodPost, "/v1/table/{id}/create_index", (*call).createIndex, create)
	f.handle(http.MethodPost, "/v1/table/{id}/create_scalar_index", (*call).createIndex, create)
	f.handle(http.MethodPost, "/v1/table/{id}/index/list", (*call).listIndexes, fields{query: paging, body: paging, version: true})
	f.handle(http.MethodPost, "/v1/table/{id}/index/{name}/stats", (*call).indexStats, fields{version: true})
	f.handle(http.MethodPost, "/v1/table/{id}/index/{name}/drop", (*call).dropIndex, fields{})
	f.handle(http.MethodPost, "/v1/jobs/describe", (*call).describeJob, fields{body: []string{"job_id"}})
	f.handle(http.MethodPost, "/v1/jobs/list", (*call).listJobs, fields{ownBody: true})
	f.handle(http.MethodPost, "/v1/jobs/cancel", (*call).cancelJob, fields{body: []string{"job_id"}})
	f.handle(http.MethodPost, "/v1/transaction/{id}/describe", (*call).describeTransaction, fields{})
	f.mux.HandleFunc("/v1/", f.elsewhere)
}

// catalogs are the names of those that have a place for tables.
func (c *call) catalogs() (names []string, err error) {
	all, err := ask[api.Catalogs](c, http.MethodGet, "/catalogs", nil, nil)
	for _, k := range all.Catalogs {
		if k.Root != "" {
			names = append(names, k.Name)
		}
	}
	return names, err
}

// place returns the catalog and the name below it that the path is about. The catalog is the database that the client has
// opened, else the first part of the name. If there is only one catalog, it may be left out.
func (c *call) place() (catalog, name string, err error) {
	return c.placeOf(c.r.PathValue("id"))
}

func (c *call) placeOf(id string) (catalog, name string, err error) {
	name = strings.Trim(strings.ReplaceAll(id, c.delimiter(), "/"), "/")
	all, err := c.catalogs()
	if err != nil {
		return "", "", err
	}
	catalog = c.database
	if catalog == "" {
		first, rest, _ := strings.Cut(name, "/")
		switch {
		case slices.Contains(all, first):
			catalog, name = first, rest
		case len(all) == 1:
			catalog = all[0]
		}
	}
	if !slices.Contains(all, catalog) {
		return "", "", invalid("there is no catalog %.64q; connect to db://NAME, or write NAME$table, with one of: %s", catalog, strings.Join(all, ", "))
	}
	return catalog, name, nil
}

// table returns our name of the table in the path.
func (c *call) table() (string, error) {
	catalog, name, err := c.place()
	return catalog + "/" + name, err
}

// listNamespaces lists the catalogs. Folders are not listed.
func (c *call) listNamespaces(_ []byte) (any, error) {
	names := []string{}
	if strings.Trim(c.r.PathValue("id"), "$"+c.delimiter()) == "" && c.database == "" {
		all, err := c.catalogs()
		if err != nil {
			return nil, err
		}
		names = append(names, all...)
	}
	return map[string]any{"namespaces": names, "page_token": nil}, nil
}

// nameable are the names that LanceDB's own clients take. One of another kind would break the whole list for them.
var nameable = regexp.MustCompile(`^[A-Za-z0-9_.-]+$`)

func (c *call) listTables(_ []byte) (any, error) {
	catalog, folder, err := c.place()
	if err != nil {
		return nil, err
	}
	query := url.Values{"folder": {folder}}
	for _, name := range []string{"limit", "page_token"} {
		if v := c.r.URL.Query().Get(name); v != "" {
			query.Set(name, v)
		}
	}
	page, err := ask[api.TableNames](c, http.MethodGet, "/catalogs/"+url.PathEscape(catalog)+"/tables", query, nil)
	if err != nil {
		return nil, err
	}
	var next any
	if page.Next != "" {
		next = page.Next
	}
	if c.database != "" {
		page.Tables = slices.DeleteFunc(page.Tables, func(name string) bool { return !nameable.MatchString(name) })
	}
	return map[string]any{"tables": page.Tables, "page_token": next}, nil
}

// Field is a column as their clients read it.
type Field struct {
	Name     string `json:"name"`
	Nullable bool   `json:"nullable"`
	Type     Type   `json:"type"`
}

// Type is the type of a column, by Lance's names.
type Type struct {
	Type   string  `json:"type"`
	Length int64   `json:"length,omitempty"`
	Fields []Field `json:"fields,omitempty"`
}

func (c *call) inspect() (api.Table, error) {
	name, err := c.table()
	if err != nil {
		return api.Table{}, err
	}
	return ask[api.Table](c, http.MethodGet, "/tables/inspect", url.Values{"table": {name}}, nil)
}

func (c *call) describe(_ []byte) (any, error) {
	t, err := c.inspect()
	if err != nil {
		return nil, err
	}
	location, options, err := c.storage(t)
	if err != nil {
		return nil, err
	}
	return map[string]any{
		"version": t.Version, "location": location, "storage_options": options,
		"schema": map[string]any{"fields": fieldsOf(t.Fields, lance.TopLevel)},
	}, nil
}

// storage returns how a client opens a table, without credentials. It must commit the way that workers do.
func (c *call) storage(t api.Table) (location string, options map[string]string, err error) {
	catalog, _, _ := c.place() // it was found a moment ago
	options, all := map[string]string{}, map[string]string{}
	k, err := ask[api.Catalog](c, http.MethodGet, "/catalogs/"+url.PathEscape(catalog), nil, nil)
	if err != nil {
		return "", nil, err
	}
	for _, o := range k.Options {
		if o.Value == "" { // it is kept elsewhere
			continue
		}
		all[o.Key] = o.Value
		switch name := strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(o.Key), "aws_"), "_url"); name {
		case "endpoint", "region":
			options["aws_"+name] = o.Value
		case "allow_http", "virtual_hosted_style_request", "dynamodb_endpoint":
			options[name] = o.Value
		}
	}
	return strings.TrimPrefix(job.CommitURI(t.Locator, all), "file://"), options, nil
}

func (c *call) exists(_ []byte) (any, error) {
	_, err := c.inspect()
	return struct{}{}, err
}

func fieldsOf(all []api.Field, parent int32) []Field {
	list := []Field{}
	for _, f := range all {
		if f.ParentID == parent {
			list = append(list, Field{Name: f.Name, Nullable: f.Nullable, Type: typeOf(all, f)})
		}
	}
	return list
}

// plain are the types that the clients know and that have no parts. One that they do not know would break the whole table.
var plain = []string{
	"null", "bool", "int8", "uint8", "int16", "uint16", "int32", "uint32", "int64", "uint64", "halffloat", "float", "double", "string", "binary",
	"large_string", "large_binary", "date32", "date64", "time32", "time64", "timestamp", "duration", "decimal", "dict",
}

func typeOf(all []api.Field, f api.Field) Type {
	name, rest, _ := strings.Cut(f.Type, ":")
	switch name {
	case "fixed_size_list", "fixed_size_binary":
		inner, size := "", rest
		if i := strings.LastIndexByte(rest, ':'); i >= 0 {
			inner, size = rest[:i], rest[i+1:]
		}
		t := Type{Type: name}
		t.Length, _ = strconv.ParseInt(size, 10, 32)
		if name == "fixed_size_list" {
			t.Fields = []Field{{Name: "item", Nullable: true, Type: typeOf(all, api.Field{ID: f.ID, Type: inner})}}
		}
		return t
	case "list", "list.struct", "large_list", "large_list.struct", "struct", "map":
		kind, _, _ := strings.Cut(name, ".")
		if kind == "map" { // which the clients do not know
			kind = "list"
		}
		return Type{Type: kind, Fields: fieldsOf(all, f.ID)}
	}
	if !slices.Contains(plain, name) {
		return Type{Type: "binary"}
	}
	return Type{Type: f.Type}
}

// indexes reads how the indexes of the table in the path are. One that is being built anew has no rows yet: clients wait until
// it has all.
func (c *call) indexes() ([]index, error) {
	name, err := c.table()
	if err != nil {
		return nil, err
	}
	held, err := ask[api.Jobs](c, http.MethodGet, "/jobs", url.Values{"table": {name}, "unresolved": {"true"}}, nil)
	if err != nil {
		return nil, err
	}
	health, err := ask[upkeep.TableHealth](c, http.MethodGet, "/tables/health", url.Values{"table": {name}}, nil)
	list := indexesOf(health)
	for i, x := range list {
		if slices.ContainsFunc(held.Jobs, func(j api.Job) bool {
			return j.Spec.Mutation.Builds() && !j.State.Terminal() && j.Target.IndexKey == job.NormalizeIndexName(x.Name)
		}) {
			list[i].Indexed, list[i].Unindexed, list[i].Status = 0, max(health.Health.Rows, 1), "building"
		}
	}
	return list, err
}

// index is an index as their clients read it.
type index struct {
	Name      string   `json:"index_name"`
	UUID      string   `json:"index_uuid"`
	Columns   []string `json:"columns"`
	Status    string   `json:"status"`
	Type      string   `json:"index_type"`
	Metric    *string  `json:"distance_type"`
	Indexed   int64    `json:"num_indexed_rows"`
	Unindexed int64    `json:"num_unindexed_rows"`
	Segments  int      `json:"num_segments"`
}

func indexesOf(t upkeep.TableHealth) []index {
	list := []index{}
	for _, x := range t.Health.Indexes {
		out := index{Name: x.Name, UUID: x.UUID, Columns: x.Columns, Status: "done", Type: typeName(x.Type), Segments: x.Segments}
		if x.Metric != "" {
			metric := string(x.Metric)
			out.Metric = &metric
		}
		if x.Coverage != nil && t.Health.Rows >= 0 {
			out.Unindexed = max(x.Coverage.UncoveredRows, 0)
			out.Indexed = t.Health.Rows - out.Unindexed
		}
		list = append(list, out)
	}
	return list
}

// typeName is what LanceDB calls a type of index.
func typeName(t job.IndexType) string {
	switch t {
	case lance.OtherIndex:
		return "Unknown"
	case job.IndexInverted:
		return "FTS"
	case job.IndexBloomFilter:
		return "BLOOM_FILTER"
	default:
		return string(t)
	}
}

func (c *call) listIndexes(_ []byte) (any, error) {
	list, err := c.indexes()
	return map[string]any{"indexes": list}, err
}

func (c *call) indexStats(_ []byte) (any, error) {
	all, err := c.indexes()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(x index) bool {
		return job.NormalizeIndexName(x.Name) == job.NormalizeIndexName(c.r.PathValue("name"))
	})
	if i < 0 {
		return nil, &api.Problem{Code: job.CodeIndexMissing, Detail: "the table has no index " + strconv.Quote(c.r.PathValue("name"))}
	}
	return all[i], nil
}
