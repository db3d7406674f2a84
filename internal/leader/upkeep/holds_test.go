package upkeep

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

var tableT = []hold.Scope{{Name: "lake/t", Locator: "s3://lake/t.lance"}}

// HoldFiles are those of all tables.
func (w *world) HoldFiles(ctx context.Context, t job.Target, _ time.Time) (held hold.List, _ error) {
	w.locked(func() { held = w.holdFiles })
	return held, w.request(ctx, t.Locator, objectstore.List)
}

// forms are the two ways to hold table t. Each returns the release.
var forms = map[string]func(*world) func(){
	"journal": func(w *world) func() {
		w.must(job.TakeHold{Header: w.head("ann"), Hold: "h", Holder: "spark", Scopes: tableT})
		return func() { w.must(job.EndHold{Header: w.head("ann"), Hold: "h"}) }
	},
	"file": func(w *world) func() {
		w.locked(func() {
			w.holdFiles = hold.List{{ID: "h", Holder: "spark", Since: times.MillisOf(time.Now()), Scopes: tableT}}
		})
		return func() { w.locked(func() { w.holdFiles = nil }) }
	},
}

func inEachForm(t *testing.T, test func(w *world, take func() (release func()))) {
	t.Helper()
	for name, take := range forms {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) { test(w, func() func() { return take(w) }) })
		})
	}
}

func TestAHoldDefersCompactionsAndCleanupsButNoIndexing(t *testing.T) {
	inEachForm(t, func(w *world, take func() func()) {
		w.withOldHistory()
		w.index(lance.Index{Name: "id_idx"})
		w.writeSmallFragments()
		release := take()
		w.keep(rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)})
		w.wait(hour)
		w.restart()
		w.wait(hour)
		if jobs := w.jobs(); jobs["compact t"]+jobs["cleanup t"] > 0 || jobs["optimize t"] == 0 {
			t.Fatalf("under the hold, the jobs are %v", jobs)
		}
		sum := w.service.Overview().Summary("")
		shown := w.show("t")
		if len(sum.Holds) != 1 || time.Duration(sum.Holds[0].Age) != 2*hour || len(shown.Holds) != 1 || shown.Holds[0].Holder != "spark" ||
			shown.Condition != report.Due || w.series("hold_age_seconds") != 1 {
			t.Errorf("the summary has %v, and the table is %s with %v", sum.Holds, shown.Condition, shown.Holds)
		}

		release()

		w.expect(hold.Renewal+w.took+time.Second, "compact t", 1)
		if holds := w.service.Overview().Summary("").Holds; len(holds) > 0 {
			t.Errorf("%v are left", holds)
		}
	})
}

func TestAJobThatAHoldStopsEarnsNoBackoff(t *testing.T) {
	play(t, func(w *world) {
		w.writeSmallFragments()
		w.locked(func() { w.took = time.Hour })
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
		for !slices.ContainsFunc(w.running(), func(r *job.Record) bool { return r.Spec.Mutation == mutation.Compact }) {
			w.wait(time.Minute)
		}
		release := forms["journal"](w)
		w.wait(time.Minute)
		w.locked(func() {
			if last := w.done[len(w.done)-1]; last.Failed() || !last.Stopped {
				t.Errorf("the compaction has ended as %+v", last.Result)
			}
			w.took = time.Second
		})
		w.jobs()

		release()

		w.expect(2*time.Second, "compact t", 1)
	})
}

func TestARunUnderAHoldFileDefersItsWork(t *testing.T) {
	play(t, func(w *world) {
		w.onDemand = true
		w.restart()
		w.writeSmallFragments()
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
		release := forms["file"](w)

		left := w.expectRun("s3://lake", map[string]int{}).Report
		release()

		if len(left.Attention) > 0 || !slices.ContainsFunc(left.Later, func(j report.PlannedJob) bool { return j.Why.Code == reason.TableHeld }) {
			t.Errorf("the run has left %+v", left)
		}
		w.expectRun("s3://lake", map[string]int{"compact t": 1})
	})
}

func TestADeadlineThatIsMissedUnderAHoldNamesIt(t *testing.T) {
	play(t, func(w *world) {
		erasing(w, rule.Rule{EraseWithin: times.Duration(9 * day)})
		w.deleteRow()
		w.wait(2 * day)
		release := forms["journal"](w)
		w.wait(8 * day)
		w.expectTrouble("hold h of spark")

		release()

		w.wait(9 * day)
		w.expectHealthy()
	})
}
