package upkeep

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/overview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

func (w *world) expectTroubles(after time.Duration, want ...string) {
	w.t.Helper()
	w.wait(after)
	var got []string
	for _, t := range w.service.Overview().Troubles("") {
		got = append(got, fmt.Sprint(t.Subject(), " ", t.Code))
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("the troubles are %q, want %q", got, want)
	}
}

func (w *world) series(name string) int {
	return testutil.CollectAndCount(collector{w.service}, "lancemaster_upkeep_"+name)
}

func storeIsDown(string) error { return &lance.Error{Code: lance.Unreadable, Down: true} }

var misfit = []rule.Index{{Column: "id", Type: "IVF_PQ"}}

func TestTroublesSurviveAFailoverDuringAnOutage(t *testing.T) {
	playEveryRound(t, func(w *world) {
		w.idle = func(*job.Record) bool { return true }
		w.write("t", 1000)
		w.index(lance.Index{Name: "a", Covers: roaring.BitmapOf(0)})
		w.write("t", 1000)
		w.write("x1_u", 1000)
		w.registry = map[string]discover.Table{"s3://lake/x1_u.lance": {Alias: "s3://lake/u.lance"}}
		w.keep(rule.Rule{Tables: "lake/*"})
		w.keep(rule.Rule{Tables: "lake/u", Indexes: misfit})
		w.expectTroubles(day, "lake/u COLUMN", "lake/t INDEX_LAG")

		w.down = storeIsDown
		w.restart()
		w.expectTroubles(2*day, "catalog lake STORE_UNREACHABLE", "lake/u COLUMN", "lake/t STORE_UNREACHABLE", "lake/u STORE_UNREACHABLE", "lake/t INDEX_LAG")
		list := w.service.Overview().List(report.Query{Limit: 10})
		if s := list.Summary; s.Tables != 2 || s.Unread != 1 || s.Unreadable != 2 || s.Late != 1 || len(list.Warnings) > 0 {
			t.Errorf("during the outage: %+v", list)
		}
		if w.series("unindexed_rows") != 0 || w.series("table_trouble") != 4 {
			t.Error("an unknown total is exported, or a known trouble is not")
		}
		if got := w.service.Overview().List(report.Query{Scope: "other/*"}).Summary.Troubles; len(got) > 0 {
			t.Errorf("a limited caller sees %v", got)
		}

		delete(w.tables, "s3://lake/x1_u.lance")
		w.down = nil
		w.expectTroubles(discovery.ListEvery+2*longestSleep, "lake/t INDEX_LAG")
		if w.series("wrong_tables") != 1 || w.service.Overview().Summary("").Unread > 0 {
			t.Errorf("after the outage: %+v", w.service.Overview().Summary(""))
		}
	})
}

func TestDamageIsReportedWithoutARule(t *testing.T) {
	for name, cure := range map[string]func(*world){
		"repaired": func(w *world) { w.ask(intake.Submission{Mutation: mutation.Repair}) },
		"deleted":  func(w *world) { clear(w.tables) },
	} {
		t.Run(name, func(t *testing.T) {
			playEveryRound(t, func(w *world) {
				v := verifying(w)
				w.fill(2)
				v.damage = []integrity.Finding{missingData}
				v.automatic = true
				w.ask(intake.Submission{Mutation: mutation.Verify})
				w.expectTroubles(time.Minute, "lake/t TABLE_DAMAGED")
				w.restart()
				w.expectTroubles(visit.KeepGone+3*day, "lake/t TABLE_DAMAGED")
				cure(w)
				w.expectTroubles(2 * longestSleep)
				w.restart()
				w.expectTroubles(time.Second)
			})
		})
	}
}

func TestTheSeriesOfTroublesAreBounded(t *testing.T) {
	playEveryRound(t, func(w *world) {
		for i := range 3 * overview.WorstShown {
			w.write(fmt.Sprint("t", i), 1000)
		}
		w.keep(rule.Rule{Tables: "lake/*", Indexes: misfit})
		w.wait(time.Hour)
		notes := w.notes
		w.wait(2 * day)
		if all := w.service.Overview().Summary("").Troubled[reason.Column]; all != 3*overview.WorstShown || w.series("table_trouble") != overview.WorstShown {
			t.Errorf("%d tables have %d series", all, w.series("table_trouble"))
		}
		if w.notes != notes {
			t.Errorf("unchanged troubles were journaled %d times", w.notes-notes)
		}
	})
}

func TestDamageThatNoVerificationOfARuleFinds(t *testing.T) {
	playEveryRound(t, func(w *world) {
		v := verifying(w)
		w.fill(2)
		w.registry = map[string]discover.Table{"s3://lake/t.lance": {Aside: reason.TableSkipped.With("its versions are managed")}}
		w.keep(rule.Rule{Tables: "lake/*"})
		w.wait(time.Minute)
		v.damage = []integrity.Finding{corruptData}
		v.automatic = true
		w.ask(intake.Submission{Mutation: mutation.Compact})
		w.expectTroubles(time.Minute, "lake/t TABLE_DAMAGED")
		w.ask(intake.Submission{Mutation: mutation.Repair, Options: job.Options{Integrity: integrity.Options{ReadShare: 1}}})
		w.expectTroubles(time.Minute)
	})
}

func TestAMissingStoreIsNoDeletionAndAFutureFolderNoOutage(t *testing.T) {
	playEveryRound(t, func(w *world) {
		w.wait(time.Second)
		w.down = func(string) error { return &lance.Error{Code: lance.DatasetMissing} }
		w.keep(rule.Rule{Tables: "lake/soon/*", Indexes: misfit})
		w.expectTroubles(time.Hour)
		w.down = nil
		w.write("soon/t", 1000)
		w.expectTroubles(time.Hour, "lake/soon/t COLUMN")

		w.down = func(string) error { return &lance.Error{Code: lance.DatasetMissing, NoBucket: true} }
		w.expectTroubles(day, "catalog lake UNREADABLE", "lake/soon/t COLUMN", "lake/soon/t UNREADABLE")
		w.restart()
		w.expectTroubles(time.Hour, "catalog lake UNREADABLE", "lake/soon/t COLUMN", "lake/soon/t UNREADABLE")

		w.down = nil
		clear(w.tables) // an empty mount point
		w.expectTroubles(day, "catalog lake TABLES_VANISHED")
		w.restart()
		w.expectTroubles(time.Hour, "catalog lake TABLES_VANISHED")
	})
}
