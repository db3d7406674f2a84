package job

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func ended(m mutation.Kind, at times.Millis, result Result) *Record {
	result.At = at
	return &Record{State: StateNotCommitted, Creator: ActorSystem, Spec: Spec{Mutation: m}, Dispatch: Dispatch{StartedAt: at}, Result: &result}
}

func TestBackoffDoublesUnlessAPartWasDone(t *testing.T) {
	for amount, want := range map[int64]time.Duration{0: 160 * time.Minute, 5: 10 * time.Minute} {
		var s *PlannerStatus
		for range 5 {
			s = s.After(ended(mutation.Optimize, 1, Result{Work: Work{Amount: amount}, Message: strings.Repeat("é", safetext.MaxMessage/2)}), CurrentLevel, 10*time.Minute)
		}
		b := s.Backoff(mutation.Optimize, "")
		if wait := b.RetryAt.Time().Sub(times.Millis(1).Time()); wait != want || len(b.Message) > safetext.MaxMessage || s.Revision != 5 {
			t.Errorf("after jobs that did %d, the next waits %s, in %+v", amount, wait, s)
		}
	}
}

// A rebuilt index can be several times as large as the application's, so one on request is charged, too.
func TestChargesAreBoundedAndLoseNothing(t *testing.T) {
	var s *PlannerStatus
	for i := range 1000 {
		r := ended([]mutation.Kind{mutation.Replace, mutation.Optimize, mutation.Create, mutation.Compact}[i%4], times.Millis(1+i*60_000), Result{
			Figures: Figures{{FigureBytesReplaced, 1}, {FigureBytesWritten, 3}},
		})
		r.Creator = "ann"
		s = s.After(r, CurrentLevel, time.Minute)
	}
	var sum Charge
	for _, c := range s.Charges {
		if sum = sum.Plus(c); c.Last-c.First > 1000*60_000/8 {
			t.Errorf("the charge %+v spans too much to expire in time", c)
		}
	}
	if len(s.Charges) != maxCharges || sum.Written != 750*3 || sum.Replaced != 750 || sum.Indexed != 250*3 {
		t.Errorf("%d charges add up to %+v", len(s.Charges), sum)
	}
}

func TestAMergeOfNewRowsIsChargedOnlyForWhatItWastes(t *testing.T) {
	for _, c := range []struct{ floor, wasted, want int64 }{{0, 0, 0}, {0, 7, 7}, {1, 0, 90}} {
		r := ended(mutation.Compact, 1, Result{Work: Work{Wasted: c.wasted}, Figures: Figures{{FigureBytesReplaced, 92}, {FigureBytesWritten, 90}}})
		r.Spec.Routine = Routine{MergeOnly: true, MergeRoom: 100, MergeFloor: c.floor}
		var sum Charge
		for _, charge := range new(PlannerStatus).After(r, BusyLevel-1, time.Minute).Charges {
			sum = sum.Plus(charge)
		}
		if sum.Written != c.want {
			t.Errorf("%+v: got %+v", c, sum)
		}
	}
}

// One that is stopped has done only some indexes, and has made no forecast.
func TestOnlyAFinishedOptimizeLowersTheEstimate(t *testing.T) {
	for state, want := range map[State]int64{StateCommitted: 10, StateNotCommitted: 900} {
		r := ended(mutation.Optimize, 1, Result{Figures: Figures{{FigureBytesWritten, 10}}})
		r.State = state
		if got := (&PlannerStatus{OptimizeBytes: 900}).After(r, CurrentLevel, time.Minute).OptimizeBytes; got != want {
			t.Errorf("after a job that is %s the estimate is %d", state, got)
		}
	}
}

// Room for two usual optimizes is kept from compaction, which would otherwise wait a whole retention after one import.
func TestOnlyRepeatedBulkAppendsBecomeTheUsualOptimize(t *testing.T) {
	r := ended(mutation.Optimize, 1, Result{Figures: Figures{{FigureBytesReplaced, 1e6}, {FigureBytesWritten, 7e6}}})
	r.State = StateCommitted
	r.Spec.Routine.MergeFloor = 1
	s := &PlannerStatus{}
	for i, want := range []int64{1e6, 2e6, 4e6, 6e6, 6e6} {
		if s = s.After(r, CurrentLevel, time.Minute); s.OptimizeBytes != want {
			t.Errorf("after %d jobs the estimate is %d, want %d", i+1, s.OptimizeBytes, want)
		}
	}
}

func TestACleanupCorrectsTheCutoffOfAWrongClock(t *testing.T) {
	r := ended(mutation.Cleanup, 9000, Result{})
	r.State, r.CreatedAt, r.Spec.OlderThan = StateCommitted, 8000, times.Duration(time.Second)
	if got := (&PlannerStatus{CleanedBefore: 1e12}).After(r, CurrentLevel, time.Minute).CleanedBefore; got != 7000 {
		t.Errorf("the cutoff is %d", got)
	}
}
