package job

import (
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// A worker asks the leader for a permit before each commit or delete of a job that has a mandate, or that a hold would
// forbid. The first one is journaled, so that any later leader knows whether a changed rule or a hold has come in time.

// NeedsPermits reports whether the worker is to ask in the job's next attempt. A DROP that was sent cannot be stopped.
func (r *Record) NeedsPermits() bool {
	return r.Spec.Mandate != nil && r.Settling == "" && !r.Spec.Mutation.Def().ReadOnly && r.Spec.Mutation != mutation.Drop
}

// MayHaveActed reports whether an attempt may have committed or deleted something, or still can without asking.
func (r *Record) MayHaveActed() bool {
	lostInRestore := r.QuarantinedAt > 0
	neverAsks := r.Spec.Mandate == nil && r.Dispatch.Dispatched()
	return !r.Spec.Mutation.Def().ReadOnly && (r.Permitted || neverAsks || lostInRestore)
}

// WaitsForHolds reports whether a hold on the job's table would keep it from starting, committing and deleting.
func (r *Record) WaitsForHolds() bool {
	return hold.Blocks(r.Spec.Mutation) && !r.State.Terminal() && r.Settling == ""
}

// HoldsAgainst is [Rulebook.LeasesAgainst] in the present state.
func (l *Live) HoldsAgainst(r *Record) hold.List {
	if len(l.cluster.Holds) == 0 {
		return nil
	}
	return Rulebook{Catalogs: l.Catalogs(), Holds: l.cluster.Holds}.HoldsAgainst(r)
}

// HandedBackIfHeld returns the report of an attempt, as one that does not count if a hold has ended it. The worker says that it
// has met a lease file, and holds are those in the journal, under which it gets no permit.
//
// The leader decides this before it journals the report, so that older journals are replayed as they were.
func (r *Record) HandedBackIfHeld(c Complete, holds hold.List) Complete {
	metFile := c.Why == reason.TableHeld
	lackedPermit := len(holds) > 0 && c.Why == "" && (c.Outcome == OutcomeStopped || c.Outcome == OutcomeFailed)
	switch {
	case r.Spec.OfRule() && metFile: // the rule orders the job again, and its lock would keep index jobs from the table meanwhile
		c.Why = reason.TableBusy
		c.MayRetry = false
	case r.Spec.OfRule(), !r.WaitsForHolds(), !c.MayRetry, c.Memory > 0:
	case metFile, lackedPermit:
		c.HandedBack = true
	}
	return c
}

// MayCommitUnderHold reports whether an attempt runs that a new hold would come too late for.
func (r *Record) MayCommitUnderHold() bool {
	return r.WaitsForHolds() && !r.Waiting() && (r.Permitted || !r.Dispatch.AsksForPermits)
}

// Stray is an attempt that was given up without its worker's word, and may still commit for a while.
type Stray struct {
	Job     ID           `cbor:"1,keyasint"`
	Locator string       `cbor:"2,keyasint,omitzero"` // empty: any table
	Name    string       `cbor:"3,keyasint,omitzero"` // see Target
	Until   times.Millis `cbor:"4,keyasint"`
}

// GrantAwaits says what could still commit on the tables of a hold. If nothing does, the hold is granted.
func (l *Live) GrantAwaits(held hold.Hold, now times.Millis) string {
	catalogs := l.Catalogs()
	for _, r := range l.Running() {
		if r.MayCommitUnderHold() && held.Covers(PlacesOf(catalogs, r.Target.Locator, r.Target.Name)...) {
			return fmt.Sprintf("job %d (%s of %s) may be committing", r.ID, r.Spec.Mutation, r.Target.DisplayName())
		}
	}
	for _, s := range l.cluster.Strays {
		if s.Until > now && (s.Locator == "" || held.Covers(PlacesOf(catalogs, s.Locator, s.Name)...)) {
			left := max(s.Until.Time().Sub(now.Time()).Round(time.Second), time.Second)
			return fmt.Sprintf("the lost worker of job %d may still commit for %s", s.Job, times.FormatDuration(left))
		}
	}
	return ""
}
