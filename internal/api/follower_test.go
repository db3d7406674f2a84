package api_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// TestLostLeader: the caller hears of an unknown outcome only if a change may have been made.
func TestLostLeader(t *testing.T) {
	cut := func(*http.Request) error { return &peer.CallError{Sent: true, Err: io.ErrUnexpectedEOF} }
	fail := func(err error) func(*http.Request) error { return func(*http.Request) error { return err } }
	for name, tt := range map[string]struct {
		before, after func(*http.Request) error
		change, read  refuse.Code
	}{
		"the answer is lost": {nil, cut, refuse.CodeOutcomeUnknown, refuse.CodeUnavailable},
		"cut on the way":     {cut, nil, refuse.CodeOutcomeUnknown, refuse.CodeUnavailable},
		"not reached":        {fail(&peer.CallError{Err: errors.New("no route to host")}), nil, refuse.CodeUnavailable, refuse.CodeUnavailable},
		"no connection":      {fail(&peer.CallError{Err: &net.OpError{Op: "dial", Err: errors.New("refused")}}), nil, refuse.CodeUnavailable, refuse.CodeUnavailable},
		"refused":            {fail(&peer.Refusal{Code: peer.CodeStarting, Message: "this node is starting"}), nil, refuse.CodeUnavailable, refuse.CodeUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			f, way := followerOf(t, populated(t))
			way.before, way.after = tt.before, tt.after
			url := "http://" + f.Serve(t) + api.Prefix
			for path, want := range map[string]refuse.Code{"/jobs/1/cancel": tt.change, "/jobs/1": tt.read} {
				method, body := http.MethodGet, any(nil)
				if strings.HasSuffix(path, "/cancel") {
					method, body = http.MethodPost, api.Verb{}
				}
				_, text := call(t, method, url+path, "", body)
				p := problemIn(t, text)
				if certain := strings.Contains(p.Detail, "nothing was changed"); p.Code != want || certain != (want == refuse.CodeUnavailable) {
					t.Errorf("%s: %s, want %s", path, text, want)
				}
			}
		})
	}
}

// TestDeposedLeader: a master that no longer leads does not serve a call that was passed on. It does not pass it on
// again either.
func TestDeposedLeader(t *testing.T) {
	leader := populated(t)
	leader.Config.Leadership = follows{leader, "master-3"}
	f, _ := followerOf(t, leader)
	_, text := call(t, http.MethodPost, "http://"+f.Serve(t)+api.Prefix+"/jobs/1/cancel", "", api.Verb{})
	if p := problemIn(t, text); p.Code != refuse.CodeNotLeader || !strings.Contains(p.Detail, "master-3") {
		t.Error(text)
	}
}

// TestStepsSurviveAFollower: the leader's refusal reaches the client with its command.
func TestStepsSurviveAFollower(t *testing.T) {
	f, _ := followerOf(t, populated(t))
	c, err := client.New(client.Config{Addresses: []string{f.Serve(t)}})
	if err != nil {
		t.Fatal(err)
	}

	_, err = c.Job(t.Context(), 4711)

	p, ok := errors.AsType[*api.Problem](err)
	if !ok || !reflect.DeepEqual(p.Step, remedy.Run(p.Action, remedy.Lancemaster("job", "list"))) {
		t.Errorf("got %#v", err)
	}
}

// hangs is a leader that takes calls and does not answer, like one that was stopped.
type hangs struct{}

func (hangs) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, &peer.CallError{Sent: true, Err: r.Context().Err()}
}

// timed is an answer whose deadline can be moved.
type timed struct {
	*httptest.ResponseRecorder
	until time.Time
}

func (t *timed) SetWriteDeadline(until time.Time) error { t.until = until; return nil }

// A stream through a follower goes on for as long as its reader takes something.
func TestStreamsLastThroughAFollower(t *testing.T) {
	f, _ := followerOf(t, apitest.New(t))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+api.Prefix+"/jobs", nil)
	r.RemoteAddr = "127.0.0.1:1"
	w := &timed{ResponseRecorder: httptest.NewRecorder()}
	api.New(f.Config).ServeHTTP(w, r)
	if w.Code != http.StatusOK || !w.until.After(time.Now()) {
		t.Errorf("%d %s, with time until %s", w.Code, w.Body, w.until)
	}
}

// A slow caller must not hold one of the few connections to the leader.
func TestABodyArrivesBeforeItIsPassedOn(t *testing.T) {
	f, way := followerOf(t, apitest.New(t))
	size := int64(0)
	way.before = func(r *http.Request) error { size = r.ContentLength; return nil }
	body := `{"note":"x"}`
	_, _ = call(t, http.MethodPost, "http://"+f.Serve(t)+api.Prefix+"/jobs/7/cancel", "", io.MultiReader(strings.NewReader(body)))
	if size != int64(len(body)) {
		t.Errorf("the leader was called with %d bytes", size)
	}
}

// TestHangingLeader: a call is given up soon after another leader was elected, and not before.
func TestHangingLeader(t *testing.T) {
	f := apitest.New(t)
	synctest.Test(t, func(t *testing.T) {
		const election = 10 * time.Second
		began := time.Now()
		known := f.Config.Node
		f.Config.Leadership, f.Config.Leader = follows{f, "master-1"}, hangs{}
		f.Config.Node = func() api.Node {
			n := known()
			if time.Since(began) > election {
				n.LeaderID = "master-2"
			}
			return n
		}
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost"+api.Prefix+"/jobs/1/cancel", strings.NewReader("{}"))
		api.New(f.Config).ServeHTTP(w, r)
		if p := problemIn(t, w.Body.String()); p.Code != refuse.CodeOutcomeUnknown {
			t.Error(w.Body)
		}
		if took := time.Since(began); took < election || took > election+6*time.Second {
			t.Errorf("it was given up after %s", took)
		}
	})
}

// TestNoLeader: a call waits for a leader, and then says what this master waits for.
func TestNoLeader(t *testing.T) {
	m := apitest.New(t)
	synctest.Test(t, func(t *testing.T) {
		m.Config.Leadership = leaderless{m}
		m.Config.Node = func() api.Node {
			return api.Node{NodeID: "master-1", NotReady: "this node is waiting: master-2 to be reachable"}
		}
		began := time.Now()
		w := httptest.NewRecorder()
		api.New(m.Config).ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+api.Prefix+"/jobs", http.NoBody))
		if p := problemIn(t, w.Body.String()); p.Code != refuse.CodeNotLeader || !strings.Contains(p.Detail, "master-2 to be reachable") {
			t.Error(w.Body)
		}
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

type leaderless struct{ *apitest.Master }

func (leaderless) WaitLeader(ctx context.Context) (string, error) {
	<-ctx.Done()
	return "", ctx.Err()
}

// TestStale: any master answers a stale read from its own state, without a leader.
func TestStale(t *testing.T) {
	leader := populated(t)
	f, way := followerOf(t, leader)
	way.before = func(*http.Request) error { t.Error("passed on"); return io.EOF }
	f.Config.Leadership = leaderless{f}
	url := "http://" + f.Serve(t) + api.Prefix
	if status, text := call(t, http.MethodGet, url+"/jobs?stale=true", "", nil); status != http.StatusOK || !strings.Contains(text, `"jobs":[]`) {
		t.Errorf("%d %s", status, text)
	}
	url = "http://" + leader.Serve(t) + api.Prefix
	if status, text := call(t, http.MethodPost, url+"/jobs/1/cancel?stale=true", "", api.Verb{}); status != http.StatusUnprocessableEntity {
		t.Errorf("a stale change: %d %s", status, text)
	}
}

// TestCallersOfAFollower: the leader checks tokens. Only the follower can identify a caller without one.
func TestCallersOfAFollower(t *testing.T) {
	leader := populated(t)
	f, _ := followerOf(t, leader)
	f.Config.Auth = auth.New(auth.Config{Anonymous: authz.RoleRead})
	leader.Config.Auth = auth.New(auth.Config{}) // it lets in nobody without a token
	url := "http://" + f.Serve(t) + api.Prefix
	forged := []string{"Lancemaster-Caller", `{"name":"root","role":"admin"}`}
	if status, text := call(t, http.MethodGet, url+"/jobs/1", "", nil, forged...); status != http.StatusOK {
		t.Errorf("a read: %d %s", status, text)
	}
	if status, text := call(t, http.MethodPost, url+"/jobs/1/cancel", "", api.Verb{}, forged...); status != http.StatusForbidden {
		t.Errorf("a change: %d %s", status, text)
	}
}
