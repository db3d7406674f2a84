package lancedb

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (f *front) routes() {
	paging := []string{"limit", "page_token"}
	detail := []string{"with_table_uri", "load_detailed_metadata", "check_declared", "vend_credentials"}
	tables := fields{query: append([]string{"include_declared"}, paging...)}
	create := fields{query: []string{"exist_ok"}, ownBody: true}
	f.handle(http.MethodGet, "/v1/table", (*call).listAllTables, tables)
	f.handle(http.MethodGet, "/v1/namespace/{id}/table/list", (*call).listTables, tables)
	f.handle(http.MethodGet, "/v1/namespace/{id}/list", (*call).listNamespaces, fields{query: paging})
	f.handle(http.MethodPost, "/v1/namespace/{id}/describe", (*call).describeNamespace, fields{})
	f.handle(http.MethodPost, "/v1/namespace/{id}/exists", (*call).namespaceExists, fields{})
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
	columns := schema{fields: t.Fields, leaf: namespaceType, maps: true}
	if ofLanceDB(c.r) {
		columns = schema{fields: t.Fields, leaf: lanceDBType}
	}
	return map[string]any{
		"version": t.Version, "location": location, "storage_options": options,
		"schema": map[string]any{"fields": columns.below(lance.TopLevel)},
	}, nil
}

// storage returns how a client opens a table, without credentials. It must commit the way that workers do.
func (c *call) storage(t api.Table) (location string, options map[string]string, err error) {
	cat, _, _ := c.place() // it was found a moment ago
	options, all := map[string]string{}, map[string]string{}
	k, err := ask[api.Catalog](c, http.MethodGet, "/catalogs/"+url.PathEscape(cat), nil, nil)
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
	if path, local := uri.LocalPath(t.Locator); local {
		return path, options, nil
	}
	return catalog.CommitURI(t.Locator, all), options, nil
}

func (c *call) exists(_ []byte) (any, error) {
	_, err := c.inspect()
	return struct{}{}, err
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
	health, err := ask[report.TableHealth](c, http.MethodGet, "/tables/health", url.Values{"table": {name}}, nil)
	list := indexesOf(health)
	for i, x := range list {
		if slices.ContainsFunc(held.Jobs, func(j api.Job) bool {
			return j.Spec.Mutation.Builds() && !j.State.Terminal() && j.Target.IndexKey == indextype.NormalizeName(x.Name)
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

func indexesOf(t report.TableHealth) []index {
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
func typeName(t indextype.Type) string {
	switch t {
	case lance.OtherIndex:
		return "Unknown"
	case indextype.Inverted:
		return "FTS"
	case indextype.BloomFilter:
		return "BLOOM_FILTER"
	default:
		return string(t)
	}
}

// typeNamed returns our name of a type of index. Lance spells some without their underscores, as LabelList.
func typeNamed(name string) (string, bool) {
	if _, known := indextype.Parse(name); known {
		return name, true
	}
	for _, d := range indextype.All() {
		if strings.EqualFold(strings.ReplaceAll(string(d.Name), "_", ""), name) {
			return string(d.Name), true
		}
	}
	return "", false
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
		return indextype.NormalizeName(x.Name) == indextype.NormalizeName(c.r.PathValue("name"))
	})
	if i < 0 {
		return nil, &api.Problem{Code: refuse.CodeIndexMissing, Detail: "the table has no index " + strconv.Quote(c.r.PathValue("name"))}
	}
	return all[i], nil
}
