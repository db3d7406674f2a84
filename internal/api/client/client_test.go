package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func codeOf(err error) refuse.Code {
	p, _ := errors.AsType[*api.Problem](err)
	if p == nil {
		return 0
	}
	return p.Code
}

// A master that hangs or is gone delays no call while another one answers. If none does, a call ends soon.
func TestStoppedMasters(t *testing.T) {
	t.Parallel()
	master := api.New(apitest.New(t).Config)
	for name, tt := range map[string]struct {
		masters []http.Handler
		within  time.Duration
		code    refuse.Code
	}{
		"one stands still": {[]http.Handler{silent, nil, master}, 100 * time.Millisecond, 0},
		"none is there":    {[]http.Handler{nil}, 100 * time.Millisecond, refuse.CodeUnavailable},
		"all stand still":  {[]http.Handler{silent, silent}, 2 * time.Second, refuse.CodeUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, began := apitest.VirtualClient(t, tt.masters...), time.Now()
				_, err := c.Settings(t.Context())
				if took := time.Since(began); codeOf(err) != tt.code || err != nil && tt.code == 0 || took > tt.within {
					t.Errorf("after %s: %v", took, err)
				}
				began = time.Now()
				if c.Masters(t.Context()); time.Since(began) > 2*time.Second {
					t.Errorf("asking each master took %s", time.Since(began))
				}
			})
		})
	}
}

// silent takes requests and answers none.
var silent = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })

// losing passes requests on to a master and loses the first answers to changes.
func losing(t *testing.T, master string, answers int32) (address string, changes *atomic.Int32) {
	t.Helper()
	changes = new(atomic.Int32)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Scheme, r.URL.Host, r.RequestURI = "http", master, ""
		answer, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			t.Error(err)
			return
		}
		defer answer.Body.Close()
		if r.Method != http.MethodGet && changes.Add(1) <= answers {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(answer.StatusCode)
		_, _ = io.Copy(w, answer.Body)
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String(), changes
}

// A change whose answer was lost is made once, and the caller learns that the outcome is unknown. A submission with a
// request id is sent again, and admitted once.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	master := apitest.New(t).Serve(t)
	address, changes := losing(t, master, 1)
	_, err := apitest.Client(t, client.Config{Addresses: []string{address}}).CreateToken(t.Context(), api.NewToken{Name: "ci", Role: authz.RoleRead})
	if codeOf(err) != refuse.CodeOutcomeUnknown || changes.Load() != 1 || !strings.Contains(err.Error(), "may or may not have been done") {
		t.Errorf("%d changes were sent: %v", changes.Load(), err)
	}
	c := apitest.Client(t, client.Config{Addresses: []string{master}})
	if tokens, err := c.Tokens(t.Context()); err != nil || len(tokens.Tokens) != 1 {
		t.Errorf("%+v, %v", tokens, err)
	}

	if _, err := c.PutCatalog(t.Context(), catalog.Catalog{Name: "lake", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}); err != nil {
		t.Fatal(err)
	}
	table, err := filepath.Abs("../../../testdata/lance/typed.lance")
	if err != nil {
		t.Fatal(err)
	}
	address, changes = losing(t, master, 2)
	got, err := apitest.Client(t, client.Config{Addresses: []string{address}}).Submit(t.Context(), intake.Submission{
		RequestID: client.NewRequestID(), Catalog: "lake", Table: table, IndexName: "i", Mutation: mutation.Create,
		IndexType: "btree", Column: "id",
	})
	if err != nil || got.Outcome != intake.SubmissionExisting || got.Job.ID != 1 || changes.Load() != 3 {
		t.Errorf("after %d sends: %+v, %v", changes.Load(), got, err)
	}
	// A refusal does not hide that an earlier attempt may still be carried out.
	address, _ = losing(t, master, 1)
	_, err = apitest.Client(t, client.Config{Addresses: []string{address}}).Submit(t.Context(), intake.Submission{RequestID: "x", Table: "nothing"})
	if p, ok := errors.AsType[*api.Problem](err); !ok || !p.Lost || !strings.Contains(err.Error(), "may still be carried out") {
		t.Errorf("refused after a lost attempt: %v", err)
	}
}

// A leader that stops in the middle of a call is left for the next one.
func TestALeaderThatHangs(t *testing.T) {
	t.Parallel()
	m := apitest.New(t)
	var stopped atomic.Bool
	former := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/leader" && !stopped.Load() {
			_, _ = io.WriteString(w, `{"self":true}`)
			return
		}
		stopped.Store(true)
		silent(w, r)
	})
	leads := m.Config.WhoLeads
	m.Config.WhoLeads = func() (api.Leader, bool) {
		l, ok := leads()
		l.Self = stopped.Load()
		return l, ok
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if _, err := apitest.VirtualClient(t, former, api.New(m.Config)).Settings(t.Context()); err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
	})
}

// While no master leads a call waits for an election; then it is served.
func TestAnElection(t *testing.T) {
	t.Parallel()
	m := apitest.New(t)
	var asked atomic.Int32
	known := m.Config.WhoLeads
	m.Config.WhoLeads = func() (api.Leader, bool) {
		if asked.Add(1) < 4 {
			return api.Leader{}, false
		}
		return known()
	}
	if _, err := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}}).Catalogs(t.Context()); err != nil {
		t.Error(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}}).Catalogs(ctx); err == nil {
		t.Error("a call that was given up was answered")
	}
}
