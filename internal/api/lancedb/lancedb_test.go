package lancedb_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/lancedb"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// caller calls as the clients do: with a key, a database and a request id.
type caller struct {
	t       *testing.T
	master  *apitest.Master
	address string
	key     string
	request int
	header  http.Header // sent with every request
}

// serve serves a master that asks nobody for a token.
func serve(t *testing.T) *caller { return serveTo(t, authz.RoleAdmin) }

// serveTo serves a master on which whoever has no token has a role; zero: none.
func serveTo(t *testing.T, anonymous authz.Role) *caller {
	t.Helper()
	m := apitest.New(t)
	m.Config.Auth = auth.New(auth.Config{Anonymous: anonymous, Registry: func() (all []*job.Token) {
		m.Config.State.Read(func(l *job.Live) { all = l.Tokens() })
		return all
	}})
	root, err := filepath.Abs("../../../testdata/lance")
	if err != nil {
		t.Fatal(err)
	}
	head := job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: "ops"}
	m.Must(t, job.PutCatalog{Header: head, Catalog: catalog.Catalog{Name: "lake", Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}, Options: []catalog.Option{
		{Key: "aws_secret_access_key", Ref: "env:SECRET"}, {Key: "endpoint", Value: "https://store"}, {Key: "region", Value: "eu"},
	}}})
	m.Must(t, job.AddBackend{Header: head, Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}})
	server := httptest.NewUnstartedServer(lancedb.New(api.New(m.Config), anonymous != 0))
	server.Config.WriteTimeout = time.Nanosecond // a call may take longer than the server gives it
	server.Start()
	t.Cleanup(server.Close)
	return &caller{t: t, master: m, address: server.URL, key: "what the client insists on"}
}

// call returns the status and the answer. A path with a slash at its end is of LanceDB's clients, one without of others.
func (c *caller) call(path, body string) (int, string) {
	c.t.Helper()
	c.request++
	return c.repeat(path, body)
}

func (c *caller) repeat(path, body string) (int, string) {
	c.t.Helper()
	method := http.MethodPost
	if body == "" {
		method = http.MethodGet
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.address+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	maps.Copy(r.Header, c.header)
	r.Header.Set("X-Request-Id", fmt.Sprint("request-", c.request))
	if strings.HasSuffix(path, "/") || strings.HasPrefix(path, "/v1/jobs") {
		r.Header.Set("X-Api-Key", c.key)
		r.Header.Set("X-Lancedb-Database", "lake")
	} else {
		r.Header.Set("Authorization", "Bearer "+c.key)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	if failed := answer.StatusCode >= 400; failed != (answer.Header.Get("X-Lancedb-Error-Code") != "") {
		c.t.Errorf("%s: %d with the error header %q", path, answer.StatusCode, answer.Header.Get("X-Lancedb-Error-Code"))
	}
	return answer.StatusCode, strings.TrimSpace(string(text))
}

// want calls, and looks for texts in the answer.
func (c *caller) want(path, body string, status int, texts ...string) {
	c.t.Helper()
	got, answer := c.call(path, body)
	for _, text := range texts {
		if got != status || !strings.Contains(answer, text) {
			c.t.Errorf("%s %s\nis answered %d %s\nwant %d %s", path, body, got, answer, status, text)
			return
		}
	}
}

func TestTables(t *testing.T) {
	c := serve(t)
	c.want("/v1/table/?limit=2", "", 200, `{"page_token":"casetwins","tables":["behind","casetwins"]}`)
	c.want("/v1/namespace/%24/table/list?limit=100&page_token=typed", "", 200, `"page_token":null`, `"untrained"`)
	c.want("/v1/table/typed/describe/", `{"version":null}`, 200, `"version":1`, `/testdata/lance/typed.lance"`, `"storage_options":{"aws_endpoint":"https://store","aws_region":"eu"}`,
		`{"name":"vec","nullable":false,"type":{"type":"fixed_size_list","length":8,"fields":[{"name":"item","nullable":true,"type":{"type":"float"}}]}}`)
	c.want("/v1/table/lake$typed/describe", `{}`, 200, `"version":1`)
	c.want("/v1/table/typed/describe/", `{"version":9}`, 400, "only the newest version")
	c.want("/v1/table/none/describe/", `{}`, 404, "there is no such folder", `"code":4`)
	c.want("/v1/table/typed/exists", `{}`, 200, `{}`)

	// For other clients, catalogs are namespaces.
	c.want("/v1/namespace/$/list", "", 200, `"namespaces":["lake"]`)
	c.want("/v1/namespace/lake/table/list", "", 200, `"typed"`)
	c.want("/v1/table/lake.typed/exists?delimiter=.", `{}`, 200, `{}`)
	c.want("/v1/table/typed/pause/", `{}`, 406, "does not have this call")
}

func TestNamespaces(t *testing.T) {
	c := serve(t)
	c.want("/v1/table?limit=2", "", 200, `"tables":["behind","casetwins"]`)
	more := t.TempDir()
	for _, name := range []string{"a.lance", "eu/shop/b.lance", "eu-west/c.lance"} {
		if err := os.CopyFS(filepath.Join(more, name), os.DirFS("../../../testdata/lance/nested.lance")); err != nil {
			t.Fatal(err)
		}
	}
	for name, root := range map[string]string{"more": more, "lake-new": filepath.Join(t.TempDir(), "not yet")} {
		c.master.Must(t, job.PutCatalog{
			Header:  job.Header{At: times.Millis(c.master.Now().UnixMilli()), Actor: "ops"},
			Catalog: catalog.Catalog{Name: name, Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}},
		})
	}
	all := c.allTables(1000)
	if all[0] != "lake$behind" || !slices.Equal(all[len(all)-3:], []string{"more$a", "more$eu-west$c", "more$eu$shop$b"}) {
		t.Errorf("all tables are %q", all)
	}
	for limit := range all {
		if paged := c.allTables(limit + 1); !slices.Equal(paged, all) {
			t.Errorf("in pages of %d they are %q", limit+1, paged)
		}
	}
	c.want("/v1/table?delimiter=.", "", 200, `"more.eu.shop.b"`)
	c.want("/v1/namespace/$/table/list", "", 200, `"tables":[]`)
	c.want("/v1/namespace/more/list", "", 200, `{"namespaces":["eu","eu-west"],"page_token":null}`)
	c.want("/v1/namespace/more/list?limit=1", "", 200, `{"namespaces":["eu"],"page_token":"eu"}`)
	c.want("/v1/namespace/more/list?limit=1&page_token=eu", "", 200, `{"namespaces":["eu-west"],"page_token":null}`)
	for _, id := range []string{"$", "more", "lake-new", "more$eu", "more$eu$shop"} {
		c.want("/v1/namespace/"+id+"/exists", `{}`, 200, `{}`)
		c.want("/v1/namespace/"+id+"/describe", `{}`, 200, `{"properties":{}}`)
		c.want("/v1/namespace/"+id+"/table/list", "", 200, `"tables":[`)
	}
	for _, id := range []string{"none", "none$eu", "more$none", "more$a", "more$e"} {
		for route, body := range map[string]string{"exists": `{}`, "describe": `{}`, "list": "", "table/list": ""} {
			c.want("/v1/namespace/"+id+"/"+route, body, 404, `"code":1,`)
		}
	}
	c.want("/v1/table/none$a/describe", `{}`, 404, `"code":1,`, `no catalog \"none\"`)
	c.want("/v1/table/a/exists", `{}`, 404, `"code":4,`)
	c.want("/v1/table/lake$typed/describe", `{}`, 200, `{"type":"float32"}`, `{"type":"utf8"}`, `{"type":"decimal128","length":10002}`)
	c.want("/v1/table/more$a/create_scalar_index", `{"column":"tags","index_type":"LabelList"}`, 200, `"transaction_id":"1"`)
}

// allTables reads all pages of list_all_tables.
func (c *caller) allTables(limit int) (ids []string) {
	c.t.Helper()
	for token := ""; ; {
		var page struct {
			Tables []string
			Next   string `json:"page_token"`
		}
		status, text := c.call(fmt.Sprintf("/v1/table?limit=%d&page_token=%s", limit, url.QueryEscape(token)), "")
		if err := json.Unmarshal([]byte(text), &page); err != nil || status != http.StatusOK || len(page.Tables) > limit {
			c.t.Fatalf("%d %s, %v", status, text, err)
		}
		if ids, token = append(ids, page.Tables...), page.Next; token == "" {
			return ids
		}
	}
}

func TestIndexes(t *testing.T) {
	c := serve(t)
	c.want("/v1/table/indexed/index/list/", `{}`, 200, `"index_name":"Vec_IvfPq"`, `"columns":["vec"]`, `"index_type":"IVF_PQ"`, `"num_indexed_rows":256`, `"distance_type":"l2"`)
	c.want("/v1/table/behind/index/vec_idx/stats/", `{}`, 200, `"num_indexed_rows":850,"num_unindexed_rows":800`)
	c.want("/v1/table/behind/index/a%20b%2F%C3%BC/stats/", `{}`, 404, `no index \"a b/ü\"`)

	// Bodies as the clients send them.
	c.want("/v1/table/typed/create_index/", `{"column":"vec","index_type":"IVF_PQ","metric_type":"dot","sample_rate":256,"max_iterations":50,"num_bits":8}`, 200, `{"job_id":"1","transaction_id":"1"}`)
	if status, text := c.repeat("/v1/table/typed/create_index/", `{"column":"vec","index_type":"IVF_PQ","metric_type":"dot","sample_rate":256,"max_iterations":50,"num_bits":8}`); status != 200 || !strings.Contains(text, `"1"`) {
		t.Errorf("the same request again: %d %s", status, text)
	}
	c.want("/v1/table/typed/create_index/", `{"column":"title","index_type":"FTS","lance_tokenizer":null,"base_tokenizer":"simple","language":"German","with_position":true,"max_token_length":40,"lower_case":true,"stem":true,"remove_stop_words":true,"custom_stop_words":null,"ascii_folding":true,"min_ngram_length":3,"max_ngram_length":3,"prefix_only":false,"block_size":128,"split_identifiers":false,"split_on_numerics":false,"preserve_original":false,"index_operators":false,"name":"a b/ü"}`, 200, `"2"`)
	rec, err := c.master.Config.State.Job(2)
	if err != nil || rec.Target.IndexName != "a b/ü" || !strings.Contains(rec.Spec.PropertiesJSON, `"language":"German"`) || rec.Spec.Mutation != mutation.Replace {
		t.Errorf("the job is %+v, %v", rec, err)
	}
	c.want("/v1/table/indexed/create_index/", `{"column":"id","index_type":"BTREE","name":"id_btree","replace":false}`, 400, "has index", "with replace=True", `"code":7`)
	c.want("/v1/table/indexed/create_index", `{"column":"id","index_type":"BTREE","name":"id_btree","replace":false}`, 409, `"code":7`)
	c.want("/v1/table/indexed/create_index/?exist_ok=true", `{"column":"id","index_type":"BITMAP","name":"id_btree","replace":false}`, 200, `{}`)
	c.want("/v1/table/typed/create_index/", `{"column":"vec","index_type":"IVF_TURBO"}`, 400, "IVF_TURBO are not built here")
	c.want("/v1/table/typed/create_index/", `{"column":"vec","index_type":"IVF_PQ","accelerator":"cuda"}`, 400, "accelerator cannot be chosen")
	c.want("/v1/table/typed/create_index/", `{"column":`, 400, "no JSON")
	c.want("/v1/table/indexed/index/none/drop/", `{}`, 404, "has no such index")
	c.want("/v1/table/typed/create_index", `{"column":"id","branch":"dev"}`, 400, "branch cannot be chosen")

	// Whoever waits for an index that is being built anew does not take the old one for it.
	c.want("/v1/table/indexed/index/id_btree/stats/", `{}`, 200, `"num_unindexed_rows":0`)
	c.want("/v1/table/indexed/create_index/", `{"column":"id","name":"id_btree"}`, 200, `"job_id":"3"`)
	c.want("/v1/table/indexed/index/id_btree/stats/", `{}`, 200, `"num_unindexed_rows":256`)

	// Whoever wants an index that somebody else is creating waits with them. There is nothing to wait for in other jobs.
	c.want("/v1/table/typed/create_index/?exist_ok=true", `{"column":"vec","replace":false}`, 200, `"job_id":"1"`)
	if _, err := c.master.Config.Submit(t.Context(), intake.Submission{Actor: "ops", Table: "lake/behind", Mutation: mutation.Compact}); err != nil {
		t.Fatal(err)
	}
	c.want("/v1/table/behind/create_index/?exist_ok=true", `{"column":"id","name":"new","replace":false}`, 400, "the whole table is locked by job 4")
}

// A client that has heard of a job's end can change the index again, though the catalog is still being refreshed.
func TestRightAfterAJob(t *testing.T) {
	c := serve(t)
	m, head := c.master, job.Header{At: times.Millis(c.master.Now().UnixMilli()), Actor: job.ActorSystem}
	var lake catalog.Catalog
	m.Config.State.Read(func(l *job.Live) { lake = *l.Catalog("lake") })
	lake.Refresher = catalog.Refresher{Kind: catalog.RefresherHTTP, URL: "http://refresh"}
	m.Must(t, job.PutCatalog{Header: head, Catalog: lake, Expected: lake.Revision})
	c.want("/v1/table/typed/create_index/", `{"column":"id"}`, 200, `"job_id":"1"`)
	rec := m.Must(t, job.MarkRunning{
		Header: head, Job: 1, Backend: 1, ProcessEpoch: 1, InvocationID: "i", SecretHash: job.Hash{1}, DeadlineAt: head.At + 60_000, Slots: 1,
	}).Job
	rec = m.Must(t, job.Complete{Header: head, Identity: rec.Identity(), Code: job.CodeNativeOK, Proof: job.ProofChildReaped}).Job
	m.Must(t, job.RefreshStart{Header: head, Job: 1, Expected: rec.Revision})
	own := api.New(m.Config)
	server := httptest.NewServer(lancedb.New(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own.ServeHTTP(w, r)
		if strings.HasSuffix(r.URL.Path, "/jobs/1") { // it was refused once
			m.Must(t, job.RefreshFinish{Header: head, Job: 1, Attempt: 1, Evidence: "none"})
		}
	}), true))
	defer server.Close()
	c.address = server.URL
	c.want("/v1/table/typed/create_index/", `{"column":"id"}`, 200, `"job_id":"2"`)
}

func TestJobs(t *testing.T) {
	c := serve(t)
	for _, column := range []string{"id", "title", "flag", "day"} {
		c.want("/v1/table/typed/create_index/", `{"column":"`+column+`"}`, 200, "job_id")
	}
	c.want("/v1/jobs/describe", `{"job_id":"1"}`, 200, `"job_state":"IN_PROGRESS"`, `"job_type":"create_index"`, `"failure":null`)
	c.want("/v1/jobs/cancel", `{"job_id":"2"}`, 200, `{}`)
	c.want("/v1/jobs/cancel", `{"job_id":"2"}`, 200, `{}`)
	c.want("/v1/jobs/cancel", `{"job_id":"99"}`, 404, "no job 99")
	c.want("/v1/jobs/describe", `{"job_id":"2"}`, 200, `"job_state":"CANCELLED"`)
	head := job.Header{At: times.Millis(c.master.Now().UnixMilli()), Actor: "ops"}
	c.master.Must(t, job.RejectBeforeDispatch{Header: head, Job: 3, Message: "too large"})
	c.want("/v1/jobs/describe", `{"job_id":"3"}`, 200, `"job_state":"FAILED"`, `"message":"too large"`)
	c.want("/v1/transaction/1/describe", `{}`, 200, `"status":"Queued"`)

	// A filter does not leave any out, however short the pages are.
	var found []string
	for token := ""; ; {
		_, text := c.call("/v1/jobs/list", fmt.Sprintf(`{"database":"lake","table_ref":{"db_name":"lake","table_id":{"namespace_path":[],"table_name":"typed"}},"state":"in_progress","limit":1,"page_token":%q}`, token))
		var page struct {
			Jobs []struct {
				ID string `json:"job_id"`
			}
			Next *string `json:"page_token"`
		}
		if err := json.Unmarshal([]byte(text), &page); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		for _, j := range page.Jobs {
			found = append(found, j.ID)
		}
		if page.Next == nil {
			break
		}
		token = *page.Next
	}
	if strings.Join(found, " ") != "4 1" {
		t.Errorf("jobs in progress: %v", found)
	}
}

// Where tokens are needed, the client's key is one, and has its role.
func TestKeys(t *testing.T) {
	c := serveTo(t, 0)
	for _, key := range []string{"", "any", auth.NewToken()} {
		c.key = key
		c.want("/v1/table/", "", 401, `"code":16`)
		c.want("/v1/table/typed/create_index", `{"column":"id"}`, 401, `"code":16`)
	}
	c.login(authz.RoleBackup)
	c.want("/v1/table/", "", 403, "needs the role read")
	c.want("/v1/table/typed/create_index/", `{"column":"id"}`, 403, "needs the role")
	c.login(authz.RoleRead)
	c.want("/v1/table/", "", 200, `"typed"`)
	c.want("/v1/table/typed/create_index/", `{"column":"id"}`, 403, "needs the role maintain", `"code":15`)
	c.want("/v1/table/indexed/index/id_btree/drop/", `{}`, 403, "needs the role maintain")
	c.login(authz.RoleSubmit)
	c.want("/v1/table/typed/create_index/", `{"column":"id"}`, 200, `"job_id":"1"`)
	c.want("/v1/table/typed/create_index", `{"column":"title"}`, 200, `"job_id":"2"`)
	c.want("/v1/table/indexed/index/none/drop/", `{}`, 404, "has no such index")
}

// login has the client use a token with a role.
func (c *caller) login(role authz.Role) {
	c.t.Helper()
	c.key = auth.NewToken()
	hash, err := auth.HashToken(c.key)
	if err != nil {
		c.t.Fatal(err)
	}
	c.master.Must(c.t, job.PutToken{Header: job.Header{At: times.Millis(c.master.Now().UnixMilli()), Actor: "ops"}, Token: role.String(), Role: role, Hash: hash})
}

// A page of another site cannot have a browser change anything.
func TestOtherSites(t *testing.T) {
	c := serve(t)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, c.address+"/v1/table/typed/create_index/", strings.NewReader(`{"column":"id"}`))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Origin", "https://elsewhere.example")
	r.Header.Set("X-Lancedb-Database", "lake")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusForbidden {
		t.Errorf("answered %s", answer.Status)
	}
}

// Calls for data say where it is, also after a large insert.
func TestDataIsElsewhere(t *testing.T) {
	c := serve(t)
	c.want("/v1/table/typed/query/", `{}`, 406, "storage directly: lancedb.connect(", `/testdata/lance\").open_table(\"typed\")`)
	c.want("/v1/table/typed/insert/", string(bytes.Repeat([]byte("x"), 50<<20)), 406, "storage directly")
	c.want("/v1/jobs/query_events", `{"job_id":"1"}`, 406, "does not have this call")
}
