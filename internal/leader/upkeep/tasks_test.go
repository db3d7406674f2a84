package upkeep

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

// An index that is built anew stays what it was, as far as the rule says nothing else.
func TestANewBuildKeepsTheMetric(t *testing.T) {
	for _, c := range []struct {
		name string // of the index that is there
		rule rule.Index
		want []string
	}{
		{"mine", rule.Index{Column: "vec"}, []string{"IVF_HNSW_PQ", "cosine", `"num_sub_vectors":"8"`}},
		{"vec_idx", rule.Index{Column: "vec", Type: indextype.IVFSQ}, []string{"IVF_SQ", "cosine"}},
		{"vec_idx", rule.Index{Column: "vec", Set: []string{"metric=dot"}}, []string{"IVF_HNSW_PQ", "dot"}},
	} {
		play(t, func(w *world) {
			w.write("t", 1000)
			w.index(lance.Index{
				Name: c.name, Type: indextype.IVFHNSWPQ, FieldIDs: []int32{1}, Metric: "cosine", NumBits: 8, NumSubVectors: 8, Covers: roaring.BitmapOf(0),
			})
			w.write("t", 2000)
			w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{c.rule}})
			w.wait(hour)
			built := "nothing"
			if i := slices.IndexFunc(w.done, func(r *job.Record) bool { return r.Spec.Mutation == mutation.Replace }); i >= 0 {
				built = string(w.done[i].Spec.IndexType) + w.done[i].Spec.PropertiesJSON
			}
			for _, want := range c.want {
				if !strings.Contains(built, want) {
					t.Errorf("for %+v it built %s, want %s", c.rule, built, want)
				}
			}
		})
	}
}

// What a compaction left out is tried again when the table is quiet, until one finds nothing to do.
func TestWhatACompactionLeftOut(t *testing.T) {
	play(t, func(w *world) {
		wear := func(d *lance.Dataset) { d.Fragments[len(d.Fragments)-1].Deleted = 500 }
		w.write("t", 1000)
		w.edit(wear)
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
		w.wait(w.took / 2)
		w.write("t", 1000)
		w.edit(wear)
		w.wait(time.Minute)
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeNativeNotFound, job.Work{} }
		w.wait(24 * hour)
		if jobs := w.jobs(); jobs["compact t"] != 2 {
			t.Errorf("the jobs were %v", jobs)
		}
	})
}

// A table that does not say what its indexes cover is optimized after each write, until nothing is left to do.
func TestUnknownCoverage(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "id_idx"})
		w.index(lance.Index{Name: "__lance_frag_reuse", Covers: roaring.New()})
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeNativeNotFound, job.Work{} }
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
		for range 3 {
			w.wait(24 * hour)
			if jobs := w.jobs(); jobs["optimize t"] != 1 {
				t.Errorf("the jobs were %v", jobs)
			}
			w.write("t", 10)
		}
	})
}

// An empty index on a small table is not behind its rule.
func TestFewRowsRaiseNoAlert(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 100)
		w.index(lance.Index{Name: "vec_idx", Covers: roaring.New()})
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(24 * hour)
		if late := w.service.Overview().List(report.Query{Limit: 1}).Summary.Late; late != 0 {
			t.Errorf("%d tables are late", late)
		}
	})
}

// A cleanup that frees something and then fails is repeated ever more rarely, and a person is told.
func TestWhatKeepsFailingNeedsAPerson(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.write("t", 1000)
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.CodeResourceRejected, job.Work{Amount: 5} }
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(8 * 24 * hour)
		if jobs, told := w.jobs(), undone(w.worst()); jobs["cleanup t"] > 8 || !strings.Contains(told, "failed: told") {
			t.Errorf("the jobs were %v, and a person is told %q", jobs, told)
		}
	})
}

func TestABuildThatEndsWithAnErrorIsReportedAtOnce(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.said = job.OutcomeFailed
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) { return job.OutcomeFailed.Code(), job.Work{} }
		w.keep(indexing("lake/t", "id"))
		w.expect(20*time.Second, "create t", 1)

		if shown := w.show("t"); shown.Condition != report.Degraded || !strings.Contains(shown.Trouble(), "create index id_idx") {
			t.Errorf("the table is %s: %s", shown.Condition, shown.Trouble())
		}
	})
}

// A plan shows the builds that wait for the hours of their rule, and the mistakes in it.
func TestAPlanOutsideTheHours(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		r := rule.Rule{Tables: "lake/t", Hours: "22:00-23:00", Indexes: []rule.Index{{Column: "id"}, {Column: "other"}}}
		plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{r}})
		if err != nil || len(plan.Work) != 2 || !strings.Contains(plan.Work[0].Waits, "22:00") || !strings.Contains(plan.Work[1].Waits, "no column") {
			t.Errorf("the plan is %+v, %v", plan.Work, err)
		}
	})
}
