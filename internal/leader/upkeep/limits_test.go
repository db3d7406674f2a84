package upkeep

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func using(u rule.Use) rule.Rule {
	u.Column = "vec"
	r := filtering()
	r.Learned = []rule.Use{u}
	return r
}

func TestAnIndexFollowsTheLearnedQueriesOnce(t *testing.T) {
	const ignored = 0
	for name, c := range map[string]struct {
		use            rule.Use
		limited        float64
		checks, builds int
		kind           string
	}{
		"the usual limit":               {rule.Use{Limits: []int64{10}}, 0.8, 0, 1, "IVF_RQ"},
		"recall holds there":            {rule.Use{Limits: []int64{1, 50}}, 0.945, 1, 1, "IVF_RQ"},
		"recall is low there":           {rule.Use{Limits: []int64{10, 50}}, 0.8, 1, 2, "IVF_RQ"},
		"ranges change no index":        {rule.Use{ExactDistances: true}, 0.98, 0, 1, "IVF_RQ"},
		"limits that a backend ignores": {rule.Use{Limits: []int64{1, 50}}, ignored, 1, 1, "IVF_RQ"},
	} {
		play(t, func(w *world) {
			e := measuring(w)
			e.limited = c.limited
			w.fill(20)
			w.keep(filtering())
			w.wait(day)

			w.keep(using(c.use))
			w.wait(3 * day)

			if q := w.quality(); e.checks != c.checks || len(w.builds()) != c.builds || q.Current.Type != c.kind || q.Low != "" {
				t.Errorf("%s: after %d checks and the builds %+v: %+v", name, e.checks, w.builds(), q)
			}
		})
	}
}

func TestAPersonsJobsGetTheLearnedQueries(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).limited = 0.98
		w.fill(20)
		w.keep(using(rule.Use{Limits: []int64{50, 3}, ExactDistances: true}))
		w.wait(day)

		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec"})
		w.ask(intake.Submission{Mutation: mutation.Check, IndexName: "vec_idx"})

		for _, r := range w.done {
			m := r.Spec.Mutation
			goal := r.Spec.Goal
			if (m.Builds() || m == mutation.Check) && (!slices.Equal(goal.Limits, []int64{3, 50}) || goal.ExactDistances != m.Builds()) {
				t.Errorf("job %d, %s, has the goal %+v", r.ID, m, goal)
			}
		}
	})
}

func TestAFilteredIndexIsChosenAgainWhereAGraphMayPay(t *testing.T) {
	for name, c := range map[string]struct {
		before, after      int32 // percent of the searches have a filter
		added              int64
		graphMisses, again bool
	}{
		"the table has doubled":     {added: 1_000_000, again: true},
		"it has grown less":         {added: 500_000},
		"all searches filter":       {before: 100, after: 100, added: 1_000_000},
		"few of them still do":      {before: 100, after: 10, again: true},
		"the mix has moved a bit":   {before: 50, after: 20},
		"a graph has missed before": {added: 1_000_000, graphMisses: true},
	} {
		play(t, func(w *world) {
			measuring(w).graphMisses = c.graphMisses
			w.write("t", 1_000_000)
			w.keep(filteredBy(c.before))
			w.wait(day)

			w.write("t", c.added+1)
			w.keep(filteredBy(c.after))
			w.wait(3 * day)

			builds := w.builds()
			if len(builds) > 2 || (len(builds) == 2) != c.again || c.again && builds[1].Goal.FilteredPercent != c.after {
				t.Errorf("%s: the builds are %+v", name, builds)
			}
		})
	}
}

func filteredBy(percent int32) rule.Rule {
	r := using(rule.Use{Metrics: []string{"l2"}, Filters: []string{"id"}, FilteredPercent: percent})
	r.OldestReader = readers.Lance(15, 0)
	return r
}

func TestOnlyAPersonTriesAGraphAgainThatHasMissed(t *testing.T) {
	play(t, func(w *world) {
		e := measuring(w)
		e.graphMisses = true
		e.drift = 0.5
		w.fill(20)
		r := filteredBy(10)
		r.Never = []string{"COMPACT"} // the drift needs fragments of one size
		w.keep(r)
		w.wait(day)

		w.roll(15)
		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vec"})

		if len(w.builds()) < 3 {
			t.Fatalf("the builds are %+v", w.builds())
		}
		for _, r := range w.done {
			if r.Spec.Goal.SkipGraphs != (r.Spec.Mutation == mutation.Replace && r.Creator == job.ActorSystem) {
				t.Errorf("job %d, a %s of %s, has the goal %+v", r.ID, r.Spec.Mutation, r.Creator, r.Spec.Goal)
			}
		}
	})
}
