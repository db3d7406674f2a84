package job

import (
	"strings"
	"testing"
	"time"
)

func ended(m Mutation, at Millis, result Result) *Record {
	result.At = at
	return &Record{State: StateNotCommitted, Creator: ActorSystem, Spec: Spec{Mutation: m}, Dispatch: Dispatch{StartedAt: at}, Result: &result}
}

func TestBackoffDoublesUnlessAPartWasDone(t *testing.T) {
	for amount, want := range map[int64]time.Duration{0: 160 * time.Minute, 5: 10 * time.Minute} {
		var s *TableStatus
		for range 5 {
			s = s.After(ended(MutationOptimize, 1, Result{Work: Work{Amount: amount}, Message: strings.Repeat("é", MaxMessage/2)}), 10*time.Minute)
		}
		b := s.Backoff(MutationOptimize, "")
		if wait := b.RetryAt.Time().Sub(Millis(1).Time()); wait != want || len(b.Message) > MaxMessage || s.Revision != 5 {
			t.Errorf("after jobs that did %d, the next waits %s, in %+v", amount, wait, s)
		}
	}
}

// A rebuilt index can be several times as large as the application's, so one on request is charged, too.
func TestChargesAreBoundedAndLoseNothing(t *testing.T) {
	var s *TableStatus
	for i := range 1000 {
		r := ended([]Mutation{MutationReplace, MutationOptimize, MutationCreate, MutationCompact}[i%4], Millis(1+i*60_000), Result{
			Figures: Figures{{FigureBytesReplaced, 1}, {FigureBytesWritten, 3}},
		})
		r.Creator = "ann"
		s = s.After(r, time.Minute)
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

// One that is stopped has done only some indexes, and has made no forecast.
func TestOnlyAFinishedOptimizeLowersTheEstimate(t *testing.T) {
	for state, want := range map[State]int64{StateCommitted: 10, StateNotCommitted: 900} {
		r := ended(MutationOptimize, 1, Result{Figures: Figures{{FigureBytesWritten, 10}}})
		r.State = state
		if got := (&TableStatus{OptimizeBytes: 900}).After(r, time.Minute).OptimizeBytes; got != want {
			t.Errorf("after a job that is %s the estimate is %d", state, got)
		}
	}
}

func TestACleanupCorrectsTheCutoffOfAWrongClock(t *testing.T) {
	r := ended(MutationCleanup, 9000, Result{})
	r.State, r.CreatedAt, r.Spec.OlderThan = StateCommitted, 8000, Duration(time.Second)
	if got := (&TableStatus{CleanedBefore: 1e12}).After(r, time.Minute).CleanedBefore; got != 7000 {
		t.Errorf("the cutoff is %d", got)
	}
}

func TestOpenTimeCountsTheMinutesWithinTheHours(t *testing.T) {
	begin := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for _, hours := range []string{"", "22:00-06:00", "01:30-02:00", "00:00-23:00"} {
		rule := Rule{Hours: hours}
		for since := begin; since.Before(begin.Add(day)); since = since.Add(50 * time.Minute) {
			var want time.Duration
			for at := since; at.Before(since.Add(3 * day)); at = at.Add(10 * time.Minute) {
				if got := rule.OpenTime(since, at); got != want {
					t.Fatalf("%q has %s between %s and %s, want %s", hours, got, since, at, want)
				}
				if rule.Opens(at).Equal(at) {
					want += 10 * time.Minute
				}
			}
		}
	}
}
