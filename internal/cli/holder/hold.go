// Package holder takes a hold on tables for a batch job, or a pin for a long reader, renews it, and releases it.
package holder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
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
	// regrantTime bounds the wait for a commit that has begun in a gap, once the job has ended.
	regrantTime = hold.Term
	// namedCommits is how many commits a message names.
	namedCommits = 10
)

// errEnded is the answer of a lease that somebody else has ended. The next renewal takes it again.
var errEnded = errors.New("the master has ended the hold")

// Lease is one form of a hold: files in the tables, or a record in a master's journal.
type Lease interface {
	// Renew takes the lease or extends it. With grant, it also says what the job must still wait for, if anything.
	Renew(ctx context.Context, grant bool) (waitsFor string, err error)
	Release(ctx context.Context) error
}

// Hold is the leases of one job.
type Hold struct {
	Leases  []Lease
	Timeout time.Duration // bounds the wait for the grant
	Note    func(format string, args ...any)

	began   time.Time // when that wait did
	stop    context.CancelFunc
	keepers sync.WaitGroup
	kept    []*keeper
}

// Take returns once every lease is granted. They are renewed until Release, which must follow also after an error.
func (h *Hold) Take(ctx context.Context) error {
	var renewing context.Context
	renewing, h.stop = context.WithCancel(context.WithoutCancel(ctx))
	for _, l := range h.Leases {
		renewed, err := h.await(ctx, func() (string, error) { return l.Renew(ctx, true) })
		if err != nil {
			return err
		}
		k := &keeper{Lease: l, note: h.Note, renewed: renewed}
		if _, onlyTells := l.(*Notice); onlyTells { // the lease files warn of their own gaps
			k.note = func(string, ...any) {}
		}
		h.kept = append(h.kept, k)
		h.keepers.Go(func() { k.keep(renewing) })
	}
	return nil
}

// keeper renews one lease, and notes its gaps.
type keeper struct {
	Lease
	note func(format string, args ...any)

	renewed time.Time // when the last successful renewal began
	warned  time.Time
	gaps    gaps
	lapsed  bool // the last gap has not ended
}

// keep renews the lease until ctx ends. It never gives up, since the job is better off with a late hold than with none.
func (k *keeper) keep(ctx context.Context) {
	tick := time.NewTicker(hold.Renewal)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			_ = k.renew(context.WithoutCancel(ctx)) // a write that is cut off could land after the release
		}
	}
}

// renew extends the lease. After a lapse it asks for the grant again, since a commit may have begun meanwhile.
func (k *keeper) renew(ctx context.Context) error {
	asked := time.Now()
	k.noteExpiry()
	regrant := k.lapsed
	waitsFor, err := k.Renew(ctx, regrant)
	if errors.Is(err, errEnded) {
		k.lapse(k.renewed)
		regrant = true
		waitsFor, err = k.Renew(ctx, regrant)
	}
	k.noteExpiry()
	if err == nil {
		k.renewed = asked
	}
	if !k.lapsed {
		return err
	}
	last := &k.gaps[len(k.gaps)-1]
	last.to = time.Now().Round(0)
	switch {
	case err == nil && regrant && waitsFor == "":
		k.lapsed = false
		k.warned = time.Time{}
		k.note("warning: the hold is renewed, but may have ended during the %s before", times.Duration(last.to.Sub(last.from).Round(time.Second)))
	case err != nil && time.Since(k.warned) >= warnEvery:
		k.warned = time.Now()
		k.note("warning: the hold was not renewed for %s and may have ended, so maintenance can harm the job; the job and the renewals go on: %v",
			times.Duration(k.age().Round(time.Second)), err)
	}
	return err
}

// age is that of the last renewal. A monotonic clock stands still while the machine is suspended.
func (k *keeper) age() time.Duration {
	return max(time.Since(k.renewed), time.Since(k.renewed.Round(0)))
}

func (k *keeper) noteExpiry() {
	if k.age() >= hold.Term {
		k.lapse(k.renewed.Add(hold.Term - 2*clockSlack))
	}
}

func (k *keeper) lapse(from time.Time) {
	if !k.lapsed {
		k.lapsed = true
		k.gaps = append(k.gaps, gap{from: from.Round(0), to: time.Now().Round(0)})
	}
}

// intruders names the forbidden commits that have landed in the gaps of the lease.
func (k *keeper) intruders(ctx context.Context) ([]string, error) {
	l, binds := k.Lease.(binding)
	k.noteExpiry()
	if !binds || len(k.gaps) == 0 {
		return nil, nil
	}
	var err error
	for began := time.Now(); k.lapsed && err == nil; {
		err = k.renew(ctx)
		if k.lapsed && time.Since(began) >= regrantTime {
			err = cmp.Or(err, errors.New("a worker is still committing"))
		} else if k.lapsed && err == nil {
			time.Sleep(grantPoll) //sleep: regrantTime bounds it
		}
	}
	commits, unread := l.landed(ctx, k.gaps)
	return commits, cmp.Or(err, unread)
}

// Verdict ends the renewals once the job has ended, and says whether the hold has protected it. Release must follow.
func (h *Hold) Verdict(ctx context.Context) *exit.Error {
	h.stop()
	h.keepers.Wait()
	var commits []string
	var unknown error
	for _, k := range h.kept {
		found, err := k.intruders(context.WithoutCancel(ctx))
		commits = append(commits, found...)
		unknown = cmp.Or(unknown, err)
	}
	const next = "check the job's result, since rows that it has changed or deleted may be back; lancemaster verify finds those"
	if more := len(commits) - namedCommits; more > 0 {
		commits = append(commits[:namedCommits], fmt.Sprintf("%d more", more))
	}
	switch {
	case len(commits) > 0:
		return exit.With(exit.HoldBroken, "the hold has lapsed, and this has landed meanwhile: %s", strings.Join(commits, ", ")).Next(next)
	case unknown != nil:
		return exit.With(exit.Unknown, "the hold has lapsed, and it is unknown whether maintenance has landed meanwhile: %v", unknown).Next(next)
	}
	return nil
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
