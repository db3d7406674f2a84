// Package apitest is a master in memory for tests: the real API over the real state machine. Its journal applies at
// once. There is no Raft, no backend and no other master.
package apitest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
	"github.com/lancemaster/lancemaster/internal/leader/holds"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/leader/webhook"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	_ "github.com/lancemaster/lancemaster/internal/test/hermetic" // for the tests that use this package
)

// Master is a formed cluster of one. A test may change its fields before the first request.
type Master struct {
	// Config is what the API stands on.
	Config api.Config
	// Status is what the cluster's status tells.
	Status members.Overview
	// Beats are what heartbeats tell of backends, for a test to fill.
	Beats Beats
	// Lose, where set, has the journal fail with an error after it has applied a command.
	Lose func(job.Command) error

	mu    sync.Mutex
	index uint64
	now   time.Time
}

// Beats are what heartbeats tell of backends.
type Beats map[job.BackendID]backends.Status

// Status returns what is known of a backend.
func (b Beats) Status(id job.BackendID) (backends.Status, bool) {
	s, ok := b[id]
	return s, ok
}

// idle is a dispatcher that does nothing and remembers nothing.
type idle struct{}

// Explain knows of no job.
func (idle) Explain(*job.Record) (dispatch.Explanation, bool) { return dispatch.Explanation{}, false }

// Start is when the master's clock begins. It goes on by a second with each command.
var Start = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// New makes a master with admission open and local datasets allowed.
func New(t testing.TB) *Master {
	t.Helper()
	return NewAt(t, job.CurrentLevel)
}

// NewAt is New at a feature level.
func NewAt(t testing.TB, level int32) *Master {
	t.Helper()
	state, err := fsm.Open(fsm.Config{Path: filepath.Join(t.TempDir(), "state.db")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = state.Close() })
	m := &Master{now: Start, Beats: Beats{}}
	datasets := tables.New(state, dispatch.NewReferences())
	guard := spare.New(state, datasets, m.Now)
	submissions := admission.New(state, m, fixtures{datasets}, guard, m.Now, func() int { return 1 }, m.ReadBarrier)
	stored, err := upkeep.New(upkeep.Config{
		State: state, Tables: fixtures{datasets}, Submit: submissions.Submit, Heartbeats: m.Beats.Status, Now: m.Now,
		Propose: m.Propose, Guard: preview.Guard{Forecaster: guard.Forecaster, Space: guard.Space, ErasureHolders: guard.ErasureHolders},
	})
	if err != nil {
		t.Fatal(err)
	}
	terms := holds.New(holds.Config{Read: state.Read, Propose: m.Propose, Now: m.Now, Logger: slog.New(slog.DiscardHandler)})
	stopped, stop := context.WithCancel(t.Context())
	stop() // it renews, and lets no lease expire, however slow the machine is
	if err := terms.Start(stopped, 1); err != nil {
		t.Fatal(err)
	}
	m.Config = api.Config{
		Holds: terms, Scopes: datasets.Scopes, Pins: datasets.Pins,
		Upkeep: stored, Webhook: func() webhook.Fault { return webhook.Fault{} }, State: state, Journal: m, Leadership: m, Cluster: m, Auth: auth.New(auth.Config{Now: m.Now, Anonymous: authz.RoleAdmin, Registry: func() (all []*job.Token) {
			state.Read(func(l *job.Live) { all = l.Tokens() })
			return all
		}}),
		Submit: submissions.Submit, Retry: submissions.Retry, Open: datasets.Open, Writes: datasets.Writes, Find: datasets.Find, List: datasets.List,
		ForceRelease: func(ctx context.Context, actor string, id job.ID, expected *job.Revision, note string) (*job.Record, error) {
			rec, err := state.Job(id)
			if err != nil || rec == nil {
				return nil, errors.Join(err, errors.New("there is no such job"))
			}
			answer, err := m.Propose(ctx, job.ForceRelease{Header: m.header(actor), Job: id, Expected: rec.Revision, Note: note, Warning: "the outcome stays UNKNOWN"})
			return answer.Job, err
		},
		Explain: explain.New(explain.Config{
			State: state, Dispatcher: idle{}, Liveness: m.Beats, Members: func() int { return 1 },
			ReleasableIn: func(*job.Record) time.Duration { return 0 }, Now: m.Now,
		}).Explain,
		Heartbeats: m.Beats.Status, AskBackend: func(job.BackendID) {},
		Node: func() api.Node {
			return api.Node{NodeID: "master-1", Version: "v1", Ready: true, LeaderID: "master-1", RaftState: "Leader", RaftTerm: 1, StartedAt: times.Millis(Start.UnixMilli()),
				AppliedIndex: state.Applied().Index, ClusterID: 1, Incarnation: 1, Level: m.level(), MaxLevel: journal.MaxLevel, Voters: 1, Address: "127.0.0.1:8030"}
		},
		Snapshot: func(context.Context) (io.ReadCloser, int64, error) {
			return io.NopCloser(strings.NewReader("a snapshot")), int64(len("a snapshot")), nil
		},
		Ready: func() (bool, string) { return true, "" }, Standby: func() (bool, string) { return false, "it leads" },
		WhoLeads: func() (api.Leader, bool) {
			return api.Leader{NodeID: "master-1", Self: true, Term: 1, Address: "127.0.0.1:8030"}, true
		},
		Metrics: http.NotFoundHandler(), Stopping: make(chan struct{}), Now: m.Now, Logger: slog.New(slog.DiscardHandler),
	}
	system := m.header(job.ActorSystem)
	m.Must(t, job.Form{Header: system, ClusterID: 1, Level: level, Settings: settings.LevelDefaults(0, level), Members: jobtest.Members("master-1")})
	m.Must(t, job.TermStart{Header: system, Term: 1})
	m.Must(t, job.ChangeSettings{Header: system, Values: []settings.Value{{Name: "admission.enabled", Value: "true"}, {Name: "local_datasets.allowed", Value: "true"}}})
	return m
}

// Serve serves the API until the test ends and returns its host:port.
func (m *Master) Serve(t testing.TB) string {
	t.Helper()
	server := httptest.NewServer(api.New(m.Config))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// Now reads the master's clock.
func (m *Master) Now() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}

// Pass has the master's clock go on.
func (m *Master) Pass(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now = m.now.Add(d)
}

func (m *Master) header(actor string) job.Header {
	return job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: actor}
}

func (m *Master) level() (level int32) {
	m.Config.State.Read(func(l *job.Live) { level = l.Cluster().Level })
	return level
}

// Must applies a command that cannot be refused.
func (m *Master) Must(t testing.TB, c job.Command) job.Answer {
	t.Helper()
	answer, err := m.Propose(t.Context(), c)
	if err != nil {
		t.Fatalf("%s: %v", c.Name(), err)
	}
	return answer
}

// Propose applies a command at once.
func (m *Master) Propose(_ context.Context, c job.Command) (job.Answer, error) {
	data, err := journal.EncodeAt(m.level(), c)
	if refusal, ok := errors.AsType[*refuse.Refusal](err); ok {
		return job.Answer{}, refusal
	}
	if err != nil {
		return job.Answer{}, errors.Join(job.ErrNotAppended, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index++
	m.now = m.now.Add(time.Second)
	r, _ := m.Config.State.Apply(&raft.Log{Index: m.index, Term: 1, Type: raft.LogCommand, Data: data}).(*fsm.Result)
	switch {
	case r.Err != nil:
		return job.Answer{}, r.Err
	case r.Refusal != nil:
		return job.Answer{}, r.Refusal
	case m.Lose != nil && m.Lose(c) != nil:
		return job.Answer{}, m.Lose(c)
	}
	return r.Answer, nil
}

// WaitLeader says that this master leads.
func (m *Master) WaitLeader(context.Context) (string, error) { return "", nil }

// ReadBarrier has nothing to wait for.
func (m *Master) ReadBarrier(context.Context) error { return nil }

// Overview returns Status.
func (m *Master) Overview(context.Context) (members.Overview, error) { return m.Status, nil }

// The membership is only what Status says: nothing joins or leads.

func noMember(id string) error {
	return &refuse.Refusal{Code: refuse.CodeNotFound, Message: fmt.Sprintf("there is no member %q", id), Step: remedy.Run("see", remedy.Lancemaster("cluster", "status"))}
}

func (m *Master) find(id string) int {
	return slices.IndexFunc(m.Status.Members, func(s members.MemberStatus) bool { return s.NodeID == id })
}

// AddMember adds a member that does not vote yet.
func (m *Master) AddMember(_ context.Context, _, id, address string) (members.MemberStatus, error) {
	added := members.MemberStatus{NodeID: id, Address: address, InstanceID: "new", Reachable: true, Version: "v1"}
	m.Status.Members = append(m.Status.Members, added)
	return added, nil
}

// ReplaceMember gives a member another disk.
func (m *Master) ReplaceMember(_ context.Context, _, id, address string) (members.MemberStatus, error) {
	i := m.find(id)
	if i < 0 {
		return members.MemberStatus{}, noMember(id)
	}
	replaced := &m.Status.Members[i]
	replaced.InstanceID, replaced.Address = "new", cmp.Or(address, replaced.Address)
	return *replaced, nil
}

// RemoveMember removes a member.
func (m *Master) RemoveMember(_ context.Context, _, id string) error {
	i := m.find(id)
	if i < 0 {
		return noMember(id)
	}
	m.Status.Members = slices.Delete(m.Status.Members, i, i+1)
	return nil
}

// TransferLeader names the new leader.
func (m *Master) TransferLeader(_ context.Context, _, id string) (string, error) {
	if id != "" && m.find(id) < 0 {
		return "", noMember(id)
	}
	return cmp.Or(id, "master-2"), nil
}

// Client makes a client that lives as long as the test.
func Client(t testing.TB, cfg client.Config) *client.Client {
	t.Helper()
	c, err := client.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// fixtures reads tables of which the test data may hold only the manifest.
type fixtures struct{ *tables.Reader }

// Missing takes such a table for whole.
func (fixtures) Missing(context.Context, job.Target) (inspect.Loss, error) {
	return inspect.Loss{}, nil
}
