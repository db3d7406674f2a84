package upkeep

import (
	"slices"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func using(u rule.Use) rule.Rule {
	u.Column = "vec"
	r := filtering()
	r.Learned = []rule.Use{u}
	return r
}

func TestAnIndexFollowsTheLearnedQueriesOnce(t *testing.T) {
	const olderWorker = 0
	for name, c := range map[string]struct {
		use            rule.Use
		limited        float64
		checks, builds int
		kind           string
	}{
		"the usual limit":            {rule.Use{Limits: []int64{10}}, 0.8, 0, 1, "IVF_RQ"},
		"recall holds there":         {rule.Use{Limits: []int64{1, 50}}, 0.945, 1, 1, "IVF_RQ"},
		"recall is low there":        {rule.Use{Limits: []int64{10, 50}}, 0.8, 1, 2, "IVF_RQ"},
		"distance ranges":            {rule.Use{ExactDistances: true}, 0.98, 0, 2, "IVF_FLAT"},
		"limits for an older worker": {rule.Use{Limits: []int64{1, 50}}, olderWorker, 1, 1, "IVF_RQ"},
		"ranges for an older worker": {rule.Use{ExactDistances: true}, olderWorker, 0, 2, "IVF_RQ"},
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
