package upkeep

import (
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// Each table gets each rule, first with maintenance paused. At all times, the counts, the lists and a table's own page agree.
func TestAllViewsAgreeOnConditions(t *testing.T) {
	btree := func(covers ...uint32) lance.Index {
		return lance.Index{Name: "x", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(covers...)}
	}
	tables := map[string]struct {
		fragments int
		rows      int64
		indexes   []lance.Index
	}{
		"plain":      {1, 1000, nil},
		"vectors":    {1, 100_000, nil},
		"smaller":    {1, 20_000, nil},
		"fragmented": {60, 10, nil},
		"indexed":    {1, 1000, []lance.Index{btree(0)}},
		"stale":      {2, 1000, []lance.Index{btree(0)}},
		"emptied":    {1, 1000, []lance.Index{btree()}},
		"doubled":    {1, 1000, []lance.Index{btree(0), btree(0)}},
		"deferred":   {60, 10, []lance.Index{{Name: "__lance_frag_reuse", Covers: roaring.New()}}},
	}
	rules := map[string]rule.Rule{
		"default": {},
		"never":   {Never: []string{"optimize", "compact"}},
		"night":   {Hours: "22:00-23:00"},
		"asks":    {Indexes: []rule.Index{{Column: "vec"}}},
		"wrong":   {Indexes: []rule.Index{{Column: "id", Type: indextype.IVFPQ}}},
	}
	play(t, func(w *world) {
		w.set("upkeep.paused", "true")
		for folder, r := range rules {
			for name, table := range tables {
				for range table.fragments {
					w.write(folder+"/"+name, table.rows)
				}
				w.locked(func() { w.tables["s3://lake/"+folder+"/"+name+".lance"].Indexes = slices.Clone(table.indexes) })
			}
			r.Tables = "lake/" + folder + "/*"
			w.keep(r)
		}
		seen := map[report.Condition]bool{}
		for _, paused := range []string{"true", "true", "false"} {
			w.set("upkeep.paused", paused)
			w.wait(50 * time.Minute)
			for c := range w.expectAgreement() {
				seen[c] = true
			}
		}
		if len(seen) != len(report.Conditions)-1 { // all tables have a rule
			t.Errorf("the conditions were only %v", seen)
		}
		for name, want := range map[string]report.Condition{
			"default/vectors": report.Degraded, "asks/vectors": report.Healthy, "never/fragmented": report.Degraded, "night/fragmented": report.Due,
			"never/emptied": report.Degraded, "default/emptied": report.Healthy, "default/deferred": report.Healthy, "default/doubled": report.Attention,
			"default/smaller": report.Healthy,
		} {
			if got := w.show(name); got.Condition != want {
				t.Errorf("%s is %s, with the problems %q", name, got.Condition, got.Problems)
			}
		}
	})
}

// A table that is written always has versions within the retention. They are reclaimable space, and no problem.
func TestVersionsThatWaitForTheRetentionAreNoProblem(t *testing.T) {
	play(t, func(w *world) {
		w.loss = inspect.Loss{Unused: 5e9}
		w.write("t", 1000)
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(2 * day)
		if v := w.show("t"); v.Condition != report.Healthy || len(v.Problems) > 0 || v.Reclaimable < 4e9 || len(v.Next) != 1 {
			t.Errorf("the table is %+v", v)
		}
		if v, sum := w.worst(), w.service.Overview().Summary(""); v.Reclaimable > v.Stored || sum.Reclaimable > sum.Stored || sum.Stored != v.Stored {
			t.Errorf("%d of %d bytes are reclaimable, and in all %d of %d", v.Reclaimable, v.Stored, sum.Reclaimable, sum.Stored)
		}
		w.expectAgreement()
	})
}

// expectAgreement compares all views of the tables, and returns the counts of their conditions.
func (w *world) expectAgreement() map[report.Condition]int {
	w.t.Helper()
	counts := w.service.Overview().Summary("").Conditions
	for _, c := range report.Conditions {
		listed := w.service.Overview().List(report.Query{Condition: c, Limit: 1000}).Tables
		if len(listed) != counts[c] {
			w.t.Errorf("%d tables are %s, and %d are listed", counts[c], c, len(listed))
		}
		for _, v := range listed {
			if shown := w.show(v.Name[len("lake/"):]); v.Condition != c || shown.Condition != c || shown.Trouble() != v.Trouble() {
				w.t.Errorf("%s is listed as %s (%s), and shown as %s (%s)", v.Name, c, v.Trouble(), shown.Condition, shown.Trouble())
			}
			troubled := v.Trouble() != ""
			if c == report.Healthy && troubled || (c == report.Attention || c == report.Degraded) && !troubled {
				w.t.Errorf("%s is %s, and its problem is %q", v.Name, c, v.Trouble())
			}
		}
	}
	return counts
}
