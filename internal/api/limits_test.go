package api_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// endless is a body that never ends.
type endless struct{}

func (endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = ' '
	}
	return len(p), nil
}

// TestBodies: a body that is too long is refused without reading all of it.
func TestBodies(t *testing.T) {
	m := populated(t)
	f, _ := followerOf(t, m)
	for through, address := range map[string]string{"the leader": m.Serve(t), "a follower": f.Serve(t)} {
		url := "http://" + address + api.Prefix + "/jobs/1/cancel"
		for name, body := range map[string]any{
			"too long": `{"note":"` + strings.Repeat("x", 2<<20) + `"}`, "endless": endless{}, "endless JSON": io.MultiReader(strings.NewReader("{"), endless{}),
		} {
			status, text := call(t, http.MethodPost, url, "", body)
			if p := problemIn(t, text); status != http.StatusRequestEntityTooLarge || p.Code != refuse.CodeInvalid {
				t.Errorf("%s at %s: %d %.300s", name, through, status, text)
			}
		}
	}
	if rec, err := m.Config.State.Job(pendingJob); err != nil || rec.State != job.StatePending {
		t.Errorf("%+v, %v", rec, err)
	}
}

// TestLongLists walks all calls that take a body. Each counts it before it decodes it.
func TestLongLists(t *testing.T) {
	m := populated(t)
	f, _ := followerOf(t, m)
	url := "http://" + f.Serve(t)
	var document struct {
		Paths map[string]map[string]struct{ RequestBody any }
	}
	_, text := call(t, http.MethodGet, url+api.Prefix+"/openapi.json", "", nil)
	if err := json.Unmarshal([]byte(text), &document); err != nil || document.Paths[api.Prefix+"/rules/plan"]["post"].RequestBody == nil {
		t.Fatalf("%v in %.200s", err, text)
	}
	body := `{"rules":[` + strings.Repeat("{},", 300_000) + `{}]}`
	for path, methods := range document.Paths {
		for method, described := range methods {
			if described.RequestBody == nil {
				continue
			}
			status, text := call(t, strings.ToUpper(method), url+strings.NewReplacer("{id}", "1", "{name}", "a").Replace(path), "", body)
			if status != http.StatusBadRequest || !strings.Contains(text, "has more than 10000 items") {
				t.Errorf("%s %s: %d %.300s", method, path, status, text)
			}
		}
	}
}

// TestRepeatedSubmissions: a submission with a request id is admitted once, however many come at once; another body under
// the same id is a conflict.
func TestRepeatedSubmissions(t *testing.T) {
	m := populated(t)
	f, _ := followerOf(t, m)
	c := []*client.Client{apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}}), apitest.Client(t, client.Config{Addresses: []string{f.Serve(t)}})}
	s := submission(t, "once")
	s.RequestID = client.NewRequestID()
	outcomes := make([]api.Submitted, 50)
	var all sync.WaitGroup
	for n := range outcomes {
		all.Go(func() {
			var err error
			if outcomes[n], err = c[n%2].Submit(t.Context(), s); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	admitted := 0
	for _, o := range outcomes {
		if o.Outcome == intake.SubmissionAdmitted {
			admitted++
		}
		if o.Job == nil || o.Job.ID != outcomes[0].Job.ID {
			t.Fatalf("%+v", o)
		}
	}
	if admitted != 1 {
		t.Errorf("it was admitted %d times", admitted)
	}
	s.IndexName = "another"
	if _, err := c[0].Submit(t.Context(), s); codeOf(err) != refuse.CodeRequestConflict {
		t.Error(err)
	}
}

// TestFlood: hundreds of callers at once are all served or refused, even if some hang up. They keep nobody out.
func TestFlood(t *testing.T) {
	m := populated(t)
	url := "http://" + m.Serve(t)
	var all sync.WaitGroup
	for n := range 300 {
		all.Go(func() {
			path := []string{"/api/v1/jobs", "/api/v1/jobs/99", "/api/v1/events?after=0", "/api/v1/nothing", "/metrics", "/api/v1/jobs/1?wait=1ms&after_revision=9"}[n%6]
			if status, text := call(t, http.MethodGet, url+path, "", nil); status >= 500 {
				t.Errorf("%s: %d %s", path, status, text)
			}
		})
	}
	all.Wait()
	if status, text := call(t, http.MethodGet, url+"/livez", "", nil); status != http.StatusOK {
		t.Errorf("%d %s", status, text)
	}
}

// TestNames: whatever a name holds, its path leads to it.
func TestNames(t *testing.T) {
	c := apitest.Client(t, client.Config{Addresses: []string{apitest.New(t).Serve(t)}})
	for _, name := range []string{"ada lovelace", "team/ci", "50%41", "a?b#c", "Zoë+1", "..x"} {
		if _, err := c.CreateToken(t.Context(), api.NewToken{Name: name, Role: authz.RoleRead}); err != nil {
			t.Fatal(err)
		}
		if got, err := c.RevokeToken(t.Context(), name); err != nil || got.Name != name {
			t.Errorf("%q: %+v, %v", name, got, err)
		}
	}
}

// TestDots: a path would lose these names.
func TestDots(t *testing.T) {
	c := apitest.Client(t, client.Config{Addresses: []string{apitest.New(t).Serve(t)}})
	for _, name := range []string{".", ".."} {
		if _, err := c.CreateToken(t.Context(), api.NewToken{Name: name, Role: authz.RoleRead}); codeOf(err) != refuse.CodeInvalid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func codeOf(err error) refuse.Code {
	if p, ok := err.(*api.Problem); ok { //nolint:errorlint // as the client returns it
		return p.Code
	}
	return 0
}

// TestText: a name that is no text is refused, whether it comes as it is or as Go's encoder writes it.
func TestText(t *testing.T) {
	url := "http://" + apitest.New(t).Serve(t) + api.Prefix + "/tokens"
	for _, name := range []string{"a\xffb", `a\ufffdb`, `a\ud800b`} {
		status, text := call(t, http.MethodPost, url, "", `{"name":"`+name+`","role":"read"}`)
		if p := problemIn(t, text); status != http.StatusBadRequest || !strings.Contains(p.Detail, "UTF-8") {
			t.Errorf("%q: %d %s", name, status, text)
		}
	}
}

// TestWalksTakeTurns: of many listings at once only a few are at work, and other calls pass them.
func TestWalksTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := apitest.New(t)
		m.Must(t, job.PutCatalog{Header: head(m, "ops"), Catalog: catalog.Catalog{Name: "lake", Root: t.TempDir()}})
		var begun atomic.Int32
		proceed := make(chan struct{})
		m.Config.List = func(context.Context, job.Target, discover.Effort) ([]tables.Found, error) {
			begun.Add(1)
			<-proceed
			return nil, nil
		}
		server := api.New(m.Config)
		get := func(path string) {
			w := httptest.NewRecorder()
			server.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+api.Prefix+path, http.NoBody))
			if w.Code != http.StatusOK {
				t.Errorf("%s: %d %s", path, w.Code, w.Body)
			}
		}
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() { get("/catalogs/lake/tables") })
		}
		synctest.Wait()
		get("/rules")
		if n := begun.Load(); n != 8 {
			t.Errorf("%d are at work", n)
		}
		close(proceed)
		all.Wait()
	})
}
