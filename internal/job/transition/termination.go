package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// recordTermination keeps a proof that a job's worker is gone. It releases the
// slot where one is held and changes neither outcome, fence nor quota.
func recordTermination(v job.View, p job.Position, c job.RecordTermination) (job.Change, *refuse.Refusal) {
	r, refusal := dispatched(v, c.Identity)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if r.Dispatch.BackendID != c.Backend {
		return job.Change{}, refuse.With(refuse.CodeIdentityMismatch,
			fmt.Sprintf("the proof comes from backend %d, and job %d was sent to backend %d", c.Backend, r.ID, r.Dispatch.BackendID),
			"drop it")
	}
	if !c.Proof.Proves() {
		return job.Change{}, refuse.Invalid("%s proves no termination", c.Proof)
	}
	if !wantsProof(&r.Dispatch, c.Proof) {
		return job.Change{}, refuse.With(refuse.CodeDuplicate, fmt.Sprintf("job %d has the proof %s already", r.ID, c.Proof),
			"nothing needs to be done")
	}
	return one(transition(r, p, c.Header, job.EventTermination, c.Proof.String(), func(r *job.Record) {
		addProof(&r.Dispatch, c.Proof, c.At)
	})), nil
}

// wantsProof reports whether a proof would add anything.
func wantsProof(d *job.Dispatch, proof job.Proof) bool {
	if !proof.Proves() {
		return false
	}
	if !d.Proof.Proves() {
		return true
	}
	if d.Proof == proof || len(d.Evidence) >= job.MaxEvidence {
		return false
	}
	for _, e := range d.Evidence {
		if e.Proof == proof {
			return false
		}
	}
	return true
}

// addProof keeps a proof. The first one is final and releases the slot, unless an operator has done so before. Later
// ones are evidence.
func addProof(d *job.Dispatch, proof job.Proof, at times.Millis) {
	switch {
	case !wantsProof(d, proof):
	case d.Proof.Proves():
		d.Evidence = append(d.Evidence, job.Evidence{Proof: proof, At: at})
	default:
		d.Proof, d.ProofAt = proof, at
		d.SlotHeld = false
	}
}
