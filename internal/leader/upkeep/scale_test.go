package upkeep

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// oldCosine gives the table t an index whose distances an old application gets doubled.
func (w *world) oldCosine(kind indextype.Type, r rule.Rule) {
	measuring(w).scale = 2
	w.fill(20)
	w.foreign(kind)
	w.edit(func(d *lance.Dataset) { d.Indexes[0].Metric = lance.Cosine })
	r.OldestReader = readers.Lance(13, 0)
	w.keep(r)
	w.wait(day)
}

// ourOldCosine is oldCosine with an index that a job has built, as earlier releases did for such a reader.
func (w *world) ourOldCosine(r rule.Rule) {
	measuring(w).scale = 2
	w.fill(20)
	w.ask(intake.Submission{Column: "vec", IndexType: string(indextype.IVFSQ), Properties: map[string]string{"metric": "cosine"}})
	w.ask(intake.Submission{Mutation: mutation.Check, IndexName: "vec_idx"})
	r.OldestReader = readers.Lance(13, 0)
	w.keep(r)
	w.wait(day)
}

func TestTheScaleOfTheApplicationsOwnIndexIsOnlyAWarning(t *testing.T) {
	play(t, func(w *world) {
		w.oldCosine(indextype.IVFSQ, aiming(0.96, "vec"))
		v := w.show("t")
		if len(w.builds()) > 0 || v.Condition != report.Healthy || len(v.Warnings) != 1 || !strings.Contains(v.Warnings[0], "2.0 times") {
			t.Errorf("after %d builds the table is %s: %q", len(w.builds()), v.Condition, v.Warnings)
		}
	})
}

// The application may have tuned its thresholds to those distances, so they alone lead to no rebuild.
func TestDistancesOfAnotherScaleAreLeftToAPerson(t *testing.T) {
	play(t, func(w *world) {
		w.ourOldCosine(aiming(0.96, "vec"))
		v := w.show("t")
		if q := w.quality(); len(w.builds()) > 0 || v.Condition != report.Attention || strings.Contains(q.Problem(), "wrong rows") {
			t.Errorf("after %d builds the table is %s: %+v", len(w.builds()), v.Condition, q)
		}
		advice, flags, _ := strings.Cut(undone(v), "run: lancemaster index create lake/t vec ")
		printed := intake.Submission{Actor: "ann", Table: "lake/t", Column: "vec", Mutation: mutation.Replace}
		_, err := fmt.Sscanf(flags, "--replace --recall %g", &printed.Recall)
		if err != nil || printed.Recall != 0.96 || !strings.Contains(advice, "changes the application's scores") || !strings.Contains(advice, "upgrade LanceDB") {
			w.t.Fatalf("the table says %q", undone(v))
		}
		if out, err := w.submit(w.t.Context(), printed); err != nil || !out.Job.Spec.Goal.Choose {
			t.Errorf("the printed command leads to %+v, %v", out.Job, err)
		}
	})
}

func TestAnotherScaleOfATypeThatTheRuleNames(t *testing.T) {
	play(t, func(w *world) {
		w.ourOldCosine(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec", Type: indextype.IVFSQ}}})
		if why := undone(w.show("t")); !strings.Contains(why, "take its type and parameters out of the rule") {
			t.Errorf("the table says %q", why)
		}
	})
}

func TestAnotherScaleHoldsNoOtherRebuildBack(t *testing.T) {
	play(t, func(w *world) {
		w.oldCosine(indextype.IVFPQ, aiming(0.95, "vec"))
		if builds := w.builds(); len(builds) != 1 || !strings.Contains(builds[0].Origin.Reason, "its target is 0.95") {
			t.Errorf("the builds are %+v", builds)
		}
		if q := w.show("t").Status.Index("vec_idx").Quality; q.Repaired {
			t.Errorf("the one repair of wrong rows is used up: %+v", q)
		}
	})
}
