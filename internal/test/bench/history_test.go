//go:build bench

package bench

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// BenchmarkEndedJobs applies the commands of a million jobs to the state machine. It measures the state file, and both
// ways to restore a snapshot of it.
func BenchmarkEndedJobs(b *testing.B) {
	jobs := scaled(b, 1_000_000)
	path := filepath.Join(b.TempDir(), "state.db")
	h := newHistory(b, path, max(jobs/10, 1))
	for done := 0; done < jobs; done += together {
		h.run(min(together, jobs-done))
	}
	saved := save(b, h.machine)
	must(b, h.machine.Close())
	info, err := os.Stat(path)
	must(b, err)
	work := fmt.Sprintf("%d ended jobs", jobs)
	figure(work+": state file", fmt.Sprintf("%d MB, %.2fx", info.Size()/1e6, float64(info.Size())/float64(h.encoded)),
		fmt.Sprintf("their records and events, encoded: %d MB", h.encoded/1e6), "under 1 GB")

	copying := timed(func() { copyFile(b, saved, filepath.Join(b.TempDir(), "copy")) })
	restored := func(how string, took time.Duration) {
		figure(work+": "+how, fmt.Sprintf("%.1f s, %.1fx", took.Seconds(), took.Seconds()/copying.Seconds()),
			fmt.Sprintf("a synced copy of the file: %.1f s", copying.Seconds()), "under 20 s")
	}
	restored("a master installs a snapshot", install(b, path))
	restored("snapshot restore, with its check of every job", timed(func() {
		_, err := backup.Restore(b.Context(), backup.Options{
			DataDir: filepath.Join(b.TempDir(), "data"), NodeID: "m1", Address: "127.0.0.1:9010",
			Confirm: func(backup.Plan) error { return nil }, Logger: slog.New(slog.DiscardHandler),
		}, saved, false)
		must(b, err)
	}))
}

func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

// save writes the file that `snapshot save` writes.
func save(b *testing.B, m *fsm.Machine) (path string) {
	b.Helper()
	snapshots, err := backup.NewSnapshots(b.TempDir(), m.Export, func() backup.Description { return backup.Description{NodeID: "m1"} })
	must(b, err)
	from, _, err := snapshots.Make(b.Context())
	must(b, err)
	defer from.Close()
	path = filepath.Join(b.TempDir(), "saved.lms")
	writeFile(b, path, func(w io.Writer) error { _, err := io.Copy(w, from); return err })
	return path
}

// install times what a master does with a snapshot from its leader.
func install(b *testing.B, state string) time.Duration {
	b.Helper()
	leader, err := fsm.Open(fsm.Config{Path: state})
	must(b, err)
	export, err := leader.Export()
	must(b, err)
	path := filepath.Join(b.TempDir(), "snapshot")
	writeFile(b, path, export.Write)
	export.Release()
	must(b, leader.Close())

	follower, err := fsm.Open(fsm.Config{Path: filepath.Join(b.TempDir(), "state.db")})
	must(b, err)
	defer func() { must(b, follower.Close()) }()
	snapshot, err := os.Open(path)
	must(b, err)
	return timed(func() { must(b, follower.Restore(snapshot)) })
}

func copyFile(b *testing.B, from, to string) {
	b.Helper()
	in, err := os.Open(from)
	must(b, err)
	defer in.Close()
	writeFile(b, to, func(w io.Writer) error { _, err := io.Copy(w, in); return err })
}

func writeFile(b *testing.B, path string, write func(io.Writer) error) {
	b.Helper()
	f, err := os.Create(path)
	must(b, err)
	must(b, errors.Join(write(f), f.Sync(), f.Close()))
}

// together is how many jobs are under way at once, each on a worker of its own.
const together = 50

// history makes the largest of the common jobs: index builds that a person asked for with a request id, that a worker
// committed, and whose catalog was refreshed. Each has five events. The tables take turns in a random order.
type history struct {
	b       *testing.B
	machine *fsm.Machine
	tables  []int
	jobs    int
	index   uint64
	now     times.Millis
	encoded int64 // bytes of all final records and all events
}

func newHistory(b *testing.B, path string, tables int) *history {
	b.Helper()
	m, err := fsm.Open(fsm.Config{Path: path})
	must(b, err)
	h := &history{b: b, machine: m, tables: rand.Perm(tables), now: times.Millis(time.Now().UnixMilli())}
	h.apply(
		job.Form{Header: h.head("system"), ClusterID: 7, Level: job.CurrentLevel, Settings: settings.LevelDefaults(0, job.CurrentLevel), Members: jobtest.Members("m1")},
		job.ChangeSettings{Header: h.head("admin"), Values: []settings.Value{{Name: "admission.enabled", Value: "true"}}},
		job.PutCatalog{Header: h.head("admin"), Catalog: catalog.Catalog{
			Name: "lake", Store: "objects", Refresher: catalog.Refresher{Kind: catalog.RefresherHTTP, URL: "https://catalog.example/refresh"},
		}},
	)
	for n := range together {
		h.apply(job.AddBackend{Header: h.head("admin"), Worker: true, Address: job.Address{Host: fmt.Sprint("worker-", n), BePort: 9060, HeartbeatPort: 9050}})
	}
	return h
}

// head moves the clock so that a million jobs take about a week, the default retention.
func (h *history) head(actor string) job.Header {
	h.now += times.Millis(1 + rand.IntN(240))
	return job.Header{At: h.now, Actor: actor}
}

// run takes n jobs from admission to their end.
func (h *history) run(n int) {
	records := make([]*job.Record, n)
	for _, step := range []func(*job.Record) job.Command{h.admit, h.start, h.complete, h.startRefresh, h.finishRefresh} {
		commands := make([]job.Command, n)
		for i, r := range records {
			commands[i] = step(r)
		}
		for i, result := range h.apply(commands...) {
			records[i] = result.Answer.Job
			h.count(result.Changes.Jobs[0].Event)
		}
	}
	for _, r := range records {
		if r.Live() {
			h.b.Fatalf("job %d has not ended: %+v", r.ID, r)
		}
		h.count(r)
	}
}

func (h *history) count(record any) {
	data, err := journal.EncodeRecord(record)
	must(h.b, err)
	h.encoded += int64(len(data))
}

func (h *history) apply(commands ...job.Command) []*fsm.Result {
	entries := make([]*raft.Log, len(commands))
	for i, c := range commands {
		data, err := journal.Encode(c)
		must(h.b, err)
		h.index++
		entries[i] = &raft.Log{Index: h.index, Term: 1, Data: data}
	}
	results := make([]*fsm.Result, len(commands))
	for i, response := range h.machine.ApplyBatch(entries) {
		r, _ := response.(*fsm.Result)
		if results[i] = r; r.Refusal != nil || r.Err != nil {
			h.b.Fatalf("entry %d: %v %v", r.Position.Index, r.Refusal, r.Err)
		}
	}
	return results
}

func (h *history) admit(*job.Record) job.Command {
	table, index := fmt.Sprint("events_", h.tables[h.jobs%len(h.tables)]), fmt.Sprintf("column_%d_idx", h.jobs/len(h.tables))
	h.jobs++
	return job.Admit{
		Header: h.head("token:pipeline"), RequestID: randomUUID(), RequestHash: randomHash(),
		Target: job.Target{
			Catalog: "lake", Store: "objects", Database: "analytics", Table: table, Provider: job.Provider,
			Locator: "s3://company-lake/analytics/" + table + ".lance", IndexName: index, IndexKey: index,
		},
		Spec: job.Spec{
			Mutation: mutation.Create, IndexType: indextype.BTree, Column: "id", MaxNumPartitions: 4096, MaxNumSubVectors: 256,
			ExecuteDeadline: 3_600_000, UUID: randomUUID(),
		},
		Snapshot: job.Snapshot{
			DatasetVersion: 1 + rand.Int64N(10_000), Source: job.SnapshotCaller, Transaction: randomUUID(),
			SchemaContract: jobtest.Submission(mutation.Create, "", "", "").SchemaContract,
		},
	}
}

func (h *history) start(r *job.Record) job.Command {
	backend := job.BackendID(r.ID%together + 1)
	return job.MarkRunning{
		Header: h.head("system"), Job: r.ID, Expected: r.Revision, Backend: backend, ProcessEpoch: 1_790_000_000_000 + 7919*int64(backend),
		InvocationID: randomUUID(), SecretHash: randomHash(), DeadlineAt: h.now + 3_600_000, Slots: 1,
	}
}

func (h *history) complete(r *job.Record) job.Command {
	rows := rand.Int64N(100_000_000)
	return job.Complete{
		Header: h.head("system"), Identity: r.Identity(), Code: job.CodeNativeOK, Proof: job.ProofChildReaped, Outcome: job.OutcomeDone,
		Message: fmt.Sprintf("built %s on %d rows in %d s", r.Target.IndexName, rows, rand.IntN(600)),
		Commit:  job.Commit{Version: r.Snapshot.DatasetVersion + 1, Transaction: randomUUID()},
		Figures: job.Figures{{Name: job.FigureBytesWritten, Value: rand.Int64N(1 << 30)}, {Name: job.FigureRows, Value: rows}},
	}
}

func (h *history) startRefresh(r *job.Record) job.Command {
	return job.RefreshStart{Header: h.head("system"), Job: r.ID, Expected: r.Revision}
}

func (h *history) finishRefresh(r *job.Record) job.Command {
	return job.RefreshFinish{Header: h.head("system"), Job: r.ID, Attempt: r.Refresh.Attempt, Evidence: "https://catalog.example/refresh answered 200"}
}
