package holder

import (
	"fmt"
	"maps"
	"net/http"
	"path"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
)

// store is an S3 server that counts its requests by their kind.
type store struct {
	*s3test.Server
	t *testing.T

	mu       sync.Mutex
	requests map[string]int
	down     bool // for lease files
}

func newStore(t *testing.T) *store {
	t.Helper()
	s := &store{Server: s3test.NewServer(t), t: t, requests: map[string]int{}}
	s.Front = func(w http.ResponseWriter, r *http.Request) (answered bool) {
		kind := r.Method
		if r.URL.Query().Has("list-type") {
			kind = "LIST"
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.requests[kind]++
		if !s.down || kind != http.MethodPut || path.Ext(r.URL.Path) != ".hold" {
			return false
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		return true
	}
	for name, value := range map[string]string{
		"AWS_ENDPOINT": s.URL, "AWS_ALLOW_HTTP": "true", "AWS_ACCESS_KEY_ID": "someone", "AWS_SECRET_ACCESS_KEY": s3test.Secret, "AWS_REGION": "eu-west-1",
	} {
		t.Setenv(name, value)
	}
	return s
}

func manifestOf(table string, version uint64) string {
	return "db/" + table + "/_versions/" + lancetest.V2Name(version)
}

func leaseOf(table string) string { return "db/" + table + "/" + holdfile.Folder + "/h.hold" }

// send makes a request that is not counted, and reports whether it has succeeded.
func (s *store) send(method, key string) bool {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.URL+"/lake/"+key, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	answer, err := s.Client().Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	return answer.StatusCode < http.StatusMultipleChoices
}

func (s *store) hold(tables string) *Files {
	s.t.Helper()
	place, err := parsePlace(tables)
	if err != nil {
		s.t.Fatal(err)
	}
	f := &Files{Places: []Place{place}, ID: "h", Note: s.t.Logf}
	if waitsFor, err := f.Renew(s.t.Context(), true); waitsFor != "" || err != nil {
		s.t.Fatalf("the hold waits for %q: %v", waitsFor, err)
	}
	return f
}

// renew returns the requests of one renewal. It awaits the search, however slow this machine is.
func (s *store) renew(f *Files) map[string]int {
	s.t.Helper()
	s.mu.Lock()
	clear(s.requests)
	s.mu.Unlock()
	f.searching = make(chan survey, 1)
	f.searching <- f.search(s.t.Context(), f.known())
	if _, err := f.Renew(s.t.Context(), false); err != nil {
		s.t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.requests)
}

func TestARenewalListsNoTable(t *testing.T) {
	s := newStore(t)
	for i := range 300 {
		s.Put(manifestOf(fmt.Sprintf("t%03d.lance", i), 1), nil)
	}
	for tables, held := range map[string]int{"s3://lake/db": 300, "s3://lake/db/t00*": 10} {
		requests := s.renew(s.hold(tables))

		t.Logf("a renewal of %s makes %v", tables, requests)
		if want := map[string]int{"LIST": 1, http.MethodHead: held, http.MethodPut: held}; !maps.Equal(requests, want) {
			t.Errorf("it should make %v", want)
		}
	}
}

func TestARenewalFollowsTheTablesOfAFolder(t *testing.T) {
	s := newStore(t)
	for _, table := range []string{"cleaned.lance", "dropped.lance", "nested.lance"} {
		s.Put(manifestOf(table, 1), nil)
	}
	f := s.hold("s3://lake/db")
	expect := func(want map[string]bool) {
		t.Helper()
		for table, held := range want {
			if s.send(http.MethodHead, leaseOf(table)) != held {
				t.Errorf("that %s has a lease file should be %t", table, held)
			}
		}
	}

	s.Put(manifestOf("cleaned.lance", 2), nil)
	s.Put(manifestOf("new.lance", 1), nil)
	s.Put(manifestOf("shop/new.lance", 1), nil)
	s.Put("db/unfinished.lance/data/a.lance", nil)
	for _, key := range []string{manifestOf("cleaned.lance", 1), leaseOf("cleaned.lance"), manifestOf("dropped.lance", 1), manifestOf("nested.lance", 1)} {
		s.send(http.MethodDelete, key)
	}
	s.renew(f)
	expect(map[string]bool{"cleaned.lance": true, "new.lance": true, "shop/new.lance": true, "dropped.lance": false, "unfinished.lance": false})

	s.Put(manifestOf("dropped.lance", 1), nil)
	s.Put(manifestOf("unfinished.lance", 1), nil)
	s.Put(manifestOf("nested.lance/inner.lance", 1), nil)
	s.renew(f)
	expect(map[string]bool{"dropped.lance": true, "unfinished.lance": true, "nested.lance": false, "nested.lance/inner.lance": true})
}

func TestAStoreThatIsDownIsAwaited(t *testing.T) {
	s := newStore(t)
	s.Put(manifestOf("t.lance", 1), nil)
	f := s.hold("s3://lake/db")
	s.mu.Lock()
	s.down = true
	s.mu.Unlock()
	h := &Hold{Leases: []Lease{f}, Note: t.Logf} // its time is up after the first try

	err := h.Take(t.Context())
	h.Release(t.Context())

	if statusOf(err) != exit.TimedOut {
		t.Errorf("it ends with %v", err)
	}
}
