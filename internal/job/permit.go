package job

import "github.com/lancemaster/lancemaster/internal/job/mutation"

// A worker asks the leader for a permit before each commit or delete of a job that has a mandate. The first one is
// journaled, so that any later leader knows whether a changed rule has come in time.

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
