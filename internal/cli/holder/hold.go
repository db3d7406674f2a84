// Package holder takes a hold on tables for a batch job, renews it, and releases it.
package holder

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// grantPoll is how often a hold that is not granted yet is asked for again.
	grantPoll = 250 * time.Millisecond
	// quietWait is how long the wait for the grant lasts before the user is told of it.
	quietWait = 2 * time.Second
	// warnEvery is how often a warning is repeated while renewals fail.
	warnEvery = time.Minute
	// releaseTime bounds the release. A lease that is left expires.
	releaseTime = 10 * time.Second
)

// Lease is one form of a hold: files in the tables, or a record in a master's journal.
type Lease interface {
	// Renew takes the lease or extends it. With grant, it also says what the job must still wait for, if anything.
	Renew(ctx context.Context, grant bool) (waitsFor string, err error)
	Release(ctx context.Context) error
}

// Hold is the leases of one job.
type Hold struct {
	Leases []Lease
	Note   func(format string, args ...any)

	stop    context.CancelFunc
	keepers sync.WaitGroup
}

// Take returns once every lease is granted. They are renewed until Release, which must follow also after an error.
func (h *Hold) Take(ctx context.Context, limit time.Duration) error {
	var renewing context.Context
	renewing, h.stop = context.WithCancel(context.WithoutCancel(ctx))
	began := time.Now()
	for _, l := range h.Leases {
		renewed, err := h.await(ctx, l, began, limit)
		if err != nil {
			return err
		}
		h.keepers.Go(func() { h.keep(renewing, l, renewed) })
	}
	return nil
}

// await returns when the renewal began that was granted.
func (h *Hold) await(ctx context.Context, l Lease, began time.Time, limit time.Duration) (time.Time, error) {
	told := false
	for {
		asked := time.Now()
		waitsFor, err := l.Renew(ctx, true)
		switch {
		case ctx.Err() != nil:
			return asked, exit.With(exit.Failed, "the wait for the hold was interrupted, and the command was not started")
		case err != nil || waitsFor == "":
			return asked, err
		case time.Since(began) >= limit:
			return asked, exit.With(exit.TimedOut, "the hold was not granted within %s, and the command was not started: %s", times.Duration(limit), waitsFor).
				Next("try again, or give a longer --timeout")
		case !told && time.Since(began) >= quietWait:
			told = true
			h.Note("note: waiting for the hold: %s", waitsFor)
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(grantPoll+time.Since(began)/10, hold.Renewal)):
		}
	}
}

// keep renews a lease until ctx ends. It never gives up, since the job is better off with a late hold than with none.
func (h *Hold) keep(ctx context.Context, l Lease, renewed time.Time) {
	var warned time.Time
	tick := time.NewTicker(hold.Renewal)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		asked := time.Now()
		_, err := l.Renew(context.WithoutCancel(ctx), false) // a write that is cut off could land after the release
		// A monotonic clock stands still while the machine is suspended.
		gap := max(time.Since(renewed), time.Since(renewed.Round(0))).Round(time.Second)
		switch {
		case gap < hold.Term && warned.IsZero():
		case err == nil:
			warned = time.Time{}
			h.Note("warning: the hold is renewed, but may have ended during the %s before; if the job fails, or changed rows meanwhile, check its result", times.Duration(gap))
		case time.Since(warned) >= warnEvery:
			warned = time.Now()
			h.Note("warning: the hold was not renewed for %s and may have ended, so maintenance can harm the job; the job and the renewals go on: %v", times.Duration(gap), err)
		}
		if err == nil {
			renewed = asked
		}
	}
}

// Release ends the leases, the last one first, so that a master which then starts its work finds no file left.
func (h *Hold) Release(ctx context.Context) {
	if h.stop != nil {
		h.stop()
	}
	h.keepers.Wait()
	var failures []error
	for _, l := range slices.Backward(h.Leases) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
		failures = append(failures, l.Release(ctx))
		cancel()
	}
	if err := errors.Join(failures...); err != nil {
		h.Note("warning: the hold was not released, and ends by itself within %s: %v", times.Duration(hold.Term), err)
	}
}
