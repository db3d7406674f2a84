package web_test

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/web"
)

// browser is one without JavaScript.
type browser struct {
	t       testing.TB
	master  *apitest.Master
	address string
	root    string
	client  *http.Client
	page    string // that was seen last
}

func open(t *testing.T, anonymous authz.Role) *browser {
	t.Helper()
	root, err := filepath.Abs("../../testdata/lance")
	if err != nil {
		t.Fatal(err)
	}
	return openAt(t, anonymous, root)
}

func openAt(t testing.TB, anonymous authz.Role, root string) *browser {
	t.Helper()
	m := apitest.New(t)
	m.Config.Auth = auth.New(auth.Config{Anonymous: anonymous, Registry: func() (all []*job.Token) {
		m.Config.State.Read(func(l *job.Live) { all = l.Tokens() })
		return all
	}})
	head := job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: "ops"}
	m.Must(t, job.PutCatalog{Header: head, Catalog: catalog.Catalog{Name: "lake", Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	m.Must(t, job.AddBackend{Header: head, Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}})
	if err := m.Config.Upkeep.Start(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Config.Upkeep.Stop)
	server := httptest.NewServer(web.New(api.New(m.Config), m.Now))
	t.Cleanup(server.Close)
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &browser{t, m, server.URL, root, &http.Client{Jar: jar}, ""}
}

// see opens a page, and looks for texts on it.
func (b *browser) see(path string, status int, texts ...string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), http.MethodGet, b.address+path, http.NoBody)
	if err != nil {
		b.t.Fatal(err)
	}
	b.look(r, path, status, texts)
}

// send sends a form, and follows to where its effect can be seen.
func (b *browser) send(path string, form url.Values, status int, texts ...string) {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), http.MethodPost, b.address+path, strings.NewReader(form.Encode()))
	if err != nil {
		b.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Origin", b.address)
	b.look(r, path, status, texts)
}

func (b *browser) look(r *http.Request, path string, status int, texts []string) {
	b.t.Helper()
	answer, err := b.client.Do(r)
	if err != nil {
		b.t.Fatal(err)
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != status {
		b.t.Errorf("%s: %s, %v, not %d\n%s", path, answer.Status, err, status, page)
	}
	b.page = strings.ReplaceAll(string(page), "<wbr>", "")
	for _, text := range texts {
		if !strings.Contains(b.page, text) {
			b.t.Errorf("%s does not say %q\n%s", path, text, page)
		}
	}
	if !strings.Contains(answer.Header.Get("Content-Security-Policy"), "default-src 'none'") {
		b.t.Errorf("%s has no policy", path)
	}
}

// find returns what the group of a pattern matches on the last page.
func (b *browser) find(pattern string) string {
	b.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(b.page)
	if found == nil {
		b.t.Fatalf("the page has no %s\n%s", pattern, b.page)
	}
	return html.UnescapeString(found[1])
}

// lacks looks for texts that the last page must not have.
func (b *browser) lacks(texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		if strings.Contains(b.page, text) {
			b.t.Errorf("the page says %q\n%s", text, b.page)
		}
	}
}

// awaitRead waits until the tables under the rules are read, among them one with a name.
func (b *browser) awaitRead(name string) {
	b.t.Helper()
	b.master.Config.Upkeep.Applied(job.Change{Rules: []job.RuleChange{{}}}) // which the journal tells a real master
	await.Until(b.t, time.Minute, "the tables are read", func() bool {
		l := b.master.Config.Upkeep.Overview().List(report.Query{Limit: 1000}).Tables
		return slices.ContainsFunc(l, func(t report.TableHealth) bool { return strings.HasSuffix(t.Name, name) }) &&
			!slices.ContainsFunc(l, func(t report.TableHealth) bool { return t.LookedAt == 0 && t.Error == "" })
	})
}

func (b *browser) header() job.Header {
	return job.Header{At: times.MillisOf(b.master.Now()), Actor: job.ActorSystem}
}

// attempt has the worker take the job of the last page, and report on it.
func (b *browser) attempt(report job.Complete) {
	b.t.Helper()
	id, _ := strconv.Atoi(b.find(`<h1>Job (\d+)`))
	rec, err := b.master.Config.State.Job(job.ID(id))
	if err != nil {
		b.t.Fatal(err)
	}
	head := b.header()
	sent := b.master.Must(b.t, job.MarkRunning{
		Header: head, Job: rec.ID, Expected: rec.Revision, Backend: 1, ProcessEpoch: 7, InvocationID: fmt.Sprint("i", head.At), SecretHash: job.Hash{1}, DeadlineAt: head.At + 9000,
	})
	report.Header, report.Identity, report.Proof = b.header(), sent.Job.Identity(), job.ProofChildReaped
	b.master.Must(b.t, report)
	b.see(fmt.Sprint("/jobs/", id), 200)
}

func TestPages(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.see("/", 200, "Start maintenance", `href="/tables/lake/behind"`, "lancemaster keep &#39;lake/**&#39;")
	b.send("/do/keep", url.Values{"tables": {"lake/**"}, "indexes": {"id"}, "back": {"/"}}, 200, "under a rule")
	b.awaitRead("typed")
	b.see("/?search=typed", 200, "No maintenance begins now", `href="/tables/lake/typed"`, "create index id_idx on id", ">Recall</a></th>")
	b.see("/?search=none", 200, "No table under a rule has “none” in its name")
	b.see("/catalogs/lake", 200, "lake/untrained")
	b.see("/tables/lake/behind", 200, "48 % of the rows are not in index vec_idx", "index 800 new rows in vec_idx", ">lake/**</a>", `value="87"`)
	b.see("/tables/?at="+url.QueryEscape("file://"+b.root+"/typed.lance"), 200, "<h1>lake/typed")
	b.see("/tables/lake/none", 404, "there is no such folder", "What to do")
	b.see("/workers", 200, "w:1", "offline", "lancemaster worker drain 1")
	b.send("/do/drain", url.Values{"backend": {"1"}}, 200, "takes no new jobs", "lancemaster worker undrain 1")
	b.see("/cluster", 200, "What to do")
	b.send("/do/undrain", url.Values{"backend": {"1"}}, 200, "lancemaster worker drain 1")
	b.see("/jobs/nothing", 422)
	b.see("/jobs?state=wrong", 422)
	b.see("/jobs/%2e%2e", 404, "nothing of this name")

	locator := "file://" + b.root + "/typed.lance"
	create := url.Values{"table": {locator}, "column": {"id"}, "request_id": {"twice"}}
	b.send("/do/create", create, 200, "<h1>Job 1", "lancemaster job cancel 1", "requested by")
	b.send("/do/create", create, 200, "<h1>Job 1")
	b.see("/jobs", 200, "create id_idx", "pending")
	b.send("/do/cancel", url.Values{"job": {"1"}}, 200, "cancelled", "no worker ever had the job")
	b.send("/do/optimize", url.Values{"table": {"file://" + b.root + "/behind.lance"}}, 200, "<h1>Job 2", "pending")
	b.send("/do/drop", url.Values{"table": {"file://" + b.root + "/indexed.lance"}, "index": {"id_btree"}}, 200, "<h1>Job 3", "id_btree", "pending")
	b.send("/do/create", url.Values{"table": {locator}, "column": {"nope"}}, 400, "has no column", "What to do")
	b.send("/do/create", url.Values{"table": {locator}, "column": {"vec"}, "metric": {"cosine"}}, 200, "<h1>Job 4", "will return cosine distances instead of l2", `href="/jobs/4">Continue`)
	b.see("/jobs/4", 200, "metric=cosine")
	b.send("/do/anything", nil, 404)
	b.send("/do/keep", url.Values{"tables": {"lake/typed"}, "indexes": {"id:btree, title:fts"}, "lag": {"5m"}, "back": {"/tables/lake/typed"}}, 200, "index new rows within 5m", "index on id BTREE, index on title INVERTED")
	b.send("/do/forget", url.Values{"tables": {"lake/typed"}, "back": {"//elsewhere.example/"}}, 200, "<h1>Overview</h1>")
}

func TestGoalsInForms(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	form := url.Values{"tables": {"lake/indexed"}, "recall": {"0.9"}, "max_size": {"2 GiB"}, "back": {"/tables/lake/indexed"}}
	b.send("/do/keep", form, 200, "index Vec_IvfPq on vec (for vector columns: metric=l2, recall at least 0.9, size at most 2GiB)")
	form = url.Values{"table": {"lake/typed"}, "column": {"vec"}, "recall": {"95"}, "metric": {"dot"}}
	b.send("/do/create", form, 400, "95%")
	form.Set("recall", "0.9")
	form.Set("filters", "id, di")
	b.send("/do/create", form, 400, "no column", "choose one of")
	form.Set("filters", "id")
	b.send("/do/create", form, 200, "will return dot")
	b.see("/jobs/1", 200, "the worker chooses the type for vec, metric=dot, recall at least 0.9, also under filters on id")
	b.send("/do/check", url.Values{"table": {"lake/indexed"}}, 200, "CHECK lake/indexed")
	b.attempt(job.Complete{
		Code: job.CodeNativeOK, Outcome: job.OutcomeDone,
		Measurements: []job.Measurement{{Index: "Vec_IvfPq", Column: "vec", Recall: new(0.62), Options: []job.QueryOptions{{RefineFactor: 5, Recall: 0.97, QueryMillis: 3}}}},
	})
	b.see("/jobs/"+b.find(`<h1>Job (\d+)`), 200, ">done<", "0.620", "<code>search(vector).refine_factor(5)</code>", "below the index&#39;s target of 0.9", "data-chart=")
}

// All open jobs are on the first page. Those that have ended come in pages.
func TestManyJobs(t *testing.T) {
	const jobs = 55
	b := open(t, authz.RoleAdmin)
	head := job.Header{At: times.Millis(b.master.Now().UnixMilli()), Actor: "ops"}
	b.master.Must(t, job.ChangeSettings{Header: head, Values: []settings.Value{{Name: "admission.max_unresolved_per_table", Value: "60"}}})
	for n := range jobs {
		b.send("/do/create", url.Values{"table": {"lake/typed"}, "column": {"id"}, "index": {fmt.Sprint("x", n)}}, 200)
	}
	b.see("/jobs", 200, "create x0<", "create x54<")
	for n := range job.ID(jobs) {
		b.master.Must(t, job.Cancel{Header: head, Job: n + 1})
	}
	b.see("/jobs", 200, "create x54<", "create x5<")
	b.see(b.find(`href="([^"]+)" rel="next"`), 200, "create x4<", "create x0<")
}

// What the journal has done is not tried again, where that would fail.
func TestDoneOnce(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	b.send("/do/keep", url.Values{"tables": {"lake/**"}, "back": {"/"}}, 200)
	b.send("/do/keep", url.Values{"tables": {"lake/**"}, "indexes": {"id"}}, 409, "somebody has changed the rule")
	b.master.Lose = func(job.Command) error { return context.DeadlineExceeded }
	b.send("/do/forget", url.Values{"tables": {"lake/**"}}, 500, "it is not known whether this was done")
	b.master.Lose = nil
	b.see("/", 200, "Start maintenance")
}

// Who has to log in sees nothing before. The token is in a cookie that no script can read.
func TestLogin(t *testing.T) {
	b := open(t, 0)
	for _, path := range []string{"/", "/tables", "/rules", "/rules/edit?tables=lake/**", "/jobs", "/cluster", "/tables/lake/typed", "/workers", "/catalogs/lake"} {
		b.see(path, 401, `name="token"`)
	}
	b.send("/do/drain", url.Values{"backend": {"1"}}, 401)
	b.send("/login", url.Values{"token": {"lm_wrong"}}, 401, "Log in")
	token := auth.NewToken()
	hash, err := auth.HashToken(token)
	if err != nil {
		t.Fatal(err)
	}
	b.master.Must(t, job.PutToken{Header: job.Header{At: times.Millis(b.master.Now().UnixMilli()), Actor: "ops"}, Token: "ann", Role: authz.RoleRead, Hash: hash})
	b.client.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if set := r.Response.Header.Get("Set-Cookie"); strings.Contains(set, token) && (!strings.Contains(set, "HttpOnly") || !strings.Contains(set, "SameSite=Lax")) {
			t.Errorf("the cookie is %s", strings.ReplaceAll(set, token, "TOKEN"))
		}
		return nil
	}
	b.send("/login", url.Values{"token": {token}, "back": {"/jobs?state=PENDING"}}, 200, "<h1>Jobs</h1>", "Log out")
	b.send("/do/drain", url.Values{"backend": {"1"}}, 403, "needs the role operate")
	b.send("/logout", nil, 200, `name="token"`)
	b.see("/", 401)
}

// A page of another site cannot have a browser change anything.
func TestOtherSites(t *testing.T) {
	b := open(t, authz.RoleAdmin)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, b.address+"/do/drain", strings.NewReader("backend=1"))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Origin", "https://elsewhere.example")
	b.look(r, "/do/drain", 403, []string{"another site"})
	r, err = http.NewRequestWithContext(t.Context(), http.MethodPost, b.address+"/login", strings.NewReader("token=theirs"))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	b.look(r, "/login", 403, []string{"another site"})
}
