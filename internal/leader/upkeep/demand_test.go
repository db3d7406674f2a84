package upkeep

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/scheduler"
)

// hugeRows take longer to index than scheduler.DrainTime.
const hugeRows = 1_000_000_000

// dueBuilds has a rule ask for one index on each of some new tables.
func (w *world) dueBuilds(tables int, rows int64, took time.Duration) {
	w.locked(func() { w.took = took })
	for i := range tables {
		w.write(fmt.Sprint("t", i), rows)
	}
	w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "id"}}})
	w.wait(30 * time.Second)
}

func (w *world) wantsWorkers(want float64) {
	w.t.Helper()
	if got := testutil.ToFloat64(demandCollector{w.service}); got != want {
		w.t.Errorf("%v workers are wanted, not %v", got, want)
	}
}

func TestDemandOfSmallTablesIsOneWorker(t *testing.T) {
	play(t, func(w *world) {
		w.locked(func() { w.more = 1 - slots })
		w.dueBuilds(200, 100_000, 2*time.Second) // 20 MB
		if built := len(w.jobs()); built == 0 || built > 20 {
			t.Fatalf("%d jobs have ended; most should wait", built)
		}
		w.wantsWorkers(1)
	})
}

func TestDemandFollowsLongBuilds(t *testing.T) {
	play(t, func(w *world) {
		w.dueBuilds(8*slots, hugeRows, 30*time.Minute)
		w.wantsWorkers(8)
		w.restart()
		w.wait(time.Minute)
		w.wantsWorkers(8)
		w.wait(24 * time.Hour)
		w.wantsWorkers(1)
		w.service.Stop()
		if n := testutil.CollectAndCount(demandCollector{w.service}); n != 0 {
			t.Errorf("a follower has %d series", n)
		}
	})
}

func TestDemandCountsARunningBuildOnce(t *testing.T) {
	play(t, func(w *world) {
		w.dueBuilds(slots, hugeRows, 30*time.Minute)
		w.restart()
		w.wait(10 * time.Minute)
		w.wantsWorkers(1)
	})
}

func TestDemandLeavesOutPausedWork(t *testing.T) {
	for _, setting := range []string{"upkeep.paused", "dispatch.paused"} {
		play(t, func(w *world) {
			w.dueBuilds(8*slots, hugeRows, 30*time.Minute)
			w.must(job.ChangeSettings{Header: w.head("ops"), Values: []settings.Value{{Name: setting, Value: "true"}}})
			w.wantsWorkers(1)
		})
	}
}

func TestDemandLeavesOutJobsThatNoWorkerTakes(t *testing.T) {
	play(t, func(w *world) {
		w.locked(func() { w.idle = func(*job.Record) bool { return true } })
		w.dueBuilds(8*slots, hugeRows, time.Minute)
		w.wait(2 * time.Minute)
		w.wantsWorkers(1)
	})
}

func TestDemandLeavesOutAStoreThatTheLeaderCannotReach(t *testing.T) {
	play(t, func(w *world) {
		w.dueBuilds(8*slots, hugeRows, 50*time.Minute)
		w.locked(func() { w.down = func(string) error { return errors.New("connection refused") } })
		w.wait(5 * time.Minute)
		w.wantsWorkers(1)
		w.locked(func() { w.down = nil })
		w.wait(20 * time.Minute)
		w.wantsWorkers(8)
	})
}

func TestDemandOfTablesWithoutARuleGrowsAsBuildsProveLong(t *testing.T) {
	play(t, func(w *world) {
		w.locked(func() { w.took = 30 * time.Minute })
		for i := range 4 * slots {
			name := fmt.Sprint("t", i)
			w.write(name, hugeRows)
			build := intake.Submission{Actor: "ann", Table: "lake/" + name, Mutation: mutation.Create, IndexName: "id_idx", Column: "id", IndexType: "BTREE"}
			if _, err := w.submit(t.Context(), build); err != nil {
				t.Fatal(err)
			}
		}
		w.wait(10 * time.Second)
		w.wantsWorkers(1)
		w.wait(scheduler.DrainTime)
		w.wantsWorkers(4)
	})
}
