package upkeep

import (
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// writeNulls adds rows after which each job on id_idx reports it as unsafe before Lance 11.
func (w *world) writeNulls() {
	remarks := reason.Remarks{{Severity: reason.Warning, Code: reason.IndexUnsafe, Subject: "id_idx", Parts: reason.Parts{Detail: "upserts skip rows"}}}
	w.locked(func() {
		w.amend = func(r *job.Record, end *job.Complete) {
			remarks := remarks
			if !r.Spec.OldestReader.Before(readers.Lance(11, 0)) {
				remarks = nil
			}
			if m := r.Spec.Mutation; m == mutation.Optimize {
				end.Remarks = remarks
			} else if m == mutation.Check || m.Builds() {
				end.Measurements = []job.Measurement{{Index: "id_idx", Column: "id", Remarks: remarks}}
			}
		}
	})
	w.write("t", 10)
}

func TestAnIndexThatLaterRowsMakeUnsafeNeedsAttention(t *testing.T) {
	drop := func(w *world) { w.edit(func(d *lance.Dataset) { d.Indexes = nil }) }
	accept := func(w *world) { w.ask(intake.Submission{Mutation: mutation.Replace, Column: "id"}) }
	for name, c := range map[string]struct {
		appOptimizes bool
		cure         func(*world)
	}{
		"until it is dropped":              {false, drop},
		"until a person accepts it":        {false, accept},
		"after the application's optimize": {true, drop},
	} {
		play(t, func(w *world) {
			measuring(w)
			w.write("t", 20_000)
			w.writtenBy(readers.Lance(9, 0))
			w.keep(rule.Rule{Tables: "lake/*", Never: []string{"COMPACT"}})
			w.ask(intake.Submission{Mutation: mutation.Create, Column: "id"})
			w.wait(day)

			w.writeNulls()
			if c.appOptimizes {
				w.edit(func(d *lance.Dataset) {
					d.Indexes[0].Covers = roaring.BitmapOf(0, 1)
					d.Indexes[0].CreatedAt = time.Now()
				})
			}
			w.wait(day)
			harmed := w.show("t")
			c.cure(w)
			w.wait(day)

			if harmed.Condition != report.Attention || !strings.Contains(harmed.Trouble(), "index drop lake/t id_idx") {
				t.Errorf("%s: the table is %s: %s", name, harmed.Condition, harmed.Trouble())
			}
			if cured := w.show("t"); cured.Condition == report.Attention {
				t.Errorf("%s: the table still needs attention: %s", name, cured.Trouble())
			}
		})
	}
}

func TestTheApplicationsUnsafeIndexIsAWarningUntilItUpgrades(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.write("t", 1000)
		w.index(lance.Index{Name: "id_idx", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
		w.keep(rule.Rule{Tables: "lake/*", OldestReader: readers.Lance(9, 0)})
		w.writeNulls()
		w.wait(day)
		before := w.show("t")

		w.keep(rule.Rule{Tables: "lake/*", OldestReader: readers.Lance(11, 0)})
		w.wait(day)

		if after := w.show("t"); before.Condition != report.Healthy || len(before.Warnings) != 1 || len(after.Warnings) != 0 {
			t.Errorf("the table is %s, with the warnings %q, and then %q", before.Condition, before.Warnings, after.Warnings)
		}
	})
}
