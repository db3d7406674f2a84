package transition_test

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
)

func (w *world) checkAgainstModel() {
	w.checkRegistry()
	all := w.state.All()
	if len(all) != len(w.model.jobs) {
		w.t.Fatalf("%d jobs, the model has %d", len(all), len(w.model.jobs))
	}
	for _, r := range all {
		m := w.model.jobs[r.ID]
		if m == nil {
			w.t.Fatalf("job %d is not in the model", r.ID)
		}
		proofs := []string{}
		if r.Dispatch.Proof.Proves() {
			proofs = append(proofs, r.Dispatch.Proof.String())
		}
		for _, e := range r.Dispatch.Evidence {
			proofs = append(proofs, e.Proof.String())
		}
		got := fmt.Sprintln(r.State, r.Revision, r.Refresh.State, r.Refresh.Attempt, r.LateRefresh.State, r.LateRefresh.Attempt,
			r.HoldsFence(), r.HoldsSlot(), r.ForceRelease != nil, len(r.LateResults), r.ClosedAt, proofs)
		want := fmt.Sprintln(m.state, m.rev, m.refresh, m.attempt, m.late, m.lateTry,
			m.fence(), m.slot, m.released, m.lates, m.closed, m.proofNames())
		if got != want {
			w.t.Fatalf("job %d is\n%s, the model says\n%s", r.ID, got, want)
		}
	}
}

// checkHeld holds what the contract says of fences, quotas and slots, from the
// records alone.
func (w *world) checkHeld() {
	owners := map[job.FenceKey]job.ID{}
	catalogs, tables, slots := map[string]int{}, map[job.TableKey]int{}, map[job.BackendID]int{}
	for _, r := range w.state.All() {
		if r.HoldsFence() {
			if other, taken := owners[r.Target.Fence()]; taken {
				w.t.Fatalf("jobs %d and %d own one fence", other, r.ID)
			}
			owners[r.Target.Fence()] = r.ID
			catalogs[r.Target.Catalog]++
			tables[r.Target.TableKey()]++
		}
		if r.HoldsSlot() {
			slots[r.Dispatch.BackendID]++
		}
	}
	if w.state.Unresolved() != len(owners) {
		w.t.Fatalf("%d unresolved, %d fences", w.state.Unresolved(), len(owners))
	}
	for key, id := range owners {
		if owner, held := w.state.FenceOwner(key); !held || owner != id {
			w.t.Fatalf("the fence of job %d is owned by %d (%v)", id, owner, held)
		}
	}
	for _, name := range []string{"a", "b", ""} {
		if got := w.state.UnresolvedInCatalog(name); got != catalogs[name] {
			w.t.Fatalf("catalog %s: %d unresolved, %d fences", name, got, catalogs[name])
		}
	}
	for key, n := range tables {
		if got := w.state.UnresolvedAtTable(key); got != n {
			w.t.Fatalf("table %v: %d unresolved, %d fences", key, got, n)
		}
	}
	for id := range job.BackendID(6) {
		if got := w.state.SlotsHeld(id); got != slots[id] {
			w.t.Fatalf("backend %d: %d slots counted, %d held", id, got, slots[id])
		}
	}
}

// checkMemory compares the memory with a rebuilt one: a restart forgets nothing.
func (w *world) checkMemory() {
	rebuilt, err := w.state.Rebuilt()
	if err != nil {
		w.t.Fatal(err)
	}
	if !reflect.DeepEqual(w.state.Live, rebuilt) {
		w.t.Fatalf("the memory differs from a rebuilt one\nkept    %+v\nrebuilt %+v", w.state.Live, rebuilt)
	}
	for _, r := range w.state.All() {
		if (w.state.Live.Job(r.ID) != nil) != (r.Open() || r.OwesLateRefresh()) {
			w.t.Fatalf("job %d: in memory %v, open %v", r.ID, w.state.Live.Job(r.ID) != nil, r.Open())
		}
	}
	if ids := w.state.OpenJobs(); !slices.IsSorted(ids) {
		w.t.Fatalf("the open jobs are not in order: %v", ids)
	}
	w.checkQueues()
}

// checkQueues compares the queues with what the records say.
func (w *world) checkQueues() {
	var pending, running, refresh []job.ID
	for _, r := range w.state.All() {
		switch {
		case r.State == job.StatePending:
			pending = append(pending, r.ID)
		case r.State == job.StateRunning:
			running = append(running, r.ID)
		case r.OwesLateRefresh(), r.State != job.StateUnknown && r.HoldsFence():
			refresh = append(refresh, r.ID)
		}
	}
	for _, q := range []struct {
		name string
		got  []*job.Record
		want []job.ID
	}{{"pending", pendingIn(w.state.Live), pending}, {"running", w.state.Running(), running}, {"refresh", w.state.RefreshQueue(), refresh}} {
		if !slices.Equal(ids(q.got), q.want) {
			w.t.Fatalf("%s: %v, want %v", q.name, ids(q.got), q.want)
		}
	}
}

func pendingIn(l *job.Live) []*job.Record {
	return slices.DeleteFunc(l.Jobs(), func(r *job.Record) bool { return r.State != job.StatePending })
}
