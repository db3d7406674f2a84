package holder

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/holdfile"
	"github.com/lancemaster/lancemaster/internal/lance/pins"
)

const (
	// longestOutage is how long a command that has run for days can be cut off or asleep before its pin lapses.
	longestOutage = times.Day
	// recheckEvery is how often a running pin looks whether somebody has deleted or moved its tag.
	recheckEvery = 10 * time.Minute
	// keepTime bounds one look at the tag, and endTime each step after the command's end.
	keepTime, endTime = 10 * time.Minute, time.Minute
)

// claim is [pins.Claim].
type claim interface {
	Renew(context.Context) error
	Keep(ctx context.Context, margin time.Duration) (restored bool, _ error)
	Check(context.Context) error
	End(context.Context) (lapsed bool, _ error)
	Drop(context.Context)
	Covered() time.Time
}

// PinRun keeps a pin while its command runs.
//
// The lease alone would lapse in a short outage. So the tag's time also stays ahead by as long as the command has run, up to a day:
// a run that is killed early frees its version soon, and one of days survives a night without its store.
type PinRun struct {
	pins.Taken

	claim claim
	note  func(format string, args ...any)
	sweep func(ctx context.Context, own ...string)
	began time.Time // all times are the wall clock's, which runs on while the machine sleeps

	stop    context.CancelFunc
	keepers sync.WaitGroup
	renewed atomic.Int64 // when the last successful renewal began, in milliseconds
	covered atomic.Int64 // likewise, when the tag expires
	gaps    atomic.Int64 // how often the lease has expired

	checkedGaps int64
	checked     time.Time
	lost        *refuse.Refusal
}

// Begin takes a pin for a command. End must follow, unless it fails.
func (p *Pinned) Begin(ctx context.Context, r pin.Request) (*PinRun, error) {
	if p.Master != nil {
		if err := p.Retry(ctx, func(ctx context.Context) error { return p.locate(ctx, r) }); err != nil {
			return nil, err
		}
	}
	c, taken, err := p.claim(ctx, r, hold.Term)
	if err != nil {
		if c != nil {
			c.Drop(ctx)
		}
		return nil, err
	}
	run := &PinRun{Taken: taken, claim: c, note: p.session.Warn, sweep: p.sweep}
	run.start(ctx, c.Renewed())
	return run, nil
}

func (r *PinRun) start(ctx context.Context, renewed time.Time) {
	ctx, r.stop = context.WithCancel(context.WithoutCancel(ctx))
	r.began = time.Now().Round(0)
	r.checked = r.began
	r.renewed.Store(renewed.UnixMilli())
	r.covered.Store(r.claim.Covered().UnixMilli())
	var warned time.Time
	r.keepers.Go(func() { eachRenewal(ctx, func() { r.renew(ctx, &warned) }) })
	r.keepers.Go(func() { eachRenewal(ctx, func() { r.keep(ctx) }) }) // it may wait long for a commit
}

func eachRenewal(ctx context.Context, work func()) {
	tick := time.NewTicker(hold.Renewal)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			work()
		}
	}
}

func (r *PinRun) leaseAge() time.Duration { return time.Since(time.UnixMilli(r.renewed.Load())) }

// safeUntil is when the pin lapses if nothing more is written.
func (r *PinRun) safeUntil() time.Time {
	return time.UnixMilli(max(r.covered.Load(), r.renewed.Load()+hold.Term.Milliseconds()))
}

// renew writes the lease, and warns while that fails.
func (r *PinRun) renew(ctx context.Context, warned *time.Time) {
	asked := time.Now()
	err := r.claim.Renew(context.WithoutCancel(ctx)) // a write that is cut off could land after the end
	age := r.leaseAge()
	switch {
	case err == nil:
		if age >= hold.Term {
			r.gaps.Add(1)
		}
		r.renewed.Store(asked.UnixMilli())
	case age >= hold.Term && time.Since(*warned) >= warnEvery:
		*warned = time.Now()
		state := "may have lapsed"
		if left := time.Until(r.safeUntil()); left > 0 {
			state = "lasts for another " + times.Duration(left.Round(time.Second)).String()
		}
		r.note("warning: the pin %s was not renewed for %s, and %s; the command and the renewals go on: %v", r.Name, times.Duration(age.Round(time.Second)), state, err)
	}
}

// keep moves the tag's time when too little of it is left, and looks at the version after a gap. A failure is tried again.
func (r *PinRun) keep(ctx context.Context) {
	ahead := min(time.Since(r.began), longestOutage)
	gaps := r.gaps.Load()
	isShort := ahead >= hold.Term && time.Until(r.claim.Covered()) < ahead
	if r.lost != nil || !isShort && gaps == r.checkedGaps && time.Since(r.checked) < recheckEvery {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, keepTime)
	defer cancel()
	restored, err := r.claim.Keep(ctx, max(2*ahead, hold.Term))
	r.covered.Store(r.claim.Covered().UnixMilli())
	if err == nil && gaps != r.checkedGaps {
		err = r.claim.Check(ctx)
	}
	if err == nil {
		r.checkedGaps = gaps
		r.checked = time.Now().Round(0)
	}
	if err == nil && restored {
		r.note("warning: the pin %s was removed while its command ran; it is back, and version %d is whole", r.Name, r.Version)
	}
	if refusal, refused := refuse.As(err); refused {
		r.lost = refusal
		r.note("warning: the pin %s has lost its version, so the command's reads may fail: %s", r.Name, refusal.Message)
	}
}

// End says whether the version was kept, once the command has ended. It removes the pin, unless that has time left or another
// command keeps it.
func (r *PinRun) End(ctx context.Context) *exit.Error {
	r.stop()
	r.keepers.Wait()
	ctx = context.WithoutCancel(ctx)
	verdict := r.verdict(ctx)
	ending, cancel := context.WithTimeout(ctx, endTime)
	defer cancel()
	lapsed, err := r.claim.End(ending)
	r.claim.Drop(ctx)
	if lapsed {
		r.sweep(ctx, r.Name)
	}
	if err != nil && !errors.Is(err, holdfile.ErrNoTable) {
		r.note("warning: the pin %s was not ended, and lapses by itself: %v", r.Name, err)
	}
	return verdict
}

func (r *PinRun) verdict(ctx context.Context) *exit.Error {
	const next = "check that the command has read all that it should; a pin with --for lasts through any outage within that time"
	ctx, cancel := context.WithTimeout(ctx, endTime)
	defer cancel()
	mayHaveLapsed := r.gaps.Load() != r.checkedGaps || time.Now().After(r.safeUntil())
	var err error
	if r.lost == nil {
		err = r.claim.Check(ctx)
		r.lost, _ = refuse.As(err)
	}
	switch {
	case r.lost != nil:
		return exit.With(exit.HoldBroken, "the pin %s has lost its version while the command ran: %s", r.Name, r.lost.Message).Next(next)
	case err != nil && mayHaveLapsed:
		return exit.With(exit.Unknown, "the pin %s may have lapsed, and it is unknown whether version %d was kept: %v", r.Name, r.Version, err).Next(next)
	}
	return nil
}
