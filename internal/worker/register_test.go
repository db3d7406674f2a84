package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
)

// A worker registers once while heartbeats come, and again when they stay away.
func TestKeepRegistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Worker{endpoint: new(endpoint.Endpoint), log: slog.New(slog.DiscardHandler), calls: make(chan struct{}, 1), stopping: t.Context()}
		w.resize(Config{}.sizes(1, 0))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var asked atomic.Int32
		go w.KeepRegistered(ctx, func(context.Context) error {
			if asked.Add(1) == 1 {
				return errors.New("no master is there")
			}
			return nil
		})
		at := func(wait time.Duration, want int32) {
			t.Helper()
			await.Pass(wait)
			synctest.Wait()
			if asked.Load() != want {
				t.Errorf("registered %d times, want %d", asked.Load(), want)
			}
		}
		at(time.Second, 1)
		at(silence, 2)
		for range 20 {
			w.heard(&backend.TMasterInfo{}, &backend.TBackendInfo{})
			at(silence/2, 2)
		}
		at(silence, 3)
	})
}

func TestReadinessFollowsTheVerdictOfTheMasters(t *testing.T) {
	outage := errors.New("no master is there")
	refusal := &api.Problem{Code: refuse.CodeUnauthenticated}
	synctest.Test(t, func(t *testing.T) {
		w, err := New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		var answer atomic.Pointer[error]
		answer.Store(&outage)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go w.KeepRegistered(ctx, func(context.Context) error { return *answer.Load() })
		probe := func(path string) string {
			out := httptest.NewRecorder()
			w.Health().ServeHTTP(out, httptest.NewRequestWithContext(ctx, http.MethodGet, path, http.NoBody))
			return fmt.Sprint(out.Code, " ", out.Body)
		}
		synctest.Wait()
		for _, step := range []struct {
			name       string
			answer     error
			heartbeats bool
			want       string
		}{
			{"heartbeats for an earlier worker", outage, true, "503 not ready: no master has accepted it yet"},
			{"accepted", nil, true, "200 ok"},
			{"an outage", outage, false, "200 ok"},
			{"revoked", refusal, false, "503 not ready: the masters refuse its credential"},
			{"an outage after that", outage, false, "503 not ready: the masters refuse its credential"},
			{"accepted again", nil, true, "200 ok"},
			{"cut off", nil, false, "503 not ready: the masters do not reach it"},
			{"reached again", nil, true, "200 ok"},
		} {
			answer.Store(&step.answer)
			for range 10 {
				if step.heartbeats {
					w.heard(&backend.TMasterInfo{}, &backend.TBackendInfo{})
				}
				await.Pass(silence / 3)
				synctest.Wait()
			}
			if ready, live := probe("/readyz"), probe("/livez"); !strings.HasPrefix(ready, step.want) || live != "200 ok\n" {
				t.Errorf("%s: %q and %q, want %q", step.name, ready, live, step.want)
			}
		}
		if err := w.Stop(ctx); err != nil || probe("/readyz") != "503 not ready: it stops\n" {
			t.Errorf("after the stop: %q, %v", probe("/readyz"), err)
		}
	})
}
