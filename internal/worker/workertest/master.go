// Package workertest is a master for tests of backends. It sends heartbeats and dispatches over real connections, and
// keeps the reports it gets.
package workertest

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Bound is how long a test waits for anything.
const Bound = time.Minute

// Secret is the invocation secret of every dispatch.
const Secret = "0123456789abcdef0123456789abcdef"

// Backend is what a test calls.
type Backend interface {
	Addr() net.Addr
	HeartbeatAddr() net.Addr
	ProcessEpoch() int64
}

// Master is a master whose report service runs.
type Master struct {
	Info *backend.TMasterInfo

	mu           sync.Mutex
	fail         int
	permits      int
	vend         func() *report.TLanceIndexJobKey
	results      []*report.TLanceIndexJobReport
	terminations []*report.TLanceIndexJobTerminationReport
}

// Start starts a master. It stops with the test.
func Start(t testing.TB) *Master {
	t.Helper()
	m := &Master{}
	s, err := thriftnet.New(thriftnet.Config{Name: "report", Address: "127.0.0.1:0", Processor: report.NewReportServiceProcessor(m)})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Stop(t, s) })
	m.Info = Info(s.Addr().String())
	return m
}

// Stop stops anything, within a bound.
func Stop(t testing.TB, s interface{ Stop(context.Context) error }) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Bound)
	defer cancel()
	if err := s.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// Info is a heartbeat's content from a master whose report service is at an address.
func Info(at string) *backend.TMasterInfo {
	host, text, _ := net.SplitHostPort(at)
	port, _ := strconv.ParseInt(text, 10, 32)
	return &backend.TMasterInfo{
		NetworkAddress: &shared.TNetworkAddress{Hostname: host, Port: int32(port)}, ClusterID: 9, Epoch: 1 << 40, Token: new("canary-token"),
	}
}

// FailNext has the next calls of the report service fail.
func (m *Master) FailNext(calls int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fail = calls
}

func (m *Master) answer() (*shared.TStatus, error) {
	if m.fail > 0 {
		m.fail--
		return nil, errors.New("send it again")
	}
	return &shared.TStatus{StatusCode: shared.TStatusCode_INTERNAL_ERROR}, nil // any answer is one
}

// ReportLanceIndexJobResult_ keeps a result.
//
//nolint:revive // the name is the generated interface's
func (m *Master) ReportLanceIndexJobResult_(_ context.Context, r *report.TLanceIndexJobReport) (*shared.TStatus, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.results = append(m.results, r)
	return m.answer()
}

// ReportLanceIndexJobTermination keeps a termination.
func (m *Master) ReportLanceIndexJobTermination(_ context.Context, r *report.TLanceIndexJobTerminationReport) (*shared.TStatus, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.terminations = append(m.terminations, r)
	return m.answer()
}

// Grant has so many requests for a permit granted. Later ones are denied.
func (m *Master) Grant(permits int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.permits = permits
}

// PermitLanceIndexJob answers as FailNext and Grant have said.
func (m *Master) PermitLanceIndexJob(context.Context, *report.TLanceIndexJobPermitRequest) (*shared.TStatus, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fail > 0 || m.permits == 0 {
		return m.answer()
	}
	m.permits--
	return &shared.TStatus{StatusCode: shared.TStatusCode_OK}, nil
}

// Results returns the results that were reported, also in calls that failed.
func (m *Master) Results() []*report.TLanceIndexJobReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.results)
}

// Terminations returns the terminations that were reported.
func (m *Master) Terminations() []*report.TLanceIndexJobTerminationReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.terminations)
}

// ResultOf waits for the result of an invocation.
func (m *Master) ResultOf(t testing.TB, invocation string) *report.TLanceIndexJobReport {
	t.Helper()
	var found *report.TLanceIndexJobReport
	await.Until(t, Bound, "a report on "+invocation, func() bool {
		results := m.Results()
		i := slices.IndexFunc(results, func(r *report.TLanceIndexJobReport) bool { return r.InvocationID == invocation })
		if i >= 0 {
			found = results[i]
		}
		return i >= 0
	})
	return found
}

// Dial connects to a service until the test ends.
func Dial(t testing.TB, at net.Addr) *thriftnet.Client {
	t.Helper()
	c, err := thriftnet.Dial(t.Context(), at.String(), thriftnet.ClientConfig{Timeout: Bound})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Beat sends a heartbeat.
func Beat(t testing.TB, b Backend, m *backend.TMasterInfo) *backend.THeartbeatResult_ {
	t.Helper()
	got, err := backend.NewHeartbeatServiceClient(Dial(t, b.HeartbeatAddr())).Heartbeat(t.Context(), m)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// WantBeat sends a heartbeat and checks the answer.
func WantBeat(t testing.TB, b Backend, m *backend.TMasterInfo, want shared.TStatusCode) {
	t.Helper()
	if got := Beat(t, b, m); got.Status.StatusCode != want {
		t.Errorf("the heartbeat is answered %s %q, want %s", got.Status.StatusCode, got.Status.ErrorMsgs, want)
	}
}

// WantStatus sends a dispatch and checks the answer.
func WantStatus(t testing.TB, b Backend, d *backend.TLanceIndexJobDispatch, want shared.TStatusCode) *shared.TStatus {
	t.Helper()
	got, err := backend.NewBackendServiceClient(Dial(t, b.Addr())).SubmitLanceIndexJob(t.Context(), d)
	if err != nil {
		t.Fatal(err)
	}
	if got.StatusCode != want {
		t.Errorf("answered %s %q, want %s", got.StatusCode, got.ErrorMsgs, want)
	}
	return got
}

// Dispatch is a dispatch for a backend, with secrets that must never be shown.
func Dispatch(b Backend, deadline time.Time) *backend.TLanceIndexJobDispatch {
	return &backend.TLanceIndexJobDispatch{
		JobID: 7, DispatchRevision: 1, InvocationID: "inv-7", BeProcessEpoch: b.ProcessEpoch(), DeadlineMs: deadline.UnixMilli(),
		MutationType: shared.TLanceIndexMutationType_CREATE, IndexName: "Idx", InvocationSecret: new(Secret),
		StorageOptions: map[string]string{"secret_access_key": "canary-option"},
	}
}

// FindLanceIndexJobClones finds none.
func (m *Master) FindLanceIndexJobClones(context.Context, *report.TLanceIndexJobClonesRequest) (*report.TLanceIndexJobClones, error) {
	return &report.TLanceIndexJobClones{}, nil
}

// Vend has a function answer the requests for a new key.
func (m *Master) Vend(vend func() *report.TLanceIndexJobKey) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.vend = vend
}

// RenewLanceIndexJobKey answers as Vend has said.
func (m *Master) RenewLanceIndexJobKey(context.Context, *report.TLanceIndexJobPermitRequest) (*report.TLanceIndexJobKey, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.vend(), nil
}
