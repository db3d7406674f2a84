package job

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// A worker asks the leader for a permit before each commit or delete of a job that has a mandate. The first one is
// journaled, so that any later leader knows whether a changed rule has come in time.

// NeedsPermits reports whether the worker is to ask in the job's next attempt. A DROP that was sent cannot be stopped.
func (r *Record) NeedsPermits() bool {
	return r.Spec.Mandate != nil && r.Settling == "" && !r.Spec.Mutation.Def().ReadOnly && r.Spec.Mutation != mutation.Drop
}

// mayHaveActed reports whether an attempt may have committed or deleted something, or still can without asking.
func (r *Record) mayHaveActed() bool {
	lostInRestore := r.QuarantinedAt > 0
	neverAsks := r.Spec.Mandate == nil && r.Dispatch.Dispatched()
	return !r.Spec.Mutation.Def().ReadOnly && (r.Permitted || neverAsks || lostInRestore)
}

// CheckPermit refuses the next commit or delete of a job's newest attempt.
func (b Rulebook) CheckPermit(r *Record) *refuse.Refusal {
	why := b.Forbids(r)
	switch {
	case why != "":
	case r.Cancelled != nil:
		why = "it was cancelled"
	case r.State != StateRunning || r.Waiting():
		why = "this attempt was given up"
	default:
		return nil
	}
	return wrongState(fmt.Sprintf("job %d may not go on: %s", r.ID, why), "")
}

func permit(v View, p Position, c Permit) (Change, *refuse.Refusal) {
	r, refusal := dispatched(v, c.Identity)
	if refusal != nil {
		return Change{}, refusal
	}
	if refusal := (Rulebook{Rules: v.Rules(), Catalogs: v.Catalogs()}).CheckPermit(r); refusal != nil {
		return Change{}, refusal
	}
	if r.Permitted {
		return unchanged(r), nil
	}
	return one(transition(r, p, c.Header, EventPermitted, "", func(r *Record) { r.Permitted = true })), nil
}
