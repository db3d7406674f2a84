package upkeep

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/state/store"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// cramped are limits under which a few hundred tables are a large fleet.
var cramped = tracker.Limits{Quiet: 4, Busy: 40, Waiting: 8, Loading: 8}

func locatorOf(n int) string { return fmt.Sprintf("s3://lake/t%04d.lance", n) }

func nameOf(n int) string { return fmt.Sprintf("t%04d", n) }

// quietTables writes indexed tables, and lets them grow old.
func (w *world) quietTables(n int) {
	for i := range n {
		w.write(nameOf(i), 100_000+int64(i))
		w.locked(func() {
			d := w.tables[locatorOf(i)]
			d.Indexes = []lance.Index{{Name: "vec_idx", Type: indextype.IVFPQ, Metric: lance.L2, FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)}}
			w.commit(d)
		})
	}
	w.wait(2 * day)
}

// largeFleet puts quiet tables under the default rule, of which memory holds few.
func (w *world) largeFleet(n int) {
	w.quietTables(n)
	w.limits = cramped
	w.restart()
	w.keepAsItIs(rule.Rule{Tables: "lake/**"})
	w.wait(time.Hour)
	w.expectTables(n)
	w.locked(func() { w.reads, w.lists, w.notes, w.entries, w.polled, w.done = 0, 0, 0, 0, nil, nil })
}

func (w *world) inMemory() int { return len(w.tracker().Snapshot().Tables) }

// expectTables also holds the journal's lists and totals to its entries.
func (w *world) expectTables(n int) {
	w.t.Helper()
	if s := w.service.Overview().Summary(""); s.Tables != n || s.Incomplete {
		w.t.Fatalf("there are %d tables, of which %d are unread; want %d", s.Tables, s.Unread, n)
	}
	if err := w.inventory.Read((*store.Reader).Check); err != nil {
		w.t.Fatal(err)
	}
}

func TestAQuietTableThatIsNewCostsAFewRequestsAndNoJob(t *testing.T) {
	long.Test(t)
	const tables = 2000
	play(t, func(w *world) {
		measuring(w)
		w.quietTables(tables)
		w.keepAsItIs(rule.Rule{Tables: "lake/**"})
		for w.wait(time.Second); w.service.Overview().Summary("").Incomplete; {
			w.wait(time.Second)
		}
		var requests int64
		for _, n := range w.requests {
			requests += n
		}
		w.wait(time.Hour)
		if jobs := len(w.jobs()); requests > 6*tables || jobs == 0 || jobs > 60 {
			t.Errorf("%d tables took %d requests, and %d were sampled", tables, requests, jobs)
		}
		if n := w.inMemory(); n > w.limits.Quiet {
			t.Errorf("%d quiet tables are in memory", n)
		}
	})
}

func TestRecallIsMeasuredWhereItCanHaveChanged(t *testing.T) {
	const tables = 400
	play(t, func(w *world) {
		measuring(w)
		w.largeFleet(tables)
		isDrawn := func(n int) bool { return pace.Lot(locatorOf(n), tables, time.Now()) < 20 }
		if isDrawn(1) || isDrawn(2) || isDrawn(3) || isDrawn(4) {
			t.Fatal("the test needs tables that are not in the sample")
		}
		w.write(nameOf(1), 1000)
		w.write(nameOf(2), 50_000)
		w.keepAsItIs(rule.Rule{Tables: "lake/" + nameOf(3), Indexes: []rule.Index{{Column: "vec", Recall: 0.9}}})
		w.locked(func() {
			d := w.tables[locatorOf(4)]
			d.Indexes = append(d.Indexes, lance.Index{Name: "other", Type: indextype.IVFSQ, Metric: lance.L2, FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)})
			w.commit(d)
		})
		w.wait(2 * time.Hour)
		jobs := w.jobs()
		for n, want := range []int{1: 0, 2: 1, 3: 1, 4: 1}[1:] {
			if got := jobs["check "+nameOf(n+1)]; got != want {
				t.Errorf("table %d was measured %d times, not %d", n+1, got, want)
			}
		}
	})
}

func TestAnUnchangedTableIsPolledInTurnAndWritesNothing(t *testing.T) {
	long.Test(t)
	const tables = 60
	playEveryRound(t, func(w *world) {
		w.largeFleet(tables)
		for range 4 {
			w.wait(12 * time.Hour)
			w.restart()
		}
		if w.notes+w.entries > 0 {
			t.Errorf("unchanged tables have written %d notes and %d entries", w.notes, w.entries)
		}
		for n := range tables { // each half hour, but two of those turns are readings; a new leader may repeat one
			if polls := w.polled[locatorOf(n)]; polls < 96-3 || polls > 96+4 {
				t.Errorf("table %d was polled %d times in two days", n, polls)
			}
		}
		if w.reads < 2*tables || w.reads > 2*tables*11/10 {
			t.Errorf("%d tables were read %d times in two days", tables, w.reads)
		}
	})
}

func TestANewLeaderReadsNoQuietTableAgain(t *testing.T) {
	for name, limits := range map[string]tracker.Limits{"large": cramped, "small": tracker.DefaultLimits} {
		playEveryRound(t, func(w *world) {
			w.largeFleet(200)
			w.limits = limits
			before := w.service.Overview().Summary("")
			w.restart()
			if after := w.service.Overview().Summary(""); after.Tables != before.Tables || after.Bytes != before.Bytes || after.Unread > 0 {
				t.Errorf("%s: the new leader knows of %+v", name, after)
			}
			w.write(nameOf(7), 10_000)
			w.notify(locatorOf(7))
			w.wait(10 * time.Second)
			if w.worst().Name != "lake/"+nameOf(7) || w.reads > 1+200/20 { // some have their daily turn
				t.Errorf("%s: after %d readings the worst table is %s", name, w.reads, w.worst().Name)
			}
		})
	}
}

func TestAPollKnowsATableThatWasCreatedAgain(t *testing.T) {
	play(t, func(w *world) {
		w.largeFleet(50)
		w.locked(func() { delete(w.tables, locatorOf(7)) })
		w.write(nameOf(7), 5)
		w.write(nameOf(7), 6) // the same version as before
		w.restart()
		w.wait(31 * time.Minute)
		if got := w.service.Overview().List(report.Query{Search: nameOf(7), Limit: 1}).Tables[0].Health.Rows; got != 11 {
			t.Errorf("the table has %d rows", got)
		}
	})
}

func TestNoDueWorkIsLostOrRepeatedAcrossFailovers(t *testing.T) {
	const tables = 120
	for _, notices := range []bool{false, true} {
		play(t, func(w *world) {
			w.set("upkeep.change_notices", fmt.Sprint(notices))
			w.largeFleet(tables)
			most := 0
			for n := range tables {
				w.write(nameOf(n), 10_000)
				if notices {
					w.notify(locatorOf(n))
				}
				if n%7 == 0 { // also right after a notice
					w.restart()
				}
				w.wait(time.Duration(n%4) * 9 * time.Second)
				most = max(most, w.inMemory())
			}
			w.wait(time.Hour)
			jobs := w.jobs()
			for n := range tables {
				if got := jobs["optimize "+nameOf(n)]; got != 1 {
					t.Errorf("notices %t: table %d was optimized %d times", notices, n, got)
				}
			}
			if most > cramped.Busy+8*cramped.Loading {
				t.Errorf("notices %t: %d tables were in memory", notices, most)
			}
			w.expectTables(tables)
		})
	}
}

func TestWorkThatWaitsForWorkersWaitsOutsideOfMemory(t *testing.T) {
	const tables = 200
	play(t, func(w *world) {
		w.largeFleet(tables)
		w.set("upkeep.paused", "true")
		w.keepAsItIs(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(time.Hour)
		if s := w.service.Overview().Summary(""); s.Waiting != tables || w.inMemory() > 2*cramped.Waiting || w.reads > tables*11/10 {
			t.Errorf("%d tables wait, %d of them in memory, after %d readings", s.Waiting, w.inMemory(), w.reads)
		}
		w.restart()
		w.set("upkeep.paused", "false")
		w.wait(2 * time.Hour)
		if jobs := w.jobs(); len(jobs) != tables || w.reads > 6*tables {
			t.Errorf("%d tables got their job, after %d readings", len(jobs), w.reads)
		}
		w.expectTables(tables)
	})
}

func TestRulesReachTheTablesOutsideOfMemory(t *testing.T) {
	play(t, func(w *world) {
		w.largeFleet(100)
		w.keepAsItIs(rule.Rule{Tables: "lake/t001*", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(10 * time.Minute)
		if jobs := w.jobs(); len(jobs) != 10 {
			t.Errorf("a narrower rule has led to %v", jobs)
		}
		w.must(job.ChangeRules{Header: w.head("ann"), Remove: []string{"lake/**"}})
		w.restart()
		w.wait(time.Minute)
		w.expectTables(10)
		w.locked(func() { delete(w.tables, locatorOf(12)) })
		w.wait(time.Hour)
		w.expectTables(9)
	})
}

func TestACatchUpIsAboutTheTablesOutsideOfMemoryToo(t *testing.T) {
	play(t, func(w *world) {
		w.largeFleet(60)
		w.write(nameOf(33), 10)
		if got := w.expectRun("s3://lake", map[string]int{"optimize " + nameOf(33): 1}); got.Tables != 60 {
			t.Errorf("the run was about %d tables", got.Tables)
		}
		w.wait(2 * time.Hour)
		if n := w.inMemory(); n > cramped.Quiet {
			t.Errorf("%d tables have stayed in memory", n)
		}
	})
}

func TestACatchUpThatFillsTheMemoryKeepsNoOtherTableFromItsPolls(t *testing.T) {
	play(t, func(w *world) {
		filling := cramped.Busy + 10*cramped.Loading
		for n := range filling {
			w.write(fmt.Sprint("batch/", n), 10)
		}
		w.quietTables(30)
		w.limits = cramped
		w.restart()
		w.keepAsItIs(rule.Rule{Tables: "lake/**"})
		w.wait(time.Hour)

		w.write(nameOf(7), 10_000)
		ask := report.CatchUp{Folder: "s3://lake/batch"}
		for range 360 { // its caller keeps it open for an hour
			b, err := w.service.CatchUp(ask)
			if err != nil {
				t.Fatal(err)
			}
			ask.Since = b.Since
			w.wait(10 * time.Second)
		}
		if n := w.inMemory(); n < filling {
			t.Fatalf("only %d tables are in memory", n)
		}
		w.expect(0, "optimize "+nameOf(7), 1)
	})
}

func TestEntriesThatAnotherBuildHasSavedAreReadAgainOnce(t *testing.T) {
	const tables = 30
	play(t, func(w *world) {
		w.largeFleet(tables)
		var foreign job.UpdateInventory
		err := w.ReadInventory(func(r inventory.Reader) error {
			for n := range tables {
				e, err := r.InventoryEntry(locatorOf(n))
				if err != nil {
					return err
				}
				e.Group++ // its digest covers the format
				e.Seen[0] = visit.SavedFormat + 1
				foreign.Put = append(foreign.Put, *e)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		foreign.Header = w.head(job.ActorSystem)
		w.must(foreign)
		w.restart()
		w.wait(5 * time.Minute)
		w.expectTables(tables)
		if w.reads != tables || len(w.jobs()) > 0 {
			t.Errorf("%d tables were read %d times, and got the jobs %v", tables, w.reads, w.jobs())
		}
	})
}

func TestAnOutageBringsFewTablesIntoMemory(t *testing.T) {
	play(t, func(w *world) {
		w.largeFleet(200)
		w.locked(func() { w.down = storeIsDown })
		w.write(nameOf(150), 10_000)
		for range 30 {
			w.wait(7 * time.Minute)
			if n := w.inMemory(); n > 3*cramped.Loading {
				t.Fatalf("%d tables are in memory", n)
			}
		}
		if worst := w.service.Overview().Troubles("")[0]; worst.Subject() != "catalog lake" {
			t.Errorf("the worst trouble is %+v", worst)
		}
		w.locked(func() { w.down = nil })
		w.wait(time.Hour)
		w.expectTroubles(0)
		w.expect(0, "optimize "+nameOf(150), 1)
	})
}

func TestATableThatFailedIsTriedAgainLessAndLessOften(t *testing.T) {
	const tables = 30
	for outage, err := range map[time.Duration]error{5 * time.Second: errors.New("no luck"), time.Hour: &lance.Error{Denied: true}} {
		play(t, func(w *world) {
			w.set("upkeep.change_notices", "true")
			w.largeFleet(tables)
			w.locked(func() { w.down = func(string) error { return err } })
			w.keepAsItIs(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
			w.wait(outage)
			w.locked(func() { w.down = nil })
			if w.entries > 10*tables {
				t.Errorf("an outage of %s has written %d entries", outage, w.entries)
			}
			w.wait(outage + 15*time.Minute)
			w.expectTroubles(0)
			if jobs := w.jobs(); len(jobs) != tables {
				t.Errorf("after an outage of %s, %d tables got their index", outage, len(jobs))
			}
		})
	}
}

func TestATableThatTheJournalCannotHoldKeepsNoOtherFromItsPolls(t *testing.T) {
	play(t, func(w *world) {
		w.largeFleet(30)
		long := strings.Repeat("100%25/", 150) + "x"
		w.write(long, 5)
		for range 2 {
			w.wait(time.Hour)
			w.write(nameOf(7), 10_000)
			w.expect(2*time.Hour, "optimize "+nameOf(7), 1)
			w.expectTables(31)
			w.locked(func() { w.done = nil })
		}
		w.locked(func() { delete(w.tables, "s3://lake/"+long+".lance") })
		w.wait(2 * time.Hour)
		w.expectTables(30)
	})
}

func TestAStatusThatHasChangedUnheardIsPlannedOnce(t *testing.T) {
	play(t, func(w *world) {
		w.largeFleet(30)
		w.write(nameOf(7), 1)
		w.notify(locatorOf(7))
		w.wait(time.Minute)
		key := job.TargetIn(policy.Read(w).Catalogs, locatorOf(7)).TableKey()
		stored, _ := w.TableRecord(key)
		w.must(job.NoteTable{Header: w.head(job.ActorSystem), Store: key.Store, Locator: key.Locator, Status: stored.PlannerStatus().Clone().Next()})
		w.wait(25 * time.Minute)
		if w.entries > 5 {
			t.Errorf("one table has written %d entries", w.entries)
		}
	})
}

func TestBuildsThatWaitKeepNoShortJobWaiting(t *testing.T) {
	play(t, func(w *world) {
		w.short = 2
		w.largeFleet(200)
		for n := range 100 {
			put(&w.slow, nameOf(n), 20*time.Minute)
		}
		w.keepAsItIs(rule.Rule{Tables: "lake/t00*", Indexes: []rule.Index{{Column: "id"}}})
		w.wait(10 * time.Minute)
		w.write(nameOf(150), 10)
		w.expect(time.Hour, "optimize "+nameOf(150), 1)
	})
}

func TestANewLeaderGoesOnWithAListing(t *testing.T) {
	const tables, page = 300, 10
	play(t, func(w *world) {
		w.quietTables(tables)
		w.page = page
		w.down = func(locator string) error {
			if locator == "" { // a listing
				await.Pass(10 * time.Second)
			}
			return nil
		}
		w.keepAsItIs(rule.Rule{Tables: "lake/**"})
		for range 4 { // no leader has the time for all pages
			w.wait(95 * time.Second)
			w.restart()
		}
		w.wait(time.Second)
		w.expectTables(tables)
		if w.lists > tables/page+2*4 {
			t.Errorf("%d pages took %d listings", tables/page, w.lists)
		}
	})
}

func TestTheInventoryBeginsWithItsFeatureLevel(t *testing.T) {
	playWith(t, job.OldestLevel, longestSleep, func(w *world) {
		w.quietTables(50)
		w.limits = cramped
		w.restart()
		w.keepAsItIs(rule.Rule{Tables: "lake/**"})
		w.wait(time.Hour)
		if w.inMemory() != 50 || w.entries > 0 {
			t.Errorf("below the level, %d tables are in memory and %d entries were written", w.inMemory(), w.entries)
		}
		w.must(job.RaiseLevel{Header: w.head(job.ActorSystem), Level: job.CurrentLevel, Defaults: settings.LevelDefaults(job.OldestLevel, job.CurrentLevel)})
		w.wait(time.Hour)
		w.expectTables(50)
		if w.inMemory() > cramped.Quiet {
			t.Errorf("%d tables are still in memory", w.inMemory())
		}
	})
}

func TestABudgetThatIsTooSmallSaysWhatLagItAllows(t *testing.T) {
	long.Test(t)
	const tables = 1500
	play(t, func(w *world) {
		w.largeFleet(tables)
		if p := w.service.Overview().Summary("").Polling; p.Slowed > 0 {
			t.Errorf("with the default budget: %+v", p)
		}
		w.set("upkeep.requests_per_second", "1")
		w.wait(time.Minute)
		p := w.service.Overview().Summary("").Polling
		if p.Slowed < tables-cramped.Busy || time.Duration(p.Lag) != 3*time.Hour {
			t.Errorf("with one request a second: %+v", p)
		}
		w.write(nameOf(9), 10_000)
		w.expect(time.Duration(p.Lag), "optimize "+nameOf(9), 1)
	})
}
