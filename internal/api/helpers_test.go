package api_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/apitest"
	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// epoch is the process that the jobs of populated were sent to.
const epoch = 1_700_000_000_000

// populated makes a master with a job of each kind that an operator can do something to, created by "maintain".
func populated(t *testing.T) *apitest.Master {
	t.Helper()
	m := apitest.New(t)
	m.Config.Cluster = willing{m}
	operator := head(m, "ops")
	m.Must(t, job.PutCatalog{Header: operator, Catalog: catalog.Catalog{Name: "lake", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	m.Must(t, job.PutCatalog{Header: operator, Catalog: catalog.Catalog{Name: "unused", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
	m.Must(t, job.AddBackend{Header: operator, Address: job.Address{Host: "b", BePort: 9060, HeartbeatPort: 9050}})
	m.Must(t, job.ChangeSettings{Header: operator, Values: []settings.Value{{Name: "dispatch.max_inflight_per_backend", Value: "9"}}})
	for _, index := range []string{"pending", "unknown", "committed"} {
		submitted(t, m, index)
	}
	send(t, m, unknownJob)
	complete(t, m, unknownJob, job.CodeNoTrustedResult)
	send(t, m, committedJob)
	complete(t, m, committedJob, job.CodeNativeOK)
	return m
}

const (
	pendingJob   job.ID = 1
	unknownJob   job.ID = 2
	committedJob job.ID = 3 // it holds a slot still
)

func head(m *apitest.Master, actor string) job.Header {
	return job.Header{At: times.Millis(m.Now().UnixMilli()), Actor: actor}
}

// submission asks for an index of a real table.
func submission(t *testing.T, index string) intake.Submission {
	t.Helper()
	table, err := filepath.Abs("../../testdata/lance/typed.lance")
	if err != nil {
		t.Fatal(err)
	}
	return intake.Submission{Catalog: "lake", Table: table, IndexName: index, Mutation: mutation.Create, IndexType: "btree", Column: "id"}
}

func submitted(t *testing.T, m *apitest.Master, index string) *job.Record {
	t.Helper()
	s := submission(t, index)
	s.Actor = "maintain"
	got, err := m.Config.Submit(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return got.Job
}

func send(t *testing.T, m *apitest.Master, id job.ID) {
	t.Helper()
	m.Must(t, job.MarkRunning{Header: head(m, job.ActorSystem), Job: id, Backend: 1, ProcessEpoch: epoch, InvocationID: "inv", SecretHash: job.Hash{1},
		DeadlineAt: times.Millis(m.Now().Add(time.Hour).UnixMilli())})
}

func complete(t *testing.T, m *apitest.Master, id job.ID, code job.ResultCode) {
	t.Helper()
	m.Must(t, job.Complete{Header: head(m, "backend:1"), Identity: job.Identity{Job: id, Revision: 1, InvocationID: "inv", ProcessEpoch: epoch}, Code: code, Proof: job.ProofNone})
}

// willing does what is asked of a cluster's membership.
type willing struct{ *apitest.Master }

func (willing) AddMember(_ context.Context, _, id, address string) (members.MemberStatus, error) {
	return members.MemberStatus{NodeID: id, Address: address, Voter: true}, nil
}

func (willing) ReplaceMember(_ context.Context, _, id, _ string) (members.MemberStatus, error) {
	return members.MemberStatus{NodeID: id, InstanceID: "new"}, nil
}
func (willing) RemoveMember(context.Context, string, string) error { return nil }

func (willing) TransferLeader(_ context.Context, _, id string) (string, error) { return id, nil }

// tokenOf registers a token with a role, under the role's name.
func tokenOf(t *testing.T, m *apitest.Master, role authz.Role) string {
	t.Helper()
	text := auth.NewToken()
	m.Must(t, job.PutToken{Header: head(m, "root"), Token: role.String(), Role: role, Hash: hashOf(t, text)})
	return text
}

func hashOf(t *testing.T, token string) job.Hash {
	t.Helper()
	hash, err := auth.HashToken(token)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

// follows is a master that follows another.
type follows struct {
	*apitest.Master
	leader string
}

func (f follows) WaitLeader(context.Context) (string, error) { return f.leader, nil }

// toPeer carries what a follower passes on to its leader, and may fail it.
type toPeer struct {
	address string
	before  func(*http.Request) error // nothing arrived
	after   func(*http.Request) error // it was served
}

func (p toPeer) RoundTrip(r *http.Request) (*http.Response, error) {
	if p.before != nil {
		if err := p.before(r); err != nil {
			return nil, err
		}
	}
	out := r.Clone(r.Context())
	out.URL.Host, out.Host = p.address, "master-1"
	answer, err := http.DefaultTransport.RoundTrip(out)
	if err == nil && p.after != nil {
		if err = p.after(r); err != nil {
			_ = answer.Body.Close()
			return nil, err
		}
	}
	return answer, err
}

// serve serves until the test ends.
func serve(t *testing.T, handler http.Handler) (address string) {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// followerOf makes a master that passes calls on to a leader. What it has itself is older.
func followerOf(t *testing.T, leader *apitest.Master) (*apitest.Master, *toPeer) {
	t.Helper()
	f := apitest.New(t)
	way := &toPeer{address: serve(t, api.New(leader.Config).Peer())}
	f.Config.Leadership, f.Config.Leader = follows{f, "master-1"}, way
	f.Config.Ready = func() (bool, string) { return false, "this node does not lead; the leader is master-1" }
	f.Config.Standby = func() (bool, string) { return true, "" }
	return f, way
}

// call makes a call and returns its answer: of a stream what comes first. A body that is no text is sent as JSON.
func call(t *testing.T, method, url, token string, body any, headers ...string) (status int, text string) {
	t.Helper()
	var content io.Reader = http.NoBody
	switch b := body.(type) {
	case nil:
	case string:
		content = strings.NewReader(b)
	case io.Reader:
		content = b
	default:
		data, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		content = bytes.NewReader(data)
	}
	r, err := http.NewRequestWithContext(t.Context(), method, url, content)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	if host := r.Header.Get("Host"); host != "" {
		r.Host = host
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer answer.Body.Close()
	if answer.Header.Get("Content-Type") == "text/event-stream" {
		first := make([]byte, 1<<10)
		n, err := answer.Body.Read(first)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StatusCode, string(first[:n])
	}
	out, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(out)
}

// problemIn reads a problem document.
func problemIn(t *testing.T, text string) api.Problem {
	t.Helper()
	var p api.Problem
	if err := json.Unmarshal([]byte(text), &p); err != nil || p.Detail == "" || p.Next == "" || p.Status == 0 {
		t.Errorf("no problem document: %v: %s", err, text)
	}
	return p
}
