package upkeep

import (
	"context"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
)

// PinExpiry counts no request, as for a small table, whose one listing it shares.
func (w *world) PinExpiry(_ context.Context, _ job.Target, now time.Time) (e pins.Expiry, _ error) {
	w.locked(func() { e.First = times.MillisOf(w.pinExpires) })
	if e.MayHaveLapsed(now) {
		e.Lapsed = 1
		e.LastLapse = e.First
	}
	return e, nil
}

// pinFor gives the tables a pin, which an UNPIN removes unless a clone needs it.
func (w *world) pinFor(d time.Duration, cloned bool) {
	w.locked(func() {
		w.pinExpires = time.Now().Add(d)
		w.amend = func(rec *job.Record, _ *job.Complete) {
			if rec.Spec.Mutation == mutation.Unpin && !cloned {
				w.pinExpires = time.Time{}
			}
		}
	})
}

func TestAPollRemovesALapsedPinWithoutARetention(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10)
		w.keepAsItIs(rule.Rule{Tables: "lake/t"})
		w.wait(hour)
		w.pinFor(3*times.Day, false)
		w.expect(2*times.Day, "unpin t", 0)
		w.restart()
		w.expect(times.Day-time.Minute, "unpin t", 0)
		w.expect(hour+2*time.Minute, "unpin t", 1)
		w.expect(3*times.Day, "unpin t", 0)
	})
}

func TestAPinThatACloneNeedsIsTriedOnceADayAndByEachRun(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 10)
		w.pinFor(-hour, true)
		w.keepAsItIs(rule.Rule{Tables: "lake/t"})
		w.expect(20*hour, "unpin t", 1)
		w.expect(10*hour, "unpin t", 1)
		w.wait(hour)
		w.jobs()
		if jobs, _ := w.catchUp("s3://lake", nil); jobs["unpin t"] != 1 {
			t.Errorf("the jobs of the run are %v", jobs)
		}
	})
}
