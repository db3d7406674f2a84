package upkeep

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// eraser is the worker's part in the erasure of the table t.
type eraser struct {
	removals []removal
	tagged   bool
	rewrites int
	longest  time.Duration // that a removed value has stayed
}

type removal struct{ at, rewritten time.Time }

func erasing(w *world, r rule.Rule) *eraser {
	w.service.Stop()
	w.eraser = &eraser{}
	w.restart()
	w.fill(2)
	r.Tables, r.FreshHandles = "lake/t", true
	w.keep(r)
	return w.eraser
}

func (w *world) deleteRow() {
	w.write("t", 1)
	w.locked(func() { w.eraser.removals = append(w.eraser.removals, removal{at: time.Now()}) })
}

func (e *eraser) do(w *world, rec *job.Record, end *job.Complete) {
	if !rec.Spec.Erase || end.Code != job.CodeNativeOK {
		return
	}
	if rec.Spec.Mutation == mutation.Compact {
		e.rewrites++
		for i := range e.removals {
			if e.removals[i].rewritten.IsZero() {
				e.removals[i].rewritten = time.Now()
			}
		}
		return
	}
	e.removals = slices.DeleteFunc(e.removals, func(r removal) bool {
		e.longest = max(e.longest, time.Since(r.at))
		return !e.tagged && !r.rewritten.IsZero() && time.Since(r.rewritten) >= time.Duration(rec.Spec.OlderThan)
	})
	end.Figures = job.Figures{{Name: job.FigureErasureChecked, Value: w.tables[rec.Target.Locator].Version}}
	if len(e.removals) > 0 {
		end.Figures = append(end.Figures, job.Figure{Name: job.FigureUnerasedSince, Value: e.removals[0].at.UnixMilli()})
	}
	if i := slices.IndexFunc(e.removals, func(r removal) bool { return r.rewritten.IsZero() }); i >= 0 {
		end.Figures = append(end.Figures, job.Figure{Name: job.FigureUnwrittenSince, Value: e.removals[i].at.UnixMilli()})
	}
	if e.tagged {
		end.Remarks = reason.Remarks{{Severity: reason.Warning, Code: reason.NotErased, Parts: reason.Parts{Detail: "the tag v1 may keep them", Action: "delete it"}}}
	}
}

// Whenever rows are deleted and leaders change, each value goes in time, and one rewrite serves many.
func TestADeadlineIsMetWithFewRewrites(t *testing.T) {
	long.Test(t)
	const span = 90 * day
	days := func(n int) times.Duration { return times.Duration(time.Duration(n) * day) }
	for name, r := range map[string]rule.Rule{
		"usual":            {EraseWithin: days(30)},
		"the least":        {EraseWithin: days(9)},
		"a long retention": {EraseWithin: days(30), KeepVersions: days(25)},
		"only at night":    {EraseWithin: days(13), Hours: "02:00-03:00"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, func(w *world) {
				e, dice := erasing(w, r), rand.New(rand.NewPCG(1, uint64(len(name))))
				for began := time.Now(); time.Since(began) < span; {
					w.deleteRow()
					w.wait(time.Duration(dice.ExpFloat64() * float64(2*day)))
					w.expectNoMiss()
					if dice.IntN(5) == 0 {
						w.restart()
					}
				}
				w.wait(time.Duration(r.EraseWithin))
				w.locked(func() {
					if most := int(span/r.RewriteAfter()) + 1; len(e.removals) > 0 || e.longest > time.Duration(r.EraseWithin) || e.rewrites > most {
						t.Errorf("%d removals are left, one stayed for %s, and there were %d rewrites of at most %d", len(e.removals), e.longest, e.rewrites, most)
					}
				})
			})
		})
	}
}

func (w *world) expectNoMiss() {
	w.t.Helper()
	if w.missesDeadline() {
		w.t.Fatalf("the table is %s", w.worst().Trouble())
	}
}

func (w *world) missesDeadline() bool {
	return w.service.Overview().Summary("").Troubled[reason.ErasureOverdue] > 0
}

func TestADeadlineRewritesNothingWithoutRemovals(t *testing.T) {
	play(t, func(w *world) {
		e := erasing(w, rule.Rule{EraseWithin: times.Duration(9 * day)})
		for range 3 {
			w.wait(12 * day)
			w.write("t", 1)
			w.wait(time.Hour)
			w.expectNoMiss()
		}
		w.locked(func() {
			if e.rewrites > 0 {
				t.Errorf("there were %d rewrites", e.rewrites)
			}
		})
	})
}

func TestAMissedDeadlineNeedsAttention(t *testing.T) {
	long.Test(t)
	play(t, func(w *world) {
		e := erasing(w, rule.Rule{EraseWithin: times.Duration(9 * day)})
		w.locked(func() { e.tagged = true })
		w.wait(3 * day)
		w.deleteRow()
		w.wait(9*day - time.Hour)
		w.expectNoMiss()
		if shown := w.show("t"); len(shown.Warnings) != 1 || time.Since(shown.ErasedUntil.Time()) != 9*day-time.Hour {
			t.Errorf("an hour before the deadline it warns of %q, and is erased until %s", shown.Warnings, shown.ErasedUntil.Time())
		}
		w.wait(2 * time.Hour)
		w.expectTrouble("over 9 days ago", "the tag v1", "delete it")
		w.restart()
		w.wait(time.Minute)
		if !w.missesDeadline() {
			t.Error("the next leader does not know of it")
		}
		w.locked(func() { e.tagged = false })
		w.wait(day + time.Hour)
		w.expectHealthy()

		w.set("upkeep.paused", "true")
		w.deleteRow()
		w.wait(10 * day)
		w.expectTrouble("no cleanup has looked")
	})
}

func TestARunFailsForAHolderLongBeforeTheDeadline(t *testing.T) {
	play(t, func(w *world) {
		e := erasing(w, rule.Rule{EraseWithin: times.Duration(30 * day)})
		w.deleteRow()
		for _, tagged := range []bool{true, false} {
			w.locked(func() { e.tagged = tagged })
			w.wait(time.Hour)

			_, left := w.catchUp("s3://lake", nil)

			isNamed := slices.ContainsFunc(left.Report.Attention, func(t report.UnreadTable) bool { return strings.Contains(t.Notice().Detail, "the tag v1") })
			if isNamed != tagged || len(left.Report.Attention) > 1 || e.rewrites > 0 {
				t.Errorf("after %d rewrites, the run leaves %+v", e.rewrites, left.Report.Attention)
			}
		}
	})
}

// Between two runs no master sees a deadline pass.
func TestARunThatErasesLateSaysSo(t *testing.T) {
	play(t, func(w *world) {
		erasing(w, rule.Rule{EraseWithin: times.Duration(9 * day)})
		w.deleteRow()
		w.wait(3 * day)
		w.service.Stop()
		await.Pass(20 * day)
		w.restart()
		for run, late := range []int{1, 0} {
			if _, left := w.catchUp("s3://lake", nil); len(left.Report.Attention) != late {
				t.Errorf("run %d leaves %+v", run, left.Report.Attention)
			}
			w.wait(time.Hour)
		}
	})
}
