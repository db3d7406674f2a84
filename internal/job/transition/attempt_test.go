package transition_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// trial has workers that die, hang and come back, and a table that says the truth.
type trial struct {
	t       *rapid.T
	state   *jobtest.State
	now     times.Millis
	working []*work
	tables  map[job.ID]*truth
	seen    map[string]int
}

// truth is what became of one job's index. A worker can make sure that no attempt commits any more: then it is sealed.
type truth struct{ committed, sealed bool }

// work is an attempt of which the master may know nothing any more.
type work struct {
	job.Identity
	settle bool
	report *job.Complete // made, and perhaps never delivered
}

// TestVerdicts loses workers, reports and time at random. What the master says of a job must be true, and stay true.
func TestVerdicts(t *testing.T) {
	seen := map[string]int{}
	history := func(t *rapid.T) {
		w := &trial{t: t, state: jobtest.Formed(), now: 1000, tables: map[job.ID]*truth{}, seen: seen}
		w.must(job.ChangeSettings{Header: w.head(), Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}})
		w.must(job.PutCatalog{Header: w.head(), Catalog: catalog.Catalog{Name: "a", Store: "s"}})
		for _, host := range []string{"w1", "w2"} {
			w.must(job.AddBackend{Header: w.head(), Worker: true, Address: job.Address{Host: host, BePort: 1, HeartbeatPort: 2}})
		}
		t.Repeat(map[string]func(*rapid.T){
			"admit": w.admit, "send": w.send, "send more": w.send, "work": w.work, "work more": w.work, "report": w.report,
			"report more": w.report, "lose": w.lose, "disturb": w.disturb, "": w.check,
		})
	}
	// Some ends are so rare that one round of histories may lack them.
	unseen := []string{"COMMITTED", "NOT_COMMITTED", "UNKNOWN", "committed after it was lost", "refused by the seal", "restored"}
	for round := 0; round < 100 && len(unseen) > 0; round++ {
		checkMore(t, history)
		unseen = slices.DeleteFunc(unseen, func(what string) bool { return seen[what] > 0 })
	}
	if len(unseen) > 0 {
		t.Errorf("never happened: %q", unseen)
	}
}

func (w *trial) head() job.Header { w.now++; return job.Header{At: w.now, Actor: "ann"} }

func (w *trial) must(c job.Command) job.Change {
	change, refusal := w.state.Apply(c)
	if refusal != nil {
		w.t.Fatalf("%#v: %v", c, refusal)
	}
	return change
}

// one picks a job in a state, or none.
func (w *trial) one(fits func(*job.Record) bool) *job.Record {
	var all []*job.Record
	for _, r := range w.state.All() {
		if fits(r) {
			all = append(all, r)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return rapid.SampledFrom(all).Draw(w.t, "job")
}

func (w *trial) admit(t *rapid.T) {
	w.t = t
	spec := job.Spec{Mutation: mutation.Drop, MaxNumPartitions: 1, MaxNumSubVectors: 1, ExecuteDeadline: 1000}
	snapshot := job.Snapshot{DatasetVersion: 1, Source: job.SnapshotCaller}
	if rapid.Bool().Draw(t, "replace") {
		spec.Mutation, spec.IndexType, spec.Column, snapshot.SchemaContract = mutation.Replace, indextype.BTree, "c", "{}"
	}
	change, refusal := w.state.Apply(job.Admit{
		Header: w.head(), Spec: spec, Snapshot: snapshot,
		Target: job.Target{Catalog: "a", Store: "s", Database: "d", Table: "t", Provider: job.Provider, Locator: "s3://b/1", IndexName: "x", IndexKey: "x"},
	})
	if refusal == nil {
		w.tables[change.Answer.Job.ID] = &truth{}
	}
}

func (w *trial) send(t *rapid.T) {
	w.t = t
	r := w.one((*job.Record).Waiting)
	if r == nil {
		return
	}
	sent := w.must(job.MarkRunning{
		Header: w.head(), Job: r.ID, Expected: r.Revision, Backend: rapid.SampledFrom([]job.BackendID{1, 2}).Draw(t, "worker"), Slots: 100,
		ProcessEpoch: 5, InvocationID: fmt.Sprint(w.now), SecretHash: job.Hash{1}, DeadlineAt: w.now + 10,
	}).Answer.Job
	if rapid.IntRange(0, 9).Draw(t, "not sent") == 0 {
		w.must(job.Complete{Header: w.head(), Identity: sent.Identity(), Code: job.CodeResourceRejected, Proof: job.ProofNone, NotEnqueued: true, MayRetry: true})
		return
	}
	w.working = append(w.working, &work{Identity: sent.Identity(), settle: sent.Dispatch.Settle})
}

// work lets an attempt come to its end, by the rules of our workers.
func (w *trial) work(t *rapid.T) {
	w.t = t
	if len(w.working) == 0 {
		return
	}
	a := rapid.SampledFrom(w.working).Draw(t, "attempt")
	if a.report != nil {
		return
	}
	table := w.tables[a.Job]
	end := func(code job.ResultCode, again bool) {
		a.report = &job.Complete{Identity: a.Identity, Code: code, MayRetry: again, Proof: job.ProofChildReaped}
	}
	how := rapid.IntRange(0, 5).Draw(t, "end")
	switch {
	case how == 0:
		end(job.CodeNativeIO, true) // it does not know, and did nothing
	case how == 1 && a.settle:
		table.sealed = true
		end(job.CodeNativeNotFound, false) // the history is gone
	case a.settle:
		table.sealed = true
		code := job.CodeNativeCommitConflict
		if w.state.Job(a.Job).Spec.Mutation == mutation.Drop {
			code = job.CodeNativeNotFound // one may be on its way
		}
		if table.committed {
			code = job.CodeNativeOK
		}
		end(code, false)
	case table.committed:
		end(job.CodeNativeOK, false)
	case table.sealed:
		w.seen["refused by the seal"]++
		end(job.CodeStaleAdmission, false)
	case how == 1:
		end(job.CodeNativeCommitConflict, true)
	case how == 2:
		end(job.CodeUnsupportedSchemaContract, false)
	default:
		table.committed = true
		if w.state.Job(a.Job).Dispatch.InvocationID != a.InvocationID {
			w.seen["committed after it was lost"]++
		}
		end([]job.ResultCode{job.CodeNativeOK, job.CodeNativeIO}[how%2], how%2 == 1) // it may not know
	}
}

// report delivers a report, perhaps for the second time.
func (w *trial) report(t *rapid.T) {
	w.t = t
	var made []*work
	for _, a := range w.working {
		if a.report != nil {
			made = append(made, a)
		}
	}
	if len(made) == 0 {
		return
	}
	c := *rapid.SampledFrom(made).Draw(t, "report").report
	c.Header = w.head()
	_, _ = w.state.Apply(c) // it may be of an attempt that was given up
}

// lose gives an attempt up: its worker is silent, or the time is over.
func (w *trial) lose(t *rapid.T) {
	w.t = t
	if r := w.one(func(r *job.Record) bool { return r.State == job.StateRunning }); r != nil {
		w.must(job.Complete{
			Header: w.head(), Identity: r.Identity(), Code: job.CodeNoTrustedResult, Proof: job.ProofNone,
			MayRetry: r.Dispatch.Settle || rapid.Bool().Draw(t, "again"),
		})
	}
}

func (w *trial) disturb(t *rapid.T) {
	w.t = t
	switch rapid.IntRange(0, 5).Draw(t, "disturbance") {
	case 0:
		w.seen["restored"]++
		w.must(job.Quarantine{
			Header: w.head(), Incarnation: w.state.Cluster().Incarnation + 1, Cause: "restored", Members: jobtest.Members("a"),
		})
	case 1:
		w.must(job.TermStart{Header: w.head(), Term: w.state.Cluster().LastTerm + 1})
	default:
		if r := w.one(func(r *job.Record) bool { return !r.State.Terminal() }); r != nil {
			_, _ = w.state.Apply(job.Cancel{Header: w.head(), Job: r.ID, Expected: r.Revision}) // not a drop that was sent
		}
	}
}

func (w *trial) check(t *rapid.T) {
	for _, r := range w.state.All() {
		table := w.tables[r.ID]
		w.seen[r.State.String()]++
		if r.Refresh.State == job.RefreshRequired { // so that the name gets free
			w.must(job.RefreshStart{Header: w.head(), Job: r.ID, Expected: r.Revision})
			w.must(job.RefreshFinish{Header: w.head(), Job: r.ID, Attempt: 1, Evidence: "seen"})
		}
		if r.State == job.StateCommitted && !table.committed || r.State == job.StateNotCommitted && table.committed ||
			r.State == job.StateUnknown && !table.sealed {
			t.Fatalf("job %d is %s, and the truth is %+v; attempts: %+v", r.ID, r.State, *table, r.Attempts)
		}
		if r.State.Terminal() && r.HoldsSlot() {
			t.Fatalf("job %d holds a slot after its end", r.ID)
		}
	}
}
