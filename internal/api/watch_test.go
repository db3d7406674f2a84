package api_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// flaky serves a master's API and cuts each stream of events after some pieces: the first after one, later ones after
// more.
func flaky(t *testing.T, m *apitest.Master) (address string, cuts *atomic.Int32) {
	t.Helper()
	served := api.New(m.Config)
	cuts = new(atomic.Int32)
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == api.Prefix+"/events" {
			n := int(cuts.Add(1))
			w = &cutting{ResponseWriter: w, left: n * n}
		}
		served.ServeHTTP(w, r)
	})), cuts
}

type cutting struct {
	http.ResponseWriter
	left int
}

func (c *cutting) Unwrap() http.ResponseWriter { return c.ResponseWriter }

func (c *cutting) Write(b []byte) (int, error) {
	if c.left--; c.left < 0 {
		panic(http.ErrAbortHandler)
	}
	return c.ResponseWriter.Write(b)
}

// TestEvents: a watcher sees each event once and in order, however often the connection breaks. This also holds when
// one command makes more events than one read returns.
func TestEvents(t *testing.T) {
	t.Parallel()
	m := populated(t)
	address, cuts := flaky(t, m)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() {
		defer func() {
			if t.Failed() {
				cancel()
			}
		}()
		m.Must(t, job.ChangeSettings{Header: head(m, "ops"), Values: []settings.Value{
			{Name: "admission.max_unresolved_per_catalog", Value: "999"}, {Name: "admission.max_unresolved_per_table", Value: "999"},
		}})
		for n := range 150 {
			submitted(t, m, fmt.Sprint("i", n))
		}
		m.Must(t, job.Quarantine{Header: head(m, job.ActorSystem), Incarnation: 2, Cause: "restored", Members: jobtest.Members("master-1")})
		m.Must(t, job.ForceRelease{Header: head(m, "ops"), Job: unknownJob, Expected: 2, Note: "the end", Warning: "w"})
	}()
	var seen []job.Event
	err := apitest.Client(t, client.Config{Addresses: []string{address}}).Events(ctx, 0, 0, func(e job.Event) bool {
		seen = append(seen, e)
		return e.Kind != job.EventForceReleased
	})
	if err != nil {
		t.Fatal(err)
	}
	want, err := m.Config.State.EventsAfter(0, 1<<20)
	if err != nil || len(want) < 300 {
		t.Fatalf("%d events, %v", len(want), err)
	}
	if !slices.Equal(seen, want) {
		t.Errorf("%d events were seen of %d, over %d connections", len(seen), len(want), cuts.Load())
	}
}

// TestEventsOfAStoppingMaster: it is not asked again and again without a pause.
func TestEventsOfAStoppingMaster(t *testing.T) {
	t.Parallel()
	m := populated(t)
	stopping := make(chan struct{})
	close(stopping)
	m.Config.Stopping = stopping
	var asked atomic.Int32
	synctest.Test(t, func(t *testing.T) {
		served := api.New(m.Config)
		c := apitest.VirtualClient(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == api.Prefix+"/events" {
				asked.Add(1)
			}
			served.ServeHTTP(w, r)
		}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = c.Events(ctx, int64(m.Config.State.Applied().Index), 0, func(job.Event) bool { return true }) // the time is up
	})
	if n := asked.Load(); n < 2 || n > 20 {
		t.Errorf("it was asked %d times in a second", n)
	}
}

// TestEventsAfterRevocation: a stream ends with the token that opened it.
func TestEventsAfterRevocation(t *testing.T) {
	m := populated(t)
	m.Config.Auth = auth.New(auth.Config{Registry: func() (all []*job.Token) {
		m.Config.State.Read(func(l *job.Live) { all = l.Tokens() })
		return all
	}})
	token := tokenOf(t, m, authz.RoleRead)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.Serve(t)+api.Prefix+"/events", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	answer, err := http.DefaultClient.Do(r)
	if err != nil || answer.StatusCode != http.StatusOK {
		t.Fatal(answer, err)
	}
	defer answer.Body.Close()
	m.Must(t, job.RemoveToken{Header: head(m, "root"), Token: authz.RoleRead.String()})
	submitted(t, m, "secret")
	if text, err := io.ReadAll(answer.Body); err != nil || strings.Contains(string(text), "data:") {
		t.Errorf("after its end the token was told %q, %v", text, err)
	}
}

// TestEventsOfOneJob: others' are left out, and a browser goes on behind what it has seen.
func TestEventsOfOneJob(t *testing.T) {
	m := populated(t)
	url := "http://" + m.Serve(t) + api.Prefix + "/events"
	c := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}})
	var kinds []job.EventKind
	if err := c.Events(t.Context(), 0, unknownJob, func(e job.Event) bool {
		kinds = append(kinds, e.Kind)
		return e.Job == unknownJob && len(kinds) < 3
	}); err != nil || !slices.Equal(kinds, []job.EventKind{job.EventAdmitted, job.EventRunning, job.EventCompleted}) {
		t.Errorf("%v, %v", kinds, err)
	}
	newest := m.Config.State.Applied().Index
	if _, text := call(t, http.MethodGet, url, "", nil, "Last-Event-ID", fmt.Sprint(newest-1)); !strings.HasPrefix(text, fmt.Sprintf("id: %d\n\n", newest-1)) {
		t.Errorf("it begins with %q", text)
	}
	if _, text := call(t, http.MethodGet, fmt.Sprint(url, "?after=", newest+1), "", nil); problemIn(t, text).Code != refuse.CodeInvalid {
		t.Error(text)
	}
}

// beforeMaxWait ends before the longest poll does, so a poll that returns within it was woken.
func beforeMaxWait(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), api.MaxWait-time.Second)
	t.Cleanup(cancel)
	return ctx
}

// TestLongPolls: each of many changes wakes all who wait for it, at the leader and through a follower.
func TestLongPolls(t *testing.T) {
	t.Parallel()
	m := populated(t)
	f, _ := followerOf(t, m)
	for name, address := range map[string]string{"the leader": m.Serve(t), "a follower": f.Serve(t)} {
		c := apitest.Client(t, client.Config{Addresses: []string{address}})
		rec, err := c.Job(t.Context(), committedJob)
		if err != nil {
			t.Fatal(err)
		}
		for range 100 {
			changed := make(chan api.Job, 1)
			go func() {
				got, err := c.WaitJob(beforeMaxWait(t), committedJob, rec.Revision, api.MaxWait)
				if err != nil {
					t.Errorf("%s: %v", name, err)
				}
				changed <- got
			}()
			if rec.Refresh.State == job.RefreshRunning {
				m.Must(t, job.RefreshFinish{Header: head(m, job.ActorSystem), Job: committedJob, Attempt: rec.Refresh.Attempt, Failed: true, Message: "no"})
			} else {
				m.Must(t, job.RefreshStart{Header: head(m, job.ActorSystem), Job: committedJob, Expected: rec.Revision})
			}
			got := <-changed
			if got.Revision != rec.Revision+1 {
				t.Fatalf("%s: revision %d after %d", name, got.Revision, rec.Revision)
			}
			rec = got
		}
	}
}

// deposed leads for some calls only.
type deposed struct {
	*apitest.Master
	after int32
	calls atomic.Int32
}

func (d *deposed) ReadBarrier(context.Context) error {
	if d.calls.Add(1) > d.after {
		return errors.New("another master leads")
	}
	return nil
}

// TestWaitsEnd: when the time is up, a wait returns the job as it is. When the master stops, it returns at once.
func TestWaitsEnd(t *testing.T) {
	m := populated(t)
	stopping := make(chan struct{})
	m.Config.Stopping, m.Config.Leadership = stopping, &deposed{Master: m, after: 2}
	c := apitest.Client(t, client.Config{Addresses: []string{m.Serve(t)}})
	if got, err := c.WaitJob(t.Context(), pendingJob, 0, time.Millisecond); err != nil || got.Revision != 0 {
		t.Errorf("%+v, %v", got, err)
	}
	time.AfterFunc(50*time.Millisecond, func() { close(stopping) })
	if got, err := c.WaitJob(beforeMaxWait(t), pendingJob, 0, api.MaxWait); err != nil || got.Revision != 0 {
		t.Errorf("%+v, %v", got, err)
	}
}
