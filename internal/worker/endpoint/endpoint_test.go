package endpoint_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const epoch = int64(1_700_000_000_000)

var now = time.UnixMilli(epoch + 60_000)

// runs accepts every dispatch and runs its work.
type runs endpoint.Work

func (r runs) Dispatched(context.Context, *backend.TLanceIndexJobDispatch) (*shared.TStatus, endpoint.Work, error) {
	return &shared.TStatus{}, endpoint.Work(r), nil
}

func start(t *testing.T, work endpoint.Work, change func(*endpoint.Config)) *endpoint.Endpoint {
	t.Helper()
	cfg := endpoint.Config{
		Listen: "127.0.0.1:0", HeartbeatListen: "[::1]:0", Version: "test", Behaviour: runs(work), ProcessEpoch: epoch,
		RetryPause: time.Millisecond, Now: func() time.Time { return now },
	}
	if change != nil {
		change(&cfg)
	}
	e, err := endpoint.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { workertest.Stop(t, e) })
	return e
}

func dispatch(e *endpoint.Endpoint) *backend.TLanceIndexJobDispatch {
	return workertest.Dispatch(e, now.Add(time.Second))
}

func TestWhatIsRefused(t *testing.T) {
	e := start(t, nil, nil)
	workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_CANCELLED) // no heartbeat yet
	workertest.WantBeat(t, e, workertest.Info("127.0.0.1:9020"), shared.TStatusCode_OK)
	workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_OK)
	e.Deny(true)
	workertest.WantBeat(t, e, workertest.Info("127.0.0.1:9020"), shared.TStatusCode_NOT_AUTHORIZED)
	workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_NOT_AUTHORIZED)
	e.Deny(false)
	foreign := dispatch(e)
	foreign.BeProcessEpoch++
	workertest.WantStatus(t, e, foreign, shared.TStatusCode_ABORTED)
	for _, deadline := range []int64{now.UnixMilli(), now.UnixMilli() - 1, 0, -1} {
		late := dispatch(e)
		late.DeadlineMs = deadline
		workertest.WantStatus(t, e, late, shared.TStatusCode_TIMEOUT)
	}
}

func TestHeartbeats(t *testing.T) {
	var heard atomic.Int32
	e := start(t, nil, func(c *endpoint.Config) {
		c.Heard = func(m *backend.TMasterInfo, answer *backend.TBackendInfo) {
			heard.Add(1)
			answer.BrpcPort = new(m.ClusterID)
		}
	})
	m := workertest.Info("127.0.0.1:9020")
	m.ClusterID = 0
	workertest.WantBeat(t, e, m, shared.TStatusCode_INVALID_ARGUMENT)
	m.ClusterID = 9
	got := workertest.Beat(t, e, m)
	info := got.BackendInfo
	if got.Status.StatusCode != 0 || info.GetBeStartTime() != epoch || info.BePort == 0 || info.GetVersion() != "test" || info.GetBrpcPort() != 9 {
		t.Errorf("answered %v", got)
	}
	workertest.WantBeat(t, e, m, shared.TStatusCode_OK)

	other := workertest.Info("127.0.0.1:9020")
	other.ClusterID = 10
	workertest.WantBeat(t, e, other, shared.TStatusCode_INVALID_ARGUMENT)
	other = workertest.Info("127.0.0.1:9020")
	other.Token = new("another")
	workertest.WantBeat(t, e, other, shared.TStatusCode_NOT_AUTHORIZED)
	other = workertest.Info("127.0.0.2:9020") // the same epoch
	workertest.WantBeat(t, e, other, shared.TStatusCode_INVALID_ARGUMENT)
	other.Epoch++
	workertest.WantBeat(t, e, other, shared.TStatusCode_OK)
	workertest.WantBeat(t, e, m, shared.TStatusCode_INVALID_ARGUMENT) // the old master
	if n := heard.Load(); n != 3 {
		t.Errorf("%d heartbeats were taken in, want 3", n)
	}

	e.Restart(epoch + 5)
	if got := workertest.Beat(t, e, m); got.Status.StatusCode != 0 || got.BackendInfo.GetBeStartTime() != epoch+5 {
		t.Errorf("a restarted process remembers: %v", got)
	}
	old := dispatch(e)
	old.BeProcessEpoch = epoch
	workertest.WantStatus(t, e, old, shared.TStatusCode_ABORTED)
}

// A repeated invocation is accepted and run once; a restart ends its work and forgets it.
func TestInvocationsRunOnce(t *testing.T) {
	var started atomic.Int32
	ended := make(chan struct{}, 10)
	e := start(t, func(ctx context.Context, _ *endpoint.Endpoint) {
		started.Add(1)
		<-ctx.Done()
		ended <- struct{}{}
	}, nil)
	workertest.WantBeat(t, e, workertest.Info("127.0.0.1:9020"), shared.TStatusCode_OK)
	for range 3 {
		workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_OK)
	}
	e.Restart(epoch + 1)
	<-ended
	if n := started.Load(); n != 1 {
		t.Errorf("it ran %d times", n)
	}
}

// A report goes to the master heard last, again after a failed call, three times in all.
func TestReports(t *testing.T) {
	for fails, want := range map[int]struct {
		calls     int
		delivered bool
	}{0: {1, true}, 2: {3, true}, 9: {3, false}} {
		ended := make(chan error, 1)
		m := workertest.Start(t)
		m.FailNext(fails)
		var e *endpoint.Endpoint
		e = start(t, func(ctx context.Context, to *endpoint.Endpoint) {
			ended <- to.ReportResult(ctx, endpoint.Result(dispatch(e), shared.TLanceIndexResultCode_NATIVE_OK))
		}, nil)
		workertest.WantBeat(t, e, m.Info, shared.TStatusCode_OK)
		workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_OK)
		err := <-ended
		if got := m.Results(); len(got) != want.calls || (err == nil) != want.delivered || got[0].GetInvocationSecret() != workertest.Secret {
			t.Errorf("after %d failures it was reported %d times, %v", fails, len(got), err)
		}
	}
}

func TestCallsWithoutArguments(t *testing.T) {
	e := start(t, nil, nil)
	var result backend.BackendServiceSubmitLanceIndexJobResult
	if _, err := workertest.Dial(t, e.Addr()).Call(t.Context(), "submit_lance_index_job", &backend.BackendServiceSubmitLanceIndexJobArgs{}, &result); err == nil {
		t.Error("a dispatch without an argument is answered")
	}
	var beaten backend.HeartbeatServiceHeartbeatResult
	if _, err := workertest.Dial(t, e.HeartbeatAddr()).Call(t.Context(), "heartbeat", &backend.HeartbeatServiceHeartbeatArgs{}, &beaten); err == nil {
		t.Error("a heartbeat without an argument is answered")
	}
}

func TestStartFailsWhole(t *testing.T) {
	taken := start(t, nil, nil)
	e, err := endpoint.New(endpoint.Config{Listen: "127.0.0.1:0", HeartbeatListen: taken.HeartbeatAddr().String(), Behaviour: runs(nil)})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Start(t.Context()); err == nil {
		t.Fatal("two endpoints share a port")
	}
	if _, err := thriftnet.Dial(t.Context(), e.Addr().String(), thriftnet.ClientConfig{Timeout: workertest.Bound}); err == nil {
		t.Error("half an endpoint is left")
	}
	workertest.Stop(t, e)
}

func TestNoSecretIsLogged(t *testing.T) {
	var log lockedBuffer
	m := workertest.Start(t)
	m.FailNext(1)
	done := make(chan error, 1)
	var e *endpoint.Endpoint
	e = start(t, func(ctx context.Context, to *endpoint.Endpoint) {
		done <- to.ReportResult(ctx, endpoint.Result(dispatch(e), shared.TLanceIndexResultCode_NATIVE_OK))
	}, func(c *endpoint.Config) {
		c.Logger = slog.New(slog.NewJSONHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	workertest.WantBeat(t, e, m.Info, shared.TStatusCode_OK)
	workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_OK)
	if err := <-done; err != nil {
		t.Error(err)
	}
	shown := log.String()
	if !strings.Contains(shown, "answered a dispatch") {
		t.Error("nothing was logged")
	}
	for _, canary := range []string{workertest.Secret, "canary-option", "canary-token"} {
		if strings.Contains(shown, canary) {
			t.Errorf("%q is shown", canary)
		}
	}
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}
