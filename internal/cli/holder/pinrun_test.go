package holder

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// storedPin is a claim whose store can fail.
type storedPin struct {
	sync.Mutex
	expires  time.Time
	rewrites int
	outage   error
	removed  bool  // its tag
	loss     error // of its version
	notes    []string
	swept    bool
}

func (s *storedPin) with(change func()) {
	s.Lock()
	defer s.Unlock()
	change()
}

func (s *storedPin) Renew(context.Context) (err error) {
	s.with(func() { err = s.outage })
	return err
}

func (s *storedPin) Keep(ctx context.Context, margin time.Duration) (restored bool, _ error) {
	if err := s.Check(ctx); err != nil {
		return false, err
	}
	s.with(func() {
		restored = s.removed
		s.removed = false
		s.expires = time.Now().Add(margin)
		s.rewrites++
	})
	return restored, nil
}

func (s *storedPin) Check(ctx context.Context) (err error) {
	if err = s.Renew(ctx); err == nil {
		s.with(func() { err = s.loss })
	}
	return err
}

func (s *storedPin) End(ctx context.Context) (bool, error) {
	err := s.Renew(ctx)
	return err == nil, err
}

func (*storedPin) Drop(context.Context) {}

func (s *storedPin) Covered() (at time.Time) {
	s.with(func() { at = s.expires })
	return at
}

func startPin(t *testing.T) (*storedPin, *PinRun) {
	s := &storedPin{expires: time.Now().Add(hold.Term)}
	run := &PinRun{claim: s, sweep: func(context.Context, ...string) { s.swept = true }}
	run.note = func(format string, args ...any) {
		s.with(func() { s.notes = append(s.notes, fmt.Sprintf(format, args...)) })
	}
	run.start(t.Context(), time.Now())
	return s, run
}

func TestAPinOutlastsAnOutageAsLongAsItsCommandHasRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, run := startPin(t)
		began := time.Now()
		for _, age := range []time.Duration{20 * time.Second, time.Minute, time.Hour, 7 * time.Hour, 3 * times.Day} {
			await.Pass(age - time.Since(began))
			want := min(age, times.Day)
			if left := time.Until(run.safeUntil()); left < want-2*hold.Renewal || left > max(2*want, hold.Term) {
				t.Errorf("after %s the pin lasts for %s", age, left)
			}
		}
		if verdict := run.End(t.Context()); verdict != nil || !s.swept || len(s.notes) > 0 || s.rewrites > int(3*times.Day/recheckEvery)+20 {
			t.Errorf("it ends with %v after %d looks at the tag, and %q", verdict, s.rewrites, s.notes)
		}
	})
}

func TestACommandIsToldWhatAnOutageHasDoneToItsPin(t *testing.T) {
	down := errors.New("the store is down")
	lost := refuse.With(refuse.CodeNotFound, "the table has no version 3", "")
	for name, c := range map[string]struct {
		outage time.Duration
		after  func(*storedPin)
		status int
		note   string
	}{
		"nothing":            {time.Minute, func(s *storedPin) { s.outage = nil }, exit.OK, "and lasts for another"},
		"the tag is removed": {3 * time.Hour, func(s *storedPin) { s.outage, s.removed = nil, true }, exit.OK, "it is back"},
		"the version, too":   {3 * time.Hour, func(s *storedPin) { s.outage, s.loss = nil, lost }, exit.HoldBroken, "has lost its version"},
		"it goes on":         {3 * time.Hour, func(*storedPin) {}, exit.Unknown, "may have lapsed"},
		"it has just begun":  {time.Minute, func(*storedPin) {}, exit.OK, "lapses by itself"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, run := startPin(t)
				await.Pass(time.Hour)
				s.with(func() { s.outage = down })
				await.Pass(c.outage)
				s.with(func() { c.after(s) })
				await.Pass(3 * hold.Renewal)

				status := exit.OK
				if verdict := run.End(t.Context()); verdict != nil {
					status = verdict.Status
				}

				if status != c.status || !strings.Contains(strings.Join(s.notes, "\n"), c.note) {
					t.Errorf("it ends with %d, after %q", status, s.notes[max(len(s.notes)-3, 0):])
				}
			})
		})
	}
}
