package rpc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bound is how long a test waits for what should happen at once.
const bound = 10 * time.Second

// master is a whole cluster of one in memory: the real transitions behind the interfaces that the service uses.
type master struct {
	mu       sync.Mutex
	state    *jobtest.State
	proposed []job.Command
	latched  []string
	barriers int
	now      time.Time

	fail      func(job.Command) error // before anything is applied
	lose      error                   // after it was applied
	interfere func(job.Command)       // before the command, as another's would be
	barrier   func(context.Context) error
	leader    func(context.Context) (string, error)
	readFails error
}

func newMaster(t testing.TB) *master {
	t.Helper()
	return newMasterWith(t, false)
}

// newMasterWith has one backend, which may be a worker.
func newMasterWith(t testing.TB, worker bool) *master {
	t.Helper()
	m := &master{state: jobtest.Formed(), now: time.UnixMilli(1_700_000_000_000)}
	m.must(t, job.ChangeSettings{Header: m.head(), Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}})
	m.must(t, job.PutCatalog{Header: m.head(), Catalog: catalog.Catalog{Name: "c", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	m.must(t, job.AddBackend{Header: m.head(), Worker: worker, Address: job.Address{Host: "b", BePort: 9060, HeartbeatPort: 9050}})
	return m
}

func (m *master) head() job.Header { return job.Header{At: millis(m.Now), Actor: "test"} }

func (m *master) Now() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// apply applies a command as if another had proposed it.
func (m *master) apply(c job.Command) (job.Answer, *refuse.Refusal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change, refusal := m.state.Apply(c)
	return change.Answer, refusal
}

func (m *master) must(t testing.TB, c job.Command) job.Answer {
	t.Helper()
	answer, refusal := m.apply(c)
	if refusal != nil {
		t.Fatalf("%s: %v", c.Name(), refusal)
	}
	return answer
}

func (m *master) Propose(_ context.Context, c job.Command) (job.Answer, error) {
	m.mu.Lock()
	m.proposed = append(m.proposed, c)
	fail, interfere, lose := m.fail, m.interfere, m.lose
	m.mu.Unlock()
	if fail != nil {
		if err := fail(c); err != nil {
			return job.Answer{}, err
		}
	}
	if interfere != nil {
		interfere(c)
	}
	answer, refusal := m.apply(c)
	if lose != nil {
		return job.Answer{}, lose
	}
	if refusal != nil {
		return job.Answer{}, refusal
	}
	return answer, nil
}

func (m *master) Read(f func(*job.Live)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(m.state.Live)
}

func (m *master) Job(id job.ID) (*job.Record, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state.Job(id), m.readFails
}

func (m *master) ReadBarrier(ctx context.Context) error {
	m.mu.Lock()
	m.barriers++
	m.mu.Unlock()
	if m.barrier != nil {
		return m.barrier(ctx)
	}
	return nil
}

func (m *master) WaitLeader(ctx context.Context) (string, error) {
	if m.leader != nil {
		return m.leader(ctx)
	}
	return "", nil
}

func (m *master) CloseLatch(_ job.ID, invocation string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.latched = append(m.latched, invocation)
}

// change sets what the master does while a server is at it.
func (m *master) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *master) commands() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for _, c := range m.proposed {
		names = append(names, c.Name())
	}
	return names
}

func (m *master) record(t testing.TB, id job.ID) *job.Record {
	t.Helper()
	rec, err := m.Job(id)
	if err != nil || rec == nil {
		t.Fatalf("job %d: %v, %v", id, rec, err)
	}
	return rec
}

// secret is the invocation secret of every job that these tests dispatch.
const secret = "0123456789abcdef0123456789abcdef"

const epoch = 1_699_999_000_000

// admit admits a job.
func (m *master) admit(t testing.TB, index string, kind mutation.Kind) *job.Record {
	t.Helper()
	spec := job.Spec{Mutation: kind, MaxNumPartitions: 4096, MaxNumSubVectors: 256, ExecuteDeadline: times.Duration(time.Hour)}
	contract := ""
	if kind != mutation.Drop {
		spec.IndexType, spec.Column = indextype.BTree, "id"
		contract = `{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}`
	}
	answer := m.must(t, job.Admit{
		Header: m.head(),
		Target: job.Target{
			Catalog: "c", Store: "s3", Database: "d", Table: "t", Provider: job.Provider, Locator: "s3://b/t",
			IndexName: index, IndexKey: indextype.NormalizeName(index),
		},
		Spec: spec, Snapshot: job.Snapshot{DatasetVersion: 1, SchemaContract: contract, Source: job.SnapshotCaller},
	})
	return answer.Job
}

// running admits a job and marks it RUNNING.
func (m *master) running(t testing.TB, index string) *job.Record {
	t.Helper()
	r := m.admit(t, index, mutation.Create)
	return m.must(t, job.MarkRunning{
		Header: m.head(), Job: r.ID, Expected: r.Revision, Backend: 1, ProcessEpoch: epoch, InvocationID: "inv-" + index,
		SecretHash: sha256.Sum256([]byte(secret)), DeadlineAt: millis(m.Now) + 3_600_000,
	}).Job
}

// unknown makes a RUNNING job UNKNOWN.
func (m *master) unknown(t testing.TB, r *job.Record) *job.Record {
	t.Helper()
	return m.must(t, job.Complete{Header: m.head(), Identity: identity(r), Code: job.CodeNoTrustedResult, Proof: job.ProofNone}).Job
}

func identity(r *job.Record) job.Identity {
	return job.Identity{Job: r.ID, Revision: r.Dispatch.Revision, InvocationID: r.Dispatch.InvocationID, ProcessEpoch: r.Dispatch.ProcessEpoch}
}

// safeLog is a log that tests read.
type safeLog struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *safeLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *safeLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// bench is a master with the report service in front of it.
type bench struct {
	*master
	log     *safeLog
	reg     *prometheus.Registry
	reports *Reports
}

func newBench(t testing.TB) *bench {
	t.Helper()
	b := &bench{master: newMaster(t), log: &safeLog{}, reg: prometheus.NewRegistry()}
	metrics := NewMetrics(b.reg)
	b.reports = NewReports(ReportConfig{
		Journal: b, State: b, Leadership: b, Latches: b, Now: b.Now, Metrics: metrics, LeaderWait: 100 * time.Millisecond,
		Logger:  slog.New(slog.NewJSONHandler(b.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Forward: func(context.Context, string, Report) (Verdict, error) { return Verdict{}, errLost },
	})
	return b
}

var errLost = errors.New("the answer was lost, with /some/path and internals")

func ptr[T any](v T) *T { return &v }
