package upkeep

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// The table is larger than the least budget.
const tableBytes, segmentBytes = 150_000_000, 10_000_000

func (w *world) waitsForSpace() bool {
	return slices.ContainsFunc(w.worst().Next, func(c planner.Task) bool { return strings.Contains(c.Waits, "twice as large as it would be") })
}

// Each optimize writes a codebook, however few rows are new. A new leader goes on with the same budget.
func TestOptimizeKeepsToTheBudget(t *testing.T) {
	for _, c := range []struct {
		name        string
		bytes, rows int64
		least, most int
	}{
		{"sizes in the manifest", segmentBytes, 0, 10, tableBytes / segmentBytes},
		{"an old writer", lance.BytesUnknown, 0, 10, tableBytes / segmentBytes},
		{"the rule limits unindexed rows", segmentBytes, 1, 40, 40},
	} {
		play(t, func(w *world) {
			w.write("t", tableBytes)
			w.index(lance.Index{Name: "vec_idx", Covers: roaring.BitmapOf(0), Bytes: c.bytes})
			w.keep(rule.Rule{Tables: "lake/t", Rows: c.rows})
			for range 40 {
				w.write("t", 1)
				w.restart()
				w.wait(hour)
			}
			if jobs := w.jobs()["optimize t"]; jobs < c.least || jobs > c.most || w.waitsForSpace() != (c.rows == 0) {
				t.Errorf("%s: %d jobs, and next is %+v", c.name, jobs, w.worst().Next)
			}
			w.wait(8 * 24 * hour)
			if lag, _ := w.lag(); lag > 0 {
				t.Errorf("%s: rows are unindexed after retention has passed", c.name)
			}
		})
	}
}

func TestSteadyDeletesRewriteATableOncePerRetention(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", tableBytes)
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeNativeOK, job.Work{Amount: 1} }
		w.keep(rule.Rule{Tables: "lake/t"})
		for range 5 {
			w.edit(func(d *lance.Dataset) { d.Fragments[0].Deleted = tableBytes / 9 })
			w.wait(time.Hour)
		}
		if jobs := w.jobs(); jobs["compact t"] != 1 || !w.waitsForSpace() {
			t.Errorf("the jobs were %v, and next is %+v", jobs, w.worst().Next)
		}
		w.wait(9 * 24 * hour)
		if jobs := w.jobs(); jobs["compact t"] != 1 {
			t.Errorf("after retention the jobs were %v", jobs)
		}
	})
}

// A cleanup spares the versions from that of an open job on. If the job ends without a commit, no write calls for another.
func TestACleanupThatSparedVersionsIsRepeated(t *testing.T) {
	for name, cancelAfter := range map[string]time.Duration{"after the cleanup": 10 * time.Minute, "during it": time.Second} {
		play(t, func(w *world) {
			w.idle = func(r *job.Record) bool { return r.Spec.Mutation == mutation.Create }
			w.write("t", 1000)
			open, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Mutation: mutation.Create, Column: "id"})
			if err != nil {
				t.Fatal(err)
			}
			w.write("t", 1000)
			w.wait(2 * hour)
			w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
			w.wait(cancelAfter)
			w.must(job.Cancel{Header: w.head("ann"), Job: open.Job.ID, Expected: open.Job.Revision})
			w.wait(10 * time.Minute)
			w.restart()
			w.wait(3 * day)
			if jobs := w.jobs(); jobs["cleanup t"] != 2 {
				t.Errorf("with a job that ends %s, the jobs were %v", name, jobs)
			}
		})
	}
}

func TestDeletedRowsThatATagKeepsWaitForItsRelease(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", tableBytes)
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(hour)
		w.locked(func() { w.kept = liveness.Kept{Fragments: map[uint32]int64{0: tableBytes}} })
		w.edit(func(d *lance.Dataset) { d.Fragments[0].Deleted = tableBytes / 8 })
		w.wait(hour)
		w.restart()
		w.wait(3 * day)
		v, jobs := w.worst(), w.jobs()
		fragmented := slices.ContainsFunc(v.Findings, func(f report.Finding) bool { return f.Code == reason.Fragmented })
		if jobs["compact t"] > 0 || fragmented || v.Reclaimable > 0 || v.Kept != tableBytes/8 {
			t.Errorf("the jobs were %v, the findings are %v, and %d bytes are reclaimable and %d kept", jobs, v.Findings, v.Reclaimable, v.Kept)
		}

		w.locked(func() { w.kept = liveness.Kept{} })
		w.wait(2 * day)

		if jobs := w.jobs(); jobs["compact t"] != 1 || w.worst().Kept > 0 {
			t.Errorf("after the release the jobs were %v", jobs)
		}
	})
}

func TestTheReleaseOfATagIsFollowedByOneCleanup(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.write("t", 1000)
		w.locked(func() {
			w.loss.Unused = tableBytes
			w.kept.Stranded = tableBytes
		})
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
		w.wait(3 * day)
		w.jobs() // those so far
		if v := w.worst(); v.Reclaimable > 0 || v.Kept != tableBytes {
			t.Errorf("%d bytes are reclaimable, and %d are kept", v.Reclaimable, v.Kept)
		}

		w.locked(func() { w.kept.Stranded = 0 })
		w.restart()
		w.wait(5 * day)

		if jobs := w.jobs(); jobs["cleanup t"] != 1 {
			t.Errorf("after the release the jobs were %v", jobs)
		}
	})
}

func TestNobodyLooksForTheTagsOfATableWithoutDeadBytes(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t"})

		w.wait(3 * day)

		w.locked(func() {
			if w.weighings > 0 || w.requests[objectstore.List] == 0 {
				t.Errorf("the tags were read %d times, among the requests %v", w.weighings, w.requests)
			}
		})
	})
}

func TestABreakdownNamesOnlyTheClonesInTheCallersScope(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		var found tables.Found
		w.Read(func(l *job.Live) { found.Target, _ = job.FindTable(l, "lake/t", "") })
		for scope, want := range map[rule.Scope]string{"": "lake/t-clone", "lake/t*": "lake/t-clone", "lake/t": ""} {
			v, err := w.service.Overview().ShowWithSpace(w.t.Context(), found, scope)

			if err != nil || v.Space.Parts[0].Name != want {
				t.Errorf("the scope %q sees %+v: %v", scope, v.Space, err)
			}
		}
	})
}

func TestTheAccountHasWhatJobsOfAnyKindHaveCost(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.locked(func() {
			w.amend = func(_ *job.Record, end *job.Complete) {
				end.Figures = job.Figures{{Name: job.FigureBytesWritten, Value: 500}, {Name: job.FigureRequests, Value: 7}}
			}
		})
		for _, m := range []mutation.Kind{mutation.Create, mutation.Compact} {
			s := intake.Submission{Actor: "ann", Table: "lake/t", Mutation: m}
			if m.Builds() {
				s.Column = "id"
			}
			if _, err := w.submit(w.t.Context(), s); err != nil {
				t.Fatal(err)
			}
			w.wait(day)
		}
		w.restart()

		g, err := w.service.Overview().Gains(w.t.Context(), "")

		if err != nil || g.Added != 1000 || g.Requests != 14 {
			t.Errorf("the gains are %+v: %v", g, err)
		}
	})
}
