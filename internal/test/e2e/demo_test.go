//go:build e2e

package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// createArgs returns the arguments of an `index create` that would be admitted.
func createArgs(t *testing.T, name string, more ...string) []string {
	t.Helper()
	return append([]string{"index", "create", fixture(t, typed), "id", "--type", "btree", "--catalog", "local", "--name", name}, more...)
}

// startUp starts a master with a stub.
func startUp(t *testing.T, data string) *master {
	t.Helper()
	p := launch(t, "lancemaster", nil, "up", filepath.Dir(fixture(t, typed)), "--stub", "--data", data, "--listen", anyPort)
	m := &master{t: t, proc: p, http: p.ExpectLine(`LANCEMASTER_ADDR=(\S+)`)[1]}
	m.call()
	return m
}

// A newcomer's first steps: start a master with a stub, have it refuse a job, and look at the job and its history. The
// index name is free afterwards.
func TestDemoPath(t *testing.T) {
	t.Parallel()
	m := startUp(t, filepath.Join(t.TempDir(), "data"))
	var submitted api.Submitted
	m.cliJSON(&submitted, createArgs(t, "demo", "--request-id", "demo-1")...)
	if submitted.Outcome != intake.SubmissionAdmitted || submitted.Job == nil || submitted.Job.ID != 1 || submitted.Job.RequestID != "demo-1" {
		t.Fatalf("index create answered %+v", submitted)
	}
	if r := m.cli("job", "wait", "1", "--timeout", "30s"); r.Code != 3 {
		t.Fatalf("job wait: want exit code 3, %s", r)
	}
	checkDemoJob(t, m)

	var again, repeated api.Submitted
	m.cliJSON(&again, createArgs(t, "demo", "--dry-run")...)
	if again.Outcome != intake.SubmissionDryRun || again.Job == nil || len(again.Advice) != 0 {
		t.Errorf("the name is not free again: %+v", again)
	}
	m.cliJSON(&repeated, createArgs(t, "demo", "--request-id", "demo-1")...)
	if repeated.Outcome != intake.SubmissionExisting || repeated.Job.ID != 1 {
		t.Errorf("the same request again: %+v", repeated)
	}
	if r := m.cli(createArgs(t, "demo", "--wait")...); r.Code != 3 {
		t.Errorf("index create --wait: want exit code 3, %s", r)
	}
	m.proc.Terminate()
	if r := m.cli("job", "list"); r.Code != 1 || !strings.Contains(r.Stderr, "cannot connect to "+m.http) {
		t.Errorf("with no master: want exit code 1 and the address, %s", r)
	}
}

func checkDemoJob(t *testing.T, m *master) {
	t.Helper()
	var j api.Job
	m.cliJSON(&j, "job", "show", "1")
	if j.State != job.StateNotCommitted || j.Refresh.State != job.RefreshNotRequired || j.FenceHeld || j.SlotHeld || j.IsOpen || j.ResolvedAt == 0 {
		t.Errorf("the job is %+v", j)
	}
	if j.Target.Catalog != "local" || j.Target.Locator != "file://"+fixture(t, typed) || j.Target.IndexName != "demo" {
		t.Errorf("the target is %+v", j.Target)
	}
	if j.Creator != actor || j.RequestID != "demo-1" || j.Snapshot.DatasetVersion != 1 {
		t.Errorf("creator %q, request id %q, snapshot %+v", j.Creator, j.RequestID, j.Snapshot)
	}
	if j.Result == nil || j.Result.Code != job.CodeResourceRejected || !strings.Contains(j.Result.Message, "NOT_IMPLEMENTED_ERROR") ||
		!strings.Contains(j.Result.Message, "safe to resubmit") {
		t.Errorf("the result is %+v; want the stub's NOT_IMPLEMENTED_ERROR in it, and that it is safe to resubmit", j.Result)
	}
	if j.Dispatch.BackendID != 1 || j.Dispatch.Proof != job.ProofNotEnqueued {
		t.Errorf("the dispatch is %+v", j.Dispatch)
	}
	if out := m.cliOK("job", "show", "1"); !strings.Contains(out, "NOT_COMMITTED") || !strings.Contains(out, "refused the job (not implemented): lanceworker-stub accepts no work") {
		t.Errorf("job show printed\n%s", out)
	}
	var h api.History
	m.cliJSON(&h, "job", "history", "1")
	var states []job.State
	for i, e := range h.Events {
		states = append(states, e.To)
		if e.Revision != job.Revision(i) || e.Job != 1 || e.At == 0 || e.Index == 0 || e.Term == 0 || e.Kind == "" || i == 0 && e.Actor != actor {
			t.Errorf("event %d is %+v", i, e)
		}
	}
	if want := []job.State{job.StatePending, job.StateRunning, job.StateNotCommitted}; !slices.Equal(states, want) {
		t.Errorf("the job's life is %v, want %v", states, want)
	}
}

// A restarted master finds its data and its stub, even if the stub has another port now.
func TestUpAgain(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	for round := 1; round <= 3; round++ {
		m := startUp(t, data)
		if r := m.cli(createArgs(t, "demo", "--wait", "--timeout", "30s")...); r.Code != 3 {
			t.Fatalf("round %d: index create --wait: want exit code 3, %s", round, r)
		}
		if backends := m.backends(); len(backends) != 1 || !backends[0].Alive {
			t.Errorf("round %d: the backends are %+v, want one that is alive", round, backends)
		}
		if n := len(m.list()); n != round {
			t.Errorf("round %d: there are %d jobs", round, n)
		}
		if round == 2 {
			m.kill()
		} else {
			m.terminate()
		}
	}
}

// The stub also works as a separate program that is registered by hand.
func TestStubProgram(t *testing.T) {
	t.Parallel()
	stub := launch(t, "lanceworker-stub", nil, "--listen", "127.0.0.1:0", "--heartbeat-listen", "127.0.0.1:0")
	at := stub.ExpectLine(`backend 127\.0\.0\.1:(\d+) heartbeat 127\.0\.0\.1:(\d+)`)
	m := startMaster(t)
	m.cliOK("settings", "set", "admission.enabled=true", "local_datasets.allowed=true")
	m.cliOK("catalog", "create", "local")
	m.cliOK("backend", "add", "127.0.0.1", "--be-port", at[1], "--heartbeat-port", at[2])
	if r := m.cli(createArgs(t, "i", "--wait", "--timeout", "30s")...); r.Code != 3 || !strings.Contains(r.Stderr, "(not implemented): lanceworker-stub accepts no work") {
		t.Errorf("index create --wait: want exit code 3 and the stub's reason, %s", r)
	}
	// The stub stops, so the job waits for another backend.
	stub.Terminate()
	m.set("backend.heartbeat_interval", "100ms")
	programs.Eventually(t, patience, func() string {
		if m.backends()[0].Alive {
			return "the backend is alive"
		}
		return ""
	})
	id := m.admit(createLocal(t, typed, "waits"))
	launch(t, "lanceworker-stub", nil, "--listen", "127.0.0.1:"+at[1], "--heartbeat-listen", "127.0.0.1:"+at[2])
	m.untilState(id, job.StateNotCommitted)
}
