package app_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/app"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/worker/stub"
)

// lingering is a backend that closes its ports long before its stop returns, as a worker does whose processes end slowly.
type lingering struct {
	app.Backend
	closed func()
}

func (b *lingering) Stop(ctx context.Context) error {
	defer b.closed()
	return b.Backend.Stop(ctx)
}

// Cron mails whatever a run writes to standard error.
func TestAStopWarnsOfNothingThatItCauses(t *testing.T) {
	t.Parallel()
	inner, err := stub.New(stub.Config{Listen: app.AnyPort, HeartbeatListen: app.AnyPort})
	if err != nil {
		t.Fatal(err)
	}
	log := &lines{}
	level := new(slog.LevelVar)
	level.Set(slog.LevelWarn)
	backend := &lingering{Backend: inner}
	s, err := app.StartSingle(t.Context(), app.SingleOptions{
		DataDir: t.TempDir(), Listen: app.AnyPort, Backend: backend, Stub: true,
		Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: level})), LogLevel: level,
	})
	if err != nil {
		t.Fatal(err)
	}
	backend.closed = func() {
		const failed = `lancemaster_backend_heartbeats_total{result="error"}`
		url := "http://" + s.Addrs().HTTP + "/metrics"
		if !await.Poll(20*time.Millisecond, wait, func() bool { return count(t, url, "", failed) > 5 }) {
			t.Error("no heartbeat has failed, so this test proves nothing")
		}
	}
	set(t, dial(t, s), map[string]string{"backend.heartbeat_interval": "100ms"})
	log.take()
	stop(t, s)
	if said := log.take(); said != "" {
		t.Errorf("the stop wrote:\n%s", said)
	}
}
