package backends

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func (f *fleet) addWorker(host string) job.BackendID {
	f.t.Helper()
	f.set(host, "ok", 100)
	return f.apply(job.AddBackend{Header: header, Worker: true, Address: job.Address{Host: host, BePort: 9060, HeartbeatPort: 9050}}).Backend.ID
}

// Only workers that are silent for an hour leave the list; other backends never do.
func TestSilentWorkersAreForgotten(t *testing.T) {
	bubble(t, func(t *testing.T, f *fleet) {
		var forgotten []job.BackendID
		f.monitor.cfg.Forget = func(_ context.Context, id job.BackendID, _ string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			forgotten = append(forgotten, id)
			if _, refusal := f.state.Apply(job.RemoveBackend{Header: header, Backend: id}); refusal != nil {
				t.Error(refusal)
			}
		}
		f.addWorker("well")
		gone := f.addWorker("gone")
		f.add("plain")
		f.start(7)
		f.set("gone", "error", 100)
		f.set("plain", "error", 100)
		advance(ForgetAfter - time.Minute)
		f.mu.Lock()
		if len(forgotten) > 0 {
			t.Errorf("forgotten too early: %v", forgotten)
		}
		f.mu.Unlock()
		advance(3 * ForgetAfter)
		f.mu.Lock()
		defer f.mu.Unlock()
		if !slices.Equal(forgotten, []job.BackendID{gone}) {
			t.Errorf("forgotten: %v, want %d", forgotten, gone)
		}
	})
}

// A worker is told in its heartbeats what to stop: jobs that were cancelled, and those that go on elsewhere.
func TestWorkersHearWhatToStop(t *testing.T) {
	bubble(t, func(t *testing.T, f *fleet) {
		id := f.addWorker("w")
		f.start(7)
		f.apply(job.ChangeSettings{Header: header, Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}})
		f.apply(job.PutCatalog{Header: header, Catalog: catalog.Catalog{Name: "c", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}})
		rec := f.apply(job.Admit{
			Header:   header,
			Target:   job.Target{Catalog: "c", Store: "s3", Database: "d", Table: "t", Provider: job.Provider, Locator: "s3://b/t", IndexName: "i", IndexKey: "i"},
			Spec:     job.Spec{Mutation: mutation.Replace, IndexType: indextype.BTree, Column: "a", MaxNumPartitions: 1, MaxNumSubVectors: 1, ExecuteDeadline: times.Duration(time.Hour)},
			Snapshot: job.Snapshot{DatasetVersion: 1, SchemaContract: "{}", Source: job.SnapshotCaller},
		}).Job
		rec = f.apply(job.MarkRunning{
			Header: header, Job: rec.ID, Expected: rec.Revision, Backend: id, ProcessEpoch: 100, InvocationID: "inv-1",
			SecretHash: job.Hash{1}, DeadlineAt: header.At + 3_600_000, Slots: 1,
		}).Job
		f.mu.Lock()
		f.worker = &backendapi.WorkerInfo{Protocol: job.WorkerProtocol, Jobs: []backendapi.Progress{{InvocationID: "inv-1"}}}
		f.mu.Unlock()
		advance(time.Minute)
		if len(f.last.Cancelled) > 0 {
			t.Errorf("told to stop %v", f.last.Cancelled)
		}
		f.apply(job.Cancel{Header: header, Job: rec.ID, Expected: rec.Revision})
		advance(time.Minute)
		if !slices.Equal(f.last.Cancelled, []string{"inv-1"}) {
			t.Errorf("told to stop %v, want inv-1", f.last.Cancelled)
		}
		f.mu.Lock()
		f.worker = &backendapi.WorkerInfo{Protocol: job.WorkerProtocol, Jobs: []backendapi.Progress{{InvocationID: "old"}}}
		f.mu.Unlock()
		advance(time.Minute)
		if !slices.Equal(f.last.Cancelled, []string{"inv-1", "old"}) {
			t.Errorf("told to stop %v, want inv-1 and old", f.last.Cancelled)
		}
	})
}

func TestAWorkerOfAnOlderReleaseIsRefusedWithTheUpgradeStep(t *testing.T) {
	bubble(t, func(t *testing.T, f *fleet) {
		id := f.addWorker("w")
		f.worker = &backendapi.WorkerInfo{Protocol: job.OldestProtocol - 1}
		f.start(7)

		advance(time.Minute)

		if status, _ := f.monitor.Status(id); status.Alive || status.Step().Next != "upgrade it" ||
			!strings.Contains(status.LastError, "older than release 0.8.0, and gets no jobs; upgrade it") {
			t.Errorf("its status is %+v", status)
		}
	})
}
