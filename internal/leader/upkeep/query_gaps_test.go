package upkeep

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// A namespace changes between two listings. No job follows from the name that a table had.
func TestTablesFollowTheirNamespace(t *testing.T) {
	play(t, func(w *world) {
		register := func(folder string, t discover.Table) {
			w.locked(func() { put(&w.registry, "s3://lake/"+folder+".lance", t) })
		}
		for _, name := range []string{"stays", "leaves", "gone"} {
			w.write(name, 100_000)
			register(name, discover.Table{Alias: "s3://lake/shop/" + name + ".lance"})
		}
		w.set("upkeep.paused", "true")
		w.keep(indexing("lake/*/*", "id", "colour"))
		w.keep(indexing("lake/nothing"))
		w.wait(time.Minute)
		l := w.service.Overview().List(report.Query{Limit: 10})
		said := fmt.Sprint(l.Warnings)
		if len(l.Tables) != 3 || len(l.Warnings) != 2 || !strings.Contains(said, `has a column "colour"`) || !strings.Contains(said, "lake/nothing applies to no table") {
			t.Errorf("there are %d tables, and the warnings %q", len(l.Tables), l.Warnings)
		}

		register("leaves", discover.Table{Alias: "s3://lake/a/b/leaves.lance"})
		register("gone", discover.Table{Aside: reason.TableSkipped.With("it is deregistered")})
		w.set("upkeep.paused", "false")
		w.wait(2 * time.Minute)
		l = w.service.Overview().List(report.Query{Limit: 10})
		if jobs := w.jobs(); len(jobs) != 1 || jobs["create stays"] != 1 || len(l.Tables) != 1 || l.Tables[0].Name != "lake/shop/stays" {
			t.Errorf("the jobs are %v, and there are %d tables", jobs, len(l.Tables))
		}
		if len(l.Skipped) != 1 || l.Skipped[0].Table != "lake/gone" {
			t.Errorf("skipped are %v", l.Skipped)
		}
		if n := w.notify("s3://lake/shop/stays.lance"); n != 1 || w.tracker().Count() != 1 {
			t.Errorf("a notice by name is about %d tables", n)
		}
	})
}

func TestATableThatIsCreatedAgainInAnotherFolderGetsItsIndexesBack(t *testing.T) {
	for _, restart := range []bool{false, true} {
		play(t, func(w *world) {
			create := func(folder string) {
				w.write("t", 1000)
				w.locked(func() {
					const from = "s3://lake/t.lance"
					to := "s3://lake/" + folder
					w.tables[to], w.added[to], w.stored[to] = w.tables[from], w.added[from], w.stored[from]
					w.tables[to].ManifestPath = to
					delete(w.tables, from)
					put(&w.registry, to, discover.Table{Alias: "s3://lake/shop/t.lance"})
				})
			}
			create("0123abcd_shop$t")
			w.locked(func() {
				w.tables["s3://lake/0123abcd_shop$t"].Indexes = []lance.Index{{
					Name: "mine", TypeURL: "/lance.table.VectorIndexDetails", FieldIDs: []int32{1}, Type: indextype.IVFFlat, Metric: "cosine", Covers: roaring.BitmapOf(0),
				}}
			})
			w.inFile = lance.Definition{Type: indextype.IVFFlat, Set: []string{"metric=cosine"}}
			w.keep(indexing("lake/**", "vec"))
			w.wait(hour)
			w.locked(func() { clear(w.tables) })
			if restart {
				w.restart()
			}
			create("fedc3210_shop$t")
			w.wait(10 * time.Minute)
			if len(w.done) != 1 || w.done[0].Target.IndexName != "mine" || !strings.Contains(w.done[0].Spec.PropertiesJSON, "cosine") {
				t.Errorf("the jobs are %v", w.jobs())
			}
		})
	}
}

// Registries, branches and a worker's scratch tables are committed to like tables.
func TestNoticesOfWhatIsNoTable(t *testing.T) {
	playEveryRound(t, func(w *world) {
		w.keep(indexing("lake/**"))
		w.wait(time.Second)
		for locator, want := range map[string]int{"__manifest": 0, "t/_lancemaster_probe/x": 0, "t/_indices/x.lance": 0, "t/tree/dev": 0, "t": 1} {
			w.locked(func() { w.lists, w.reads = 0, 0 })
			for range 3 {
				w.notify("s3://lake/" + locator)
				w.wait(time.Second)
			}
			if w.lists != want || w.reads != 0 {
				t.Errorf("notices of %s cost %d listings and %d reads", locator, w.lists, w.reads)
			}
		}
	})
}
