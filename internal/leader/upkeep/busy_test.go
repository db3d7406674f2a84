package upkeep

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func (w *world) writeWornFragment() {
	w.write("t", 1000)
	w.edit(func(d *lance.Dataset) { d.Fragments[len(d.Fragments)-1].Deleted = 500 })
}

func (w *world) keepWriting(d time.Duration) {
	const pause = 5 * time.Minute
	for range d / pause {
		w.write("t", 1)
		w.wait(pause)
	}
}

func (w *world) delays() []report.Delay { return w.service.Overview().Summary("").Delays }

func TestOnlyAWorkerThatYieldsMakesACompactionWaitForQuiet(t *testing.T) {
	const yields = "left out 1 that others were changing"
	for message, waits := range map[string]bool{"rewrote 1 fragment into 1": false, "rewrote 1 fragment into 1; " + yields: true} {
		play(t, func(w *world) {
			w.message = message
			w.writeWornFragment()
			w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
			w.wait(w.took / 2)
			w.writeWornFragment()
			w.keepWriting(30 * time.Minute)
			delays := w.delays()
			named := len(delays) == 1 && strings.Contains(delays[0].Detail, yields)
			if left := w.show("t").Health.WornFragments > 0; left != waits || named != waits {
				t.Errorf("after %q the jobs were %v, and the delays are %v", message, w.jobs(), delays)
			}
			w.keepWriting(40 * time.Minute)
			if w.show("t").Health.WornFragments > 0 {
				t.Errorf("after %q the wait has no end: %v", message, w.delays())
			}
		})
	}
}

func TestNoWaitOutlastsTheFilesOfALostCompaction(t *testing.T) {
	play(t, func(w *world) {
		const wasted = 500e6
		w.writeWornFragment()
		w.loss.Unused = wasted
		w.outcome = func(*job.Record) (job.ResultCode, job.Work) {
			return job.CodeNativeCommitConflict, job.Work{Wasted: wasted}
		}
		w.keep(rule.Rule{Tables: "lake/t", Never: []string{"CLEANUP"}})
		w.keepWriting(3 * hour)
		if jobs, delays := w.jobs(), w.delays(); jobs["compact t"] != 1 || len(delays) != 1 || delays[0].Code != reason.SpaceBudget {
			t.Fatalf("the jobs were %v, and the delays are %v", jobs, delays)
		}
		w.locked(func() {
			w.loss.Unused = 1000
			w.outcome = nil
		})
		w.keepWriting(time.Hour + 10*time.Minute)
		if jobs := w.jobs(); jobs["compact t"] == 0 {
			t.Errorf("without the files, the delays are %v", w.delays())
		}
	})
}

// Ordinary compactions go on beside it, and their successes do not hide it.
func TestAnErasureThatKeepsLosingIsNamedAndHoldsNothingBack(t *testing.T) {
	play(t, func(w *world) {
		w.said = job.OutcomeConflict
		w.outcome = func(r *job.Record) (job.ResultCode, job.Work) {
			if r.Spec.Mutation == mutation.Compact && r.Spec.Erase {
				return job.CodeNativeCommitConflict, job.Work{Amount: 1}
			}
			return job.CodeNativeOK, job.Work{}
		}
		erasing(w, rule.Rule{EraseWithin: times.Duration(5 * hour), KeepVersions: times.Duration(hour)})
		w.deleteRow()
		for range 12 {
			w.writeWornFragment()
			w.wait(20 * time.Minute)
			if v := w.show("t"); v.Health.WornFragments > 0 {
				t.Fatalf("the tasks are %+v", v.Next)
			}
		}
		w.expectNoMiss()
		w.expectTrouble("that have removed values", "failed: told")
		if backoffs := w.show("t").Status.Backoffs; len(backoffs) != 1 || backoffs[0].Failures < 7 {
			t.Errorf("two hours of attempts have left %+v", backoffs)
		}
		w.wait(2 * hour)
		w.expectTrouble("may still be in its files", "failed: told")
	})
}
