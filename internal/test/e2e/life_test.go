//go:build e2e

package e2e

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/test/scripted"
)

// withLocal starts a master with the catalog "local" and one scripted backend.
func withLocal(t *testing.T) (*master, *scriptedBackend) {
	t.Helper()
	b := newBackend(t)
	m := startMaster(t)
	m.set("admission.enabled", "true", "local_datasets.allowed", "true", "backend.heartbeat_interval", "200ms")
	m.putCatalog(catalog.Catalog{Name: "local", Refresher: none()})
	m.register(b)
	return m, b
}

func TestCommitted(t *testing.T) {
	t.Parallel()
	m, b := withLocal(t)
	id := m.admit(createLocal(t, typed, "Demo_Vec"))
	d := b.expectSend(id)
	checkDispatch(t, d, fixture(t, typed))
	running := m.untilState(id, job.StateRunning)
	if !running.FenceHeld || !running.SlotHeld || !running.IsOpen || running.Dispatch.InvocationID != d.InvocationID {
		t.Errorf("the running job holds fence %v, slot %v, open %v, invocation %q", running.FenceHeld, running.SlotHeld,
			running.IsOpen, running.Dispatch.InvocationID)
	}
	if said := b.report(scripted.ResultOf(d, shared.TLanceIndexResultCode_NATIVE_OK)); len(said) != 0 {
		t.Errorf("the true report was answered %q, want nothing", said)
	}
	done := m.untilDone(id)
	if done.Result.Code != job.CodeNativeOK || done.Dispatch.Proof != job.ProofChildReaped || done.ResolvedAt == 0 {
		t.Errorf("result %v, proof %s, resolved at %s", done.Result, done.Dispatch.Proof, done.ResolvedAt)
	}
	checkLife(t, m, id, []string{"-/NOT_REQUIRED>PENDING/NOT_REQUIRED", "PENDING/NOT_REQUIRED>RUNNING/NOT_REQUIRED",
		"RUNNING/NOT_REQUIRED>COMMITTED/REQUIRED", "COMMITTED/REQUIRED>COMMITTED/RUNNING", "COMMITTED/RUNNING>COMMITTED/DONE"})
	for _, held := range m.backends() {
		if held.SlotsHeld != 0 {
			t.Errorf("backend %d has %d slots held, want none", held.ID, held.SlotsHeld)
		}
	}
	again := createLocal(t, typed, "demo_vec")
	if next := m.admit(again); next == id {
		t.Errorf("the second job has the first one's id %d", id)
	}
}

func checkDispatch(t *testing.T, d *backend.TLanceIndexJobDispatch, dataset string) {
	t.Helper()
	const contract = `{"scv":1,"flds":[{"fid":9,"nn":"vec","nt":"fixed_size_list","nul":false,"fsd":8,"vet":"float32","ven":true}]}`
	const properties = `{"index_type":"IVF_PQ","metric":"l2","num_bits":"8","num_partitions":"2","num_sub_vectors":"2"}`
	for _, c := range []struct {
		what      string
		got, want any
	}{
		{"mutation", d.MutationType, shared.TLanceIndexMutationType_CREATE},
		{"index name", d.IndexName, "Demo_Vec"},
		{"column", d.ColumnName, "vec"},
		{"index type", d.IndexType, "IVF_PQ"},
		{"dataset", d.DatasetURI, "file://" + dataset},
		{"version", d.AdmittedDatasetVersion, int64(1)},
		{"contract", d.SchemaContractJSON, contract},
		{"secret's length", len(d.GetInvocationSecret()), 32},
		{"partitions' bound", d.GetMaxNumPartitions(), int32(4096)},
		{"sub-vectors' bound", d.GetMaxNumSubVectors(), int32(256)},
	} {
		if c.got != c.want {
			t.Errorf("the dispatch's %s is %v, want %v", c.what, c.got, c.want)
		}
	}
	if got := d.GetPropertiesJSON(); !sameJSON(t, got, properties) {
		t.Errorf("the dispatch's properties are %s, want %s", got, properties)
	}
}

// checkLife compares a job's history with the wanted states. It also checks that revisions have no gap and the Raft
// index rises.
func checkLife(t *testing.T, m *master, id job.ID, want []string) {
	t.Helper()
	events := m.history(id)
	var got []string
	for i, e := range events {
		from, refresh := "-", job.RefreshNotRequired
		if e.From.Valid() {
			from = e.From.String()
		}
		if e.FromRefresh.Valid() {
			refresh = e.FromRefresh
		}
		got = append(got, fmt.Sprintf("%s/%s>%s/%s", from, refresh, e.To, e.ToRefresh))
		if e.Revision != job.Revision(i) || e.Job != id {
			t.Errorf("event %d of job %d is revision %d of job %d", i, id, e.Revision, e.Job)
		}
		if i > 0 && (e.Index <= events[i-1].Index || e.At < events[i-1].At || e.Term < events[i-1].Term) {
			t.Errorf("event %d of job %d does not follow the one before: %v, %v", i, id, events[i-1], e)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the life of job %d is\n%s\nwant\n%s", id, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Each answer of a backend leads to the right state of the job.
func TestOutcomes(t *testing.T) {
	t.Parallel()
	b := newBackend(t)
	m := startMaster(t)
	m.set("admission.enabled", "true", "backend.heartbeat_interval", "200ms", "dispatch.max_inflight_per_backend", "100",
		"admission.max_unresolved_per_table", "100")
	m.putCatalog(catalog.Catalog{Name: "remote", Store: "store", Refresher: none()})
	m.register(b)
	const (
		ok       = shared.TStatusCode_OK
		notFound = shared.TLanceIndexResultCode_NATIVE_NOT_FOUND
	)
	for _, c := range []struct {
		name     string
		answer   scripted.Answer
		code     shared.TLanceIndexResultCode // 0: no report
		mutation mutation.Kind
		state    job.State
		refresh  job.RefreshState
		fence    bool
		slot     bool
		message  string
	}{
		{"refused", scripted.Answer{Status: shared.TStatusCode_TOO_MANY_TASKS, Text: "busy"}, 0, mutation.Create, job.StateNotCommitted, job.RefreshNotRequired, false, false, "TOO_MANY_TASKS"},
		{"closed", scripted.Answer{Cut: true}, 0, mutation.Create, job.StateUnknown, job.RefreshNotRequired, true, true, ""},
		{"odd_status", scripted.Answer{Status: 999}, 0, mutation.Create, job.StateUnknown, job.RefreshNotRequired, true, true, "999"},
		{"stale", scripted.Answer{Status: ok}, shared.TLanceIndexResultCode_PRE_INVOCATION_STALE_ADMISSION, mutation.Create, job.StateNotCommitted, job.RefreshNotRequired, false, false, ""},
		{"conflict", scripted.Answer{Status: ok}, shared.TLanceIndexResultCode_NATIVE_COMMIT_CONFLICT, mutation.Create, job.StateNotCommitted, job.RefreshDone, false, false, ""},
		{"io", scripted.Answer{Status: ok}, shared.TLanceIndexResultCode_NATIVE_IO, mutation.Create, job.StateUnknown, job.RefreshNotRequired, true, false, ""},
		{"create_not_found", scripted.Answer{Status: ok}, notFound, mutation.Create, job.StateUnknown, job.RefreshNotRequired, true, false, ""},
		{"drop_not_found", scripted.Answer{Status: ok}, notFound, mutation.Drop, job.StateNotCommitted, job.RefreshDone, false, false, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			b.Always(c.answer)
			r := jobtest.Submission(c.mutation, "remote", "s3://bucket/"+c.name, c.name)
			id := m.admit(r)
			d := b.expectSend(id)
			if c.code != 0 {
				b.report(scripted.ResultOf(d, c.code))
			}
			j := m.until(id, func(j api.Job) string {
				if j.State == c.state && j.Refresh.State == c.refresh && j.FenceHeld == c.fence && j.SlotHeld == c.slot {
					return ""
				}
				return fmt.Sprintf("want %s, refresh %s, fence %v, slot %v", c.state, c.refresh, c.fence, c.slot)
			})
			if j.Result == nil || !strings.Contains(j.Result.Message, c.message) {
				t.Errorf("the result is %v, want %q in its message", j.Result, c.message)
			}
			if n := len(b.SentTo(id)); n != 1 {
				t.Errorf("the job was sent %d times", n)
			}
		})
	}
}

// step is a moment in a job's life at which the master is restarted.
type step struct {
	name string
	// reach brings a job to this moment and returns its id.
	reach func(*testing.T, *lifeUnderRestart) job.ID
	// after checks the job right after the restart, and follows it to the end.
	after func(*testing.T, *lifeUnderRestart, job.ID)
}

// lifeUnderRestart has what one job needs. The catalog's refresher fails until mend is called.
type lifeUnderRestart struct {
	*master
	b       *scriptedBackend
	release chan struct{} // ends the held call of the backend
	catalog catalog.Catalog
}

func (l *lifeUnderRestart) submitted(t *testing.T) job.ID {
	return l.admit(createLocal(t, typed, "idx"))
}

func (l *lifeUnderRestart) mend() {
	c := l.catalog
	c.Refresher = none()
	l.putCatalog(c)
}

// finish reports success if nobody has, and follows the job to its end.
func (l *lifeUnderRestart) finish(t *testing.T, id job.ID) {
	t.Helper()
	if j := l.job(id); j.State != job.StateCommitted {
		l.b.report(scripted.ResultOf(l.b.expectSend(id), shared.TLanceIndexResultCode_NATIVE_OK))
	}
	l.mend()
	l.untilDone(id)
	if n := len(l.b.SentTo(id)); n != 1 {
		t.Errorf("the job was sent %d times", n)
	}
	l.admit(createLocal(t, typed, "IDX")) // the name is free
}

func (l *lifeUnderRestart) mustBe(t *testing.T, id job.ID, state job.State, fence, slot bool) {
	t.Helper()
	j := l.job(id)
	if j.State != state || j.FenceHeld != fence || j.SlotHeld != slot {
		t.Fatalf("after the restart the job is %s, fence %v, slot %v; want %s, %v, %v", j.State, j.FenceHeld, j.SlotHeld, state, fence, slot)
	}
}

// sendHeld sends a job to a backend that holds back its answer.
func sendHeld(t *testing.T, l *lifeUnderRestart) job.ID {
	l.b.Always(scripted.Answer{Held: l.release})
	id := l.submitted(t)
	l.b.expectSend(id)
	l.untilState(id, job.StateRunning)
	return id
}

func sendAnswered(t *testing.T, l *lifeUnderRestart) job.ID {
	id := l.submitted(t)
	l.b.expectSend(id)
	l.untilMetric(`lancemaster_dispatches_total{class="accepted"}`, 1)
	return id
}

func reportResult(t *testing.T, l *lifeUnderRestart) job.ID {
	id := sendAnswered(t, l)
	r := scripted.ResultOf(l.b.expectSend(id), shared.TLanceIndexResultCode_NATIVE_OK)
	r.TerminationProof = nil // the worker is not gone yet
	l.b.report(r)
	return id
}

var steps = []step{
	{
		"admitted",
		func(t *testing.T, l *lifeUnderRestart) job.ID {
			l.set("dispatch.paused", "true")
			return l.submitted(t)
		},
		func(t *testing.T, l *lifeUnderRestart, id job.ID) {
			l.mustBe(t, id, job.StatePending, true, false)
			if n := len(l.b.SentTo(id)); n != 0 {
				t.Errorf("a PENDING job was sent while dispatch is paused")
			}
			l.set("dispatch.paused", "false")
			l.finish(t, id)
		},
	}, {
		"sent, not answered", sendHeld,
		func(t *testing.T, l *lifeUnderRestart, id job.ID) {
			l.mustBe(t, id, job.StateRunning, true, true)
			close(l.release)
			l.finish(t, id)
		},
	}, {
		"answered OK", sendAnswered,
		func(t *testing.T, l *lifeUnderRestart, id job.ID) {
			l.mustBe(t, id, job.StateRunning, true, true)
			l.finish(t, id)
		},
	}, {
		"reported, refresh owed, worker alive", reportResult,
		func(t *testing.T, l *lifeUnderRestart, id job.ID) {
			l.mustBe(t, id, job.StateCommitted, true, true)
			l.b.terminated(scripted.TerminationOf(l.b.expectSend(id)))
			l.mustBe(t, id, job.StateCommitted, true, false)
			l.finish(t, id)
		},
	}, {
		"refresh failed, worker gone",
		func(t *testing.T, l *lifeUnderRestart) job.ID {
			id := reportResult(t, l)
			l.b.terminated(scripted.TerminationOf(l.b.expectSend(id)))
			l.until(id, func(j api.Job) string {
				if j.Refresh.LastFailure == nil {
					return "its refresh has not failed"
				}
				return ""
			})
			return id
		},
		func(t *testing.T, l *lifeUnderRestart, id job.ID) {
			l.mustBe(t, id, job.StateCommitted, true, false)
			l.finish(t, id)
		},
	}, {
		"refreshed, worker alive",
		func(t *testing.T, l *lifeUnderRestart) job.ID {
			id := reportResult(t, l)
			l.mend()
			l.until(id, func(j api.Job) string {
				if j.Refresh.State != job.RefreshDone {
					return "its refresh is not done"
				}
				return ""
			})
			return id
		},
		func(t *testing.T, l *lifeUnderRestart, id job.ID) {
			l.mustBe(t, id, job.StateCommitted, false, true)
			if j := l.job(id); !j.IsOpen {
				t.Errorf("a job that holds a slot is not open")
			}
			l.b.terminated(scripted.TerminationOf(l.b.expectSend(id)))
			l.untilDone(id)
			l.admit(createLocal(t, typed, "idx"))
		},
	},
}

// The master is killed or stopped between any two steps of a job's life. The job continues and is never sent twice.
func TestRestartBetweenSteps(t *testing.T) {
	t.Parallel()
	for _, s := range steps {
		for _, how := range []struct {
			name string
			end  func(*master)
		}{
			{"kill -9", (*master).kill},
			{"SIGTERM", (*master).terminate},
		} {
			t.Run(s.name+"/"+how.name, func(t *testing.T) {
				t.Parallel()
				m, b := withLocal(t)
				l := &lifeUnderRestart{master: m, b: b, release: make(chan struct{})}
				m.set("refresh.retry_interval", "200ms")
				before, err := m.client.Catalog(t.Context(), "local")
				m.need(err, "getting the catalog")
				before.Refresher = failing()
				l.catalog = m.putCatalog(before.Catalog).Catalog
				id := s.reach(t, l)
				known := m.job(id)
				how.end(m)
				m.start()
				after := m.job(id)
				if after.Revision < known.Revision || !sameIntent(known, after) {
					t.Errorf("the restart changed the job from %+v to %+v", known, after)
				}
				s.after(t, l, id)
				checkRevisions(t, m, id)
			})
		}
	}
}

// sameIntent compares the fields that never change.
func sameIntent(a, b api.Job) bool {
	return a.ID == b.ID && a.Creator == b.Creator && a.RequestID == b.RequestID && a.CreatedAt == b.CreatedAt &&
		a.Target == b.Target && reflect.DeepEqual(a.Spec, b.Spec) && a.Snapshot == b.Snapshot
}

// checkRevisions checks that each revision has one event, and that the job was RUNNING only once.
func checkRevisions(t *testing.T, m *master, id job.ID) {
	t.Helper()
	running := 0
	for i, e := range m.history(id) {
		if i < 16 && e.Revision != job.Revision(i) {
			t.Errorf("event %d of job %d is revision %d", i, id, e.Revision)
		}
		if e.To == job.StateRunning && e.From != job.StateRunning {
			running++
		}
	}
	if running > 1 {
		t.Errorf("job %d entered RUNNING %d times", id, running)
	}
}
