package upkeep

import (
	"slices"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/overview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

func filtering(columns ...string) rule.Rule {
	return rule.Rule{Tables: "lake/*", Indexes: []rule.Index{{Column: "vec", Filters: columns}}}
}

func TestFilteredRecallBindsOnlyWithAFilter(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		e.filtered = 0.6
		w.fill(20)
		w.keep(filtering())
		w.wait(day)
		if q := w.quality(); *q.Current.FilteredRecall != 0.6 || q.Low != "" || w.show("t").Condition != report.Healthy || len(w.builds()) != 1 {
			t.Fatalf("without a filter: %+v after %d builds", q, len(w.builds()))
		}

		forbidding := filtering("ID")
		forbidding.Never = []string{"REPLACE"}
		w.keep(forbidding)
		w.wait(day)
		low := w.service.Overview().LowRecall()
		if e.checks != 1 || len(low) != 1 || *low[0].FilteredRecall != 0.6 || !strings.Contains(low[0].Problem, "filtered recall 0.600, and its target is 0.95") {
			t.Fatalf("after %d checks the low ones are %+v", e.checks, low)
		}

		w.keep(filtering("ID"))
		w.wait(day)
		builds := w.builds()
		if goal := builds[len(builds)-1].Goal; len(builds) != 2 || !goal.Choose || goal.Recall != 0.95 || !slices.Equal(goal.Filters, []string{"id"}) {
			t.Fatalf("the builds are %+v", builds)
		}
		if q := w.quality(); q.Low != "" || e.checks != 1 {
			t.Errorf("after the rebuild and %d checks: %+v", e.checks, q)
		}

		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec"})
		if w.keep(filtering()); len(w.quality().Filters) > 0 {
			t.Errorf("the filter of a rule has outlasted it: %+v", w.quality())
		}
	})
}

func TestAPersonsFilterStaysWithTheIndex(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		e.filtered = 0.6
		e.drift = 0.2
		w.fill(20)
		w.ask(intake.Submission{Column: "vec", Filters: []string{"id"}})
		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec"})
		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec", Recall: 0.96})
		w.keep(filtering())
		w.roll(20)
		w.edit(func(d *lance.Dataset) { d.Indexes = nil })
		w.wait(day)
		seen := map[mutation.Kind]bool{}
		for _, r := range w.done {
			if m := r.Spec.Mutation; m.Builds() || m == mutation.Check {
				seen[m] = seen[m] || r.Creator == job.ActorSystem
				if !slices.Equal(r.Spec.Goal.Filters, []string{"id"}) {
					t.Errorf("job %d, %s, has the goal %+v", r.ID, m, r.Spec.Goal)
				}
			}
		}
		if !seen[mutation.Check] || !seen[mutation.Replace] || !seen[mutation.Create] {
			t.Errorf("maintenance has done %v", seen)
		}
		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec", Filters: []string{}})
		if q := w.quality(); len(q.Filters) > 0 || q.Low != "" || q.Target != 0.96 {
			t.Errorf("after an empty list: %+v", q)
		}
	})
}

func TestATableWithoutTheFilterColumnGetsItsIndex(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		w.fill(5)
		plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{filtering("tenant")}})
		if err != nil || len(plan.Work) != 1 || plan.Work[0].State.Stopped() || !strings.Contains(strings.Join(plan.IgnoredFilters, ""), `no column "tenant"`) {
			t.Errorf("the plan is %+v, %v", plan, err)
		}
		w.keep(filtering("tenant", "id"))
		w.wait(day)
		q := w.quality()
		if builds := w.builds(); len(builds) != 1 || !slices.Equal(builds[0].Goal.Filters, []string{"id"}) || e.checks > 0 || !strings.Contains(q.Ignored, `"tenant"`) {
			t.Errorf("after the builds %+v and %d checks: %+v", builds, e.checks, q)
		}
	})
}

// An upgraded worker times queries that fetch their rows, which is no slowdown. From then on its own times are compared.
func TestTimesOfDifferentQueriesAreNotCompared(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		w.fill(20)
		w.keep(aiming(0.9, "vec"))
		w.wait(hour)
		e.fetches = true
		e.times = func(job.Measurement) (float64, float64) { return 30, 100 }
		if w.roll(30); len(w.builds()) != 1 {
			t.Fatalf("there were %d builds", len(w.builds()))
		}
		e.times = func(job.Measurement) (float64, float64) { return 95, 100 }
		if w.roll(8); len(w.builds()) != 2 {
			t.Errorf("after a real slowdown there were %d builds", len(w.builds()))
		}
	})
}

// An upgraded worker tests with harder queries. Lower recall is then no fall, but it may well be below a target.
func TestRecallOfHarderQueries(t *testing.T) {
	for target, builds := range map[float64]int{0: 0, 0.95: 1} {
		play(t, func(w *world) {
			e := measuring(w)
			w.fill(20)
			w.ask(intake.Submission{Column: "vec", IndexType: "ivf_sq", Recall: target})
			w.keep(aiming(0, "vec"))
			e.fetches = true
			e.recall["vec_idx"] = 0.91
			if w.roll(5); len(w.builds()) != builds || w.quality().Low != "" {
				t.Errorf("with the target %v there were %d builds: %+v", target, len(w.builds()), w.quality())
			}
		})
	}
}

func unfiltered() rule.Rule {
	r := filtering()
	r.Unfiltered = true
	return r
}

func TestASinglePartitionIsChosenAgainOnlyWithoutFilters(t *testing.T) {
	for builds, r := range map[int]rule.Rule{2: unfiltered(), 1: filtering()} {
		play(t, func(w *world) {
			measuring(w).set = []string{"num_partitions=1"}
			w.fill(10)
			w.keep(r)
			for range 12 {
				w.wait(day)
				w.write("t", 80_000)
			}
			if got := w.builds(); len(got) != builds || builds == 2 && !strings.Contains(got[1].Origin.Reason, "chosen for 10000 rows, and has one partition") {
				t.Errorf("with %+v the builds were %+v", r.Indexes, got)
			}
		})
	}
}

func TestAnEmptiedIndexIsNoGain(t *testing.T) {
	for _, ruled := range []bool{true, false} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.ask(intake.Submission{Column: "vec"})
			if ruled {
				w.keep(rule.Rule{Tables: "lake/t", Never: []string{"OPTIMIZE"}})
			}
			w.wait(day)
			if g, err := w.service.Overview().Gains(w.t.Context(), ""); err != nil || g.Measured != 1 || len(g.Indexes) != 1 || g.Indexes[0].Table != "lake/t" {
				t.Fatalf("got %+v, %v", g, err)
			}
			w.edit(func(d *lance.Dataset) { d.Indexes[0].Covers = roaring.New() })
			w.wait(day)
			g, err := w.service.Overview().Gains(w.t.Context(), "")
			if err != nil || g.Recall != nil || g.SpeedUp != 0 || len(g.Indexes) > 0 || g.Built != 1 || w.quality().Current != nil {
				t.Errorf("under a rule: %v; got %+v, %v", ruled, g, err)
			}
		})
	}
}

func TestTheFirstCheckAfterAnUpgradeKeepsTheRowsOfTheChoice(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		e.set = []string{"num_partitions=1"}
		w.fill(10)
		w.keep(unfiltered())
		for i := range 12 {
			w.wait(day)
			w.locked(func() { e.fetches = i >= 5 })
			w.write("t", 80_000)
		}
		if got := w.builds(); len(got) != 2 || !strings.Contains(got[1].Origin.Reason, "chosen for 10000 rows") {
			t.Errorf("the builds were %+v", got)
		}
	})
}

func TestACheckInheritsOnlyFiltersThatAllItsIndexesHave(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		id := []string{"id"}
		expect := func(index string, want []string) {
			w.t.Helper()
			out, err := w.submit(w.t.Context(), intake.Submission{Actor: "ann", Table: "lake/t", Mutation: mutation.Check, IndexName: index, DryRun: true})
			if err != nil || !slices.Equal(out.Job.Spec.Goal.Filters, want) {
				t.Errorf("the check of %q is %+v, %v", index, out.Job, err)
			}
		}
		w.ask(intake.Submission{Column: "vec", Filters: id})
		w.ask(intake.Submission{Column: "id"})
		expect("", id)
		w.ask(intake.Submission{Column: "vec", IndexName: "other"})
		expect("", nil)
		expect("vec_idx", id)
		expect("other", nil)
		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec", IndexName: "other", Filters: id})
		expect("", id)
	})
}

func TestAnEmptyListEndsTheFiltersOfAnIndexThatKeepsItsType(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.ask(intake.Submission{Column: "vec", IndexType: "ivf_sq", Filters: []string{"id"}})
		again := intake.Submission{Mutation: mutation.Replace, Column: "vec", IndexType: "ivf_sq"}
		if w.ask(again); len(w.quality().Filters) != 1 {
			t.Errorf("without a list: %+v", w.quality())
		}
		again.Filters = []string{}
		if w.ask(again); len(w.quality().Filters) > 0 {
			t.Errorf("after an empty list: %+v", w.quality())
		}
	})
}

func TestGainsDoNotReadAnUnwatchedTableEachTime(t *testing.T) {
	playEveryRound(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.ask(intake.Submission{Column: "vec"})
		expect := func(when string, reads, indexes int) {
			w.t.Helper()
			w.locked(func() { w.reads = 0 })
			g, err := w.service.Overview().Gains(w.t.Context(), "")
			if err != nil || w.reads != reads || len(g.Indexes) != indexes {
				t.Errorf("%s it took %d reads: %+v, %v", when, w.reads, g, err)
			}
		}
		expect("at first", 1, 1)
		w.edit(func(d *lance.Dataset) { d.Indexes = nil })
		expect("again", 0, 1)
		w.wait(overview.VerdictTTL)
		expect("later", 1, 0)
		expect("later again", 0, 0)
		w.ask(intake.Submission{Column: "vec"})
		expect("after a build", 1, 1)
	})
}
