package worker

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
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
