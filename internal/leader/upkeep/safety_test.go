package upkeep

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/objectstore"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// expect lets time pass, and checks how many jobs of a kind have ended since the last call.
func (w *world) expect(after time.Duration, kind string, want int) {
	w.t.Helper()
	w.wait(after)
	if jobs := w.jobs(); jobs[kind] != want {
		w.t.Fatalf("the jobs are %v, want %d of %q", jobs, want, kind)
	}
}

func (w *world) withOldHistory() {
	w.write("t", 10)
	w.write("t", 10)
	w.wait(30 * 24 * hour)
}

func TestAChosenRetentionAppliesAtOnce(t *testing.T) {
	play(t, func(w *world) {
		w.withOldHistory()
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
		w.wait(time.Minute)
		if len(w.done) != 1 || w.done[0].Spec.OlderThan != times.Duration(hour) {
			t.Errorf("the jobs are %v", w.jobs())
		}
	})
}

func TestATableWithMissingFilesIsLeftAlone(t *testing.T) {
	play(t, func(w *world) {
		w.withOldHistory()
		w.loss = inspect.Loss{Files: 1, Example: "data/a.lance"}
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
		w.expect(hour, "cleanup t", 0)
		if v := w.worst(); !strings.Contains(v.Blocked, "data/a.lance") {
			t.Errorf("the table is %+v", v)
		}
		w.loss = inspect.Loss{}
		w.expect(hour, "cleanup t", 1)
	})
}

// A table without work is audited, too: soon after it is found, each day, and when somebody lists.
func TestAQuietTableShowsItsMissingFiles(t *testing.T) {
	playEveryRound(t, func(w *world) {
		lost := inspect.Loss{Files: 1, Example: "data/a.lance"}
		expect := func(when string, loss inspect.Loss) {
			t.Helper()
			if v := w.worst(); v.Blocked != loss.String()+"; repair it with: lancemaster repair lake/t" {
				t.Errorf("%s the table is %+v", when, v)
			}
			w.locked(func() { w.loss = inspect.Loss{} })
			w.wait(2 * hour)
			w.locked(func() { w.loss = lost })
		}
		w.write("t", 1000)
		w.loss = lost
		w.keep(indexing("lake/t"))
		w.wait(time.Minute)
		expect("at first", lost)
		w.wait(day)
		expect("after a day", lost)
		w.service.Audit(w.t.Context(), "")
		expect("in a list", lost)

		w.locked(func() { w.loss, w.requests = inspect.Loss{}, nil })
		for range 3600 {
			w.service.Audit(w.t.Context(), "")
			w.wait(time.Second)
		}
		if audits := w.requests[objectstore.Get]; audits < 60 || audits > 60+tracker.AskedAudits+1 {
			t.Errorf("a list each second caused %d audits in an hour", audits)
		}
	})
}

func TestManyVectorsNeedAnIndex(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 300_000)
		w.keep(indexing("lake/t"))
		w.wait(hour)
		if got := w.worst().Problems; len(got) != 1 || got[0] != "column vec has 300000 vectors and no index; run: lancemaster index create lake/t vec" {
			t.Errorf("the problems are %q", got)
		}
		w.keep(indexing("lake/t", "vec"))
		if w.wait(hour); len(w.worst().Problems) > 0 {
			t.Errorf("with an index the problems are %q", w.worst().Problems)
		}
	})
}

func TestAnIndexThatVanishesTwiceIsNotBuiltAgain(t *testing.T) {
	play(t, func(w *world) {
		erase := func(d *lance.Dataset) { d.Indexes = nil }
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}})
		for range 3 { // an overwrite takes the indexes along, which is no fault
			w.expect(hour, "create t", 1)
			w.history.Overwritten = times.MillisOf(time.Now())
			w.edit(erase)
		}
		for range 2 {
			w.expect(hour, "create t", 1)
			w.edit(erase)
			w.restart()
		}
		w.must(job.RemoveResolved{Header: w.head(job.ActorSystem), Before: times.MillisOf(time.Now()), Limit: 100})
		w.expect(48*hour, "create t", 0)
		if why := undone(w.worst()); !strings.Contains(why, "vanished twice") {
			t.Errorf("the table says %q", why)
		}
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}, OldestReader: readers.Lance(11, 0)})
		w.expect(hour, "create t", 1)
	})
}

func TestAnOldWriterCountsUntilANewerOneHasReplacedIt(t *testing.T) {
	play(t, func(w *world) {
		writeWith := func(v readers.LanceVersion) {
			w.history.Writers = []job.Writer{{Version: v, At: times.MillisOf(time.Now())}}
			w.write("t", 1000)
		}
		writeWith(readers.Lance(7, 0))
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec", Type: indextype.IVFRQ}}})
		w.expect(time.Minute, "create t", 0)
		if why := undone(w.worst()); !strings.Contains(why, "needs Lance 8.0 (lancedb 0.34.0, Node client 0.31.0)") {
			t.Errorf("the table says %q", why)
		}
		w.history = inspect.History{} // a cleanup took its versions
		away := w.tables
		w.tables = nil // for a while
		w.wait(hour)
		w.tables = away
		w.restart()
		w.expect(2*job.WriterMemory, "create t", 0)
		writeWith(readers.Lance(7, 0))
		w.wait(hour)
		writeWith(readers.CurrentLance)
		w.expect(job.WriterMemory-2*hour, "create t", 0)
		w.expect(4*hour, "create t", 1)
	})
}

func TestWhatAManifestDoesNotSayIsLeftToTheWorker(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "vec_idx", TypeURL: "/lance.table.VectorIndexDetails", FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)})
		w.index(lance.Index{Name: "id_idx", TypeURL: "/lance.index.pb.ListElementIndexDetails", FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec", Type: indextype.IVFPQ, Set: []string{"metric=cosine"}}}})
		w.expect(hour, "replace t", 0)
		replace := intake.Submission{Actor: "ann", Table: "lake/t", Column: "vec", Mutation: mutation.Replace, DryRun: true}
		if out, err := w.submit(w.t.Context(), replace); err != nil || out.Job.Spec.PropertiesJSON != "{}" || len(out.Job.Spec.Inherited()) == 0 {
			t.Errorf("the rebuild of the vector index is %+v, %v", out.Job, err)
		}
		replace.Column = "id"
		if _, err := w.submit(w.t.Context(), replace); !refuse.Is(err, refuse.CodeIndexExists) {
			t.Errorf("the rebuild of an index of an unknown type ends with %v", err)
		}
	})
}

func TestJobsThatWaitForAnotherWorkerTakeNoSlots(t *testing.T) {
	play(t, func(w *world) {
		w.idle = func(r *job.Record) bool { return r.Spec.OldestReader != 0 }
		for _, name := range []string{"old1", "old2", "old3", "t"} {
			for range 60 {
				w.write(name, 10)
			}
		}
		w.keep(rule.Rule{Tables: "lake/old*", OldestReader: readers.Lance(3, 0)})
		w.wait(hour)
		w.keep(rule.Rule{Tables: "lake/t"})
		w.expect(hour, "compact t", 1)
	})
}

func TestSearchIndexesAreNeitherShadowedNorTurnedIntoOthers(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "mine", TypeURL: "/lance.table.VectorIndexDetails", FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)})
		w.index(lance.Index{Name: "id_idx", Type: indextype.Inverted, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id", Type: indextype.BTree}}})
		w.expect(hour, "replace t", 0)
		if why := undone(w.worst()); !strings.Contains(why, "a name of its own") {
			t.Errorf("the table says %q", why)
		}
		out, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Column: "vec", Mutation: mutation.Replace, DryRun: true})
		if err != nil || out.Job.Target.IndexName != "mine" {
			t.Errorf("the rebuild is %+v, %v", out.Job, err)
		}
	})
}

func TestAVersionThatExpiresDuringACleanupGetsAnother(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10)
		w.wait(w.took / 2)
		w.write("t", 10)
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
		w.expect(5*hour, "cleanup t", 2)
	})
}

// A rebuild takes its definition from the index, so without one it would build the default.
func TestARebuildOfAnIndexThatIsGoneKeepsItsMetric(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "vec_idx", Type: indextype.IVFFlat, Metric: "cosine", FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)})
		submit := w.submit
		w.submit = func(ctx context.Context, s intake.Submission) (intake.SubmissionOutcome, error) {
			if s.Mutation == mutation.Replace {
				w.edit(func(d *lance.Dataset) { d.Indexes = nil })
			}
			return submit(ctx, s)
		}
		w.restart()
		rule := indexing("lake/t", "vec")
		rule.Never = append(rule.Never, "OPTIMIZE")
		w.keep(rule)
		w.wait(hour)
		w.write("t", 5000)
		w.wait(hour)
		if len(w.done) != 1 {
			t.Fatalf("the jobs are %v", w.jobs())
		}
		if spec := w.done[0].Spec; spec.Properties()["metric"] != "cosine" {
			t.Errorf("the job is %s with %s", spec.Mutation, spec.PropertiesJSON)
		}
	})
}

func TestAWritersClockEndsNoBackoff(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.history.Overwritten = times.MillisOf(time.Now().Add(8 * hour))
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeResourceRejected, job.Work{} }
		w.keep(indexing("lake/t", "id"))
		w.expect(hour, "create t", 3) // after 0, 10 and 30 minutes
	})
}

func TestASubmissionThatKeepsFailingSlowsDown(t *testing.T) {
	play(t, func(w *world) {
		var tries int
		w.submit = func(context.Context, intake.Submission) (intake.SubmissionOutcome, error) {
			w.locked(func() { tries++ })
			return intake.SubmissionOutcome{}, &refuse.Refusal{Code: refuse.CodeDatasetUnreadable}
		}
		w.restart()
		w.write("t", 1000)
		w.keep(indexing("lake/t", "id"))
		if w.wait(day); tries < 24 || tries > 24*12 {
			t.Errorf("it was submitted %d times in a day", tries)
		}
	})
}

func TestARebuildEndsTheBackoffOfItsIndex(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(indexing("lake/t", "id"))
		w.wait(hour)
		w.said, w.outcome = job.OutcomeDamaged, func(*job.Record) (job.ResultCode, job.Work) { return job.CodeResourceRejected, job.Work{} }
		w.write("t", 1000)
		w.wait(day)
		w.outcome = nil
		if _, err := w.submit(t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Column: "id", Mutation: mutation.Replace}); err != nil {
			t.Fatal(err)
		}
		w.expect(time.Minute, "replace t", 1)
		w.write("t", 1000)
		w.expect(hour, "optimize t", 1)
	})
}

// A longer list cannot be stored, which would stop every master.
func TestManyIndexNamesFitATablesRecord(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(indexing("lake/t", "id"))
		w.wait(hour)
		w.write("t", 1000)
		w.expect(hour, "optimize t", 1)
		for n := range 300 {
			s := intake.Submission{Actor: "ann", Table: "lake/t", Column: "id", IndexName: fmt.Sprint("day", n), Mutation: mutation.Create}
			if _, err := w.submit(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			w.wait(time.Minute)
			w.edit(func(d *lance.Dataset) { d.Indexes = d.Indexes[:1] })
		}
		if _, err := journal.EncodeRecord(w.state.TableRecords()[0]); err != nil {
			t.Error(err)
		}
	})
}

func TestAPlanNamesTablesThatCleanThemselves(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1)
		w.history.AutoCleanup = true
		week := times.Duration(7 * day)
		w.edit(func(d *lance.Dataset) { d.Retention = 2 * week })
		// Only the first of these rules keeps no longer than the table does.
		for i, r := range []rule.Rule{{KeepVersions: week}, {}, {KeepVersions: 3 * week}, {KeepVersions: week, Never: []string{"CLEANUP"}}} {
			r.Tables = "lake/t"
			want := min(i, 1)
			if plan, err := w.service.Plan(context.Background(), preview.Request{Rules: []rule.Rule{r}}); err != nil || len(plan.SelfCleaning) != want {
				t.Errorf("under %+v they are %v, %v", r, plan.SelfCleaning, err)
			}
		}
	})
}
