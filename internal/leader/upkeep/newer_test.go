package upkeep

import (
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// lagging makes the table t, with an index that lacks half of its rows.
func (w *world) lagging() {
	w.write("t", 1000)
	w.index(lance.Index{Name: "a", Covers: roaring.BitmapOf(0)})
	w.write("t", 1000)
}

func TestATableWithAnUnknownFlagGetsNoJobUntilThatIsGone(t *testing.T) {
	play(t, func(w *world) {
		w.lagging()
		w.edit(func(d *lance.Dataset) { d.WriterFlags = 1 << 40 })
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(time.Hour)})
		w.expectOrder(48*time.Hour, "")
		if v := w.show("t"); v.Why().Code != reason.LanceTooNew || len(v.Next) > 0 {
			t.Errorf("the table is shown with %+v and %+v", v.Why(), v.Next)
		}
		w.edit(func(d *lance.Dataset) { d.WriterFlags = 0 })
		w.expect(2*time.Hour, "optimize t", 1)
	})
}

func TestOnlyCleanupsGoOnBesideAnUnreadableIndex(t *testing.T) {
	for _, within := range []times.Duration{0, times.Duration(30 * times.Day)} {
		play(t, func(w *world) {
			w.lagging()
			w.index(lance.Index{Name: "b", TypeURL: "/lance.table.BTreeIndexDetails", FormatVersion: 99, Covers: roaring.BitmapOf(0)})
			w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(time.Hour), EraseWithin: within, FreshHandles: true})
			w.wait(48 * time.Hour)
			w.expectTrouble("index b in version 99", "upgrade lancemaster")
			if erased := w.show("t").ErasedUntil; erased != 0 {
				t.Errorf("the table counts as erased until %v", erased)
			}
			jobs := w.jobs()
			delete(jobs, "verify t")
			if len(jobs) != 1 || jobs["cleanup t"] == 0 {
				t.Errorf("the jobs are %v", jobs)
			}
		})
	}
}

func TestAnIndexWithFurtherColumnsStopsOnlyItsOwnOptimize(t *testing.T) {
	play(t, func(w *world) {
		w.lagging()
		w.index(lance.Index{Name: "b", Covering: true, Covers: roaring.BitmapOf(0)})
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(2 * time.Hour)
		if v := w.show("t"); v.Why().Code != reason.LanceTooNew || len(v.Behind) != 1 || v.Behind["b"] == 0 {
			t.Errorf("the table is shown with %+v, and %v are behind", v.Why(), v.Behind)
		}
	})
}

func TestANewerWriterGetsOneNote(t *testing.T) {
	next := readers.CurrentLance + readers.Lance(1, 0)
	play(t, func(w *world) {
		w.lagging()
		w.write("u", 1000)
		w.write("v", 1000)
		w.locked(func() {
			w.tables["s3://lake/t.lance"].Writer = next
			w.tables["s3://lake/u.lance"].Writer = next
			w.tables["s3://lake/v.lance"].Writer = readers.CurrentLance + readers.Lance(0, 1)
		})
		w.keep(rule.Rule{Tables: "lake/*"})
		jobs, b := w.catchUp("s3://lake", nil)
		notes := b.Report.Notices.Lines(reason.Note)
		if len(jobs) == 0 || len(b.Report.Attention) > 0 || len(notes) != 1 || !strings.HasPrefix(notes[0], "lake/t and 1 more: written by Lance "+next.Number()) {
			t.Errorf("the jobs were %v, and the run leaves %+v", jobs, b.Report)
		}
		if shown := w.show("u").Notices.Of(reason.Note); len(shown) != 1 || shown[0].Code != reason.NewerWriter {
			t.Errorf("the table has the notes %+v", shown)
		}
	})
}
