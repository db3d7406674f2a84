package upkeep

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// rollBackLater returns the application's restore() of the version that the table t has now.
func (w *world) rollBackLater() (restore func()) {
	var was lance.Dataset
	w.locked(func() {
		was = *w.tables["s3://lake/t.lance"]
		was.Fragments = slices.Clone(was.Fragments)
		was.Indexes = slices.Clone(was.Indexes)
	})
	return func() {
		w.edit(func(d *lance.Dataset) {
			d.Fragments = slices.Clone(was.Fragments)
			d.Indexes = slices.Clone(was.Indexes)
			d.Rows = was.Rows
			d.DeadColumns = was.DeadColumns
			w.history.Rollbacks = slices.Concat(inspect.Rollbacks{{Version: d.Version + 1, To: was.Version, At: times.MillisOf(time.Now())}}, w.history.Rollbacks)
		})
	}
}

func TestARollbackEndsTheAlarmsAboutWhatItDiscards(t *testing.T) {
	keepsVectors := func(w *world) {
		measuring(w)
		w.fill(20)
		w.keep(aiming(0.9, "vec"))
	}
	protectsVectors := func(w *world) {
		keepsVectors(w)
		w.wait(hour)
		r := aiming(0.9, "vec")
		r.Never = []string{"REPLACE"}
		w.keep(r)
	}
	verifies := func(w *world) {
		verifying(w)
		w.fill(2)
		w.keep(rule.Rule{Tables: "lake/t"})
	}
	backfillAndCheck := func(w *world) {
		w.edit(func(*lance.Dataset) {})
		w.ask(intake.Submission{Mutation: mutation.Check, IndexName: "vec_idx"})
	}
	for name, c := range map[string]struct {
		before, harm, undo func(*world)
		trouble            string
	}{
		"slowed upserts": {
			func(w *world) {
				named := learnedRule(key)
				named.Indexes = []rule.Index{{Column: "id"}}
				w.largeTable(readers.CurrentLance)
				w.buildingBTrees()
				w.weighingUpserts(func() bool { return true })
				w.keep(named)
			}, (*world).rewriteColumns, func(*world) {}, "id_idx slows upserts down",
		},
		"a low recall": {
			protectsVectors, func(w *world) { w.locked(func() { w.engine.recall["vec_idx"] = 0.5 }); backfillAndCheck(w) },
			func(w *world) { w.engine.recall["vec_idx"] = 0.98 }, "recall 0.5",
		},
		"wrong rows": {
			protectsVectors, func(w *world) { w.locked(func() { w.engine.wrong = "a search fails" }); backfillAndCheck(w) },
			func(w *world) { w.engine.wrong = "" }, "a search fails",
		},
		"a rejected index": {
			func(w *world) {
				measuring(w)
				w.fill(20)
			}, func(w *world) {
				w.edit(func(*lance.Dataset) { w.engine.best = 0.5 })
				w.keep(aiming(0.9, "vec"))
			}, func(w *world) { w.engine.best = 0.98 }, "vec_idx",
		},
		"a late delete": {
			verifies, func(w *world) { w.deleteLate("a.txn", "") }, func(w *world) { w.verifier.damage = nil }, "rows are still in the table",
		},
		"a missing file": {
			verifies, func(w *world) {
				w.edit(func(*lance.Dataset) {
					w.loss = inspect.Loss{Files: 1, Example: missingData.File}
					w.verifier.damage = []integrity.Finding{missingData}
				})
				w.show("t")
			}, func(w *world) {
				w.loss = inspect.Loss{}
				w.verifier.damage = []integrity.Finding{lostHistory}
			}, "is missing",
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				c.before(w)
				w.wait(hour)
				restore := w.rollBackLater()
				c.harm(w)
				w.wait(hour / 4)
				w.expectTrouble(c.trouble)

				w.locked(func() { c.undo(w) })
				restore()
				w.wait(5 * time.Minute)

				w.expectHealthy()
				w.restart()
				w.wait(day)
				w.expectHealthy()
			})
		})
	}
}

func TestAnIndexThatRollbacksDiscardIsBuiltAgain(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		restore := w.rollBackLater()
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}})

		for range 4 {
			w.expect(hour, "create t", 1)
			restore()
		}
	})
}

func TestARollbackLeavesTheFindingsOfTheRestoredVersion(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.foreign("IVF_PQ")
		w.keep(rule.Rule{Tables: "lake/t"})
		w.ask(intake.Submission{Mutation: mutation.Check, IndexName: "vec_idx"})
		w.wait(hour)
		restore := w.rollBackLater()
		w.edit(func(*lance.Dataset) {})
		w.done = nil

		restore()
		w.wait(hour)

		w.expectTrouble("recall 0.7")
		if slices.ContainsFunc(w.done, func(r *job.Record) bool { return r.Spec.Mutation == mutation.Check }) {
			t.Errorf("the jobs are %v", w.jobs())
		}
	})
}
