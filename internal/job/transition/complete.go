package transition

import (
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// complete settles the outcome of a RUNNING job. A report's proof and result are
// one command and so one revision.
func complete(v job.View, p job.Position, c job.Complete) (job.Change, *refuse.Refusal) {
	r, refusal := dispatched(v, c.Identity)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if r.State != job.StateRunning {
		return job.Change{}, wrongState(fmt.Sprintf("the result for job %d was refused: it is %s already", r.ID, r.State),
			"an outcome never changes; a late report for an UNKNOWN job is kept as a late result")
	}
	if refusal := checkResult(c.Code, c.Message, c.Proof); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := checkOutcome(c.Outcome, c.Figures); refusal != nil {
		return job.Change{}, refusal
	}
	if c.NotEnqueued && (!c.Code.PreInvocation() || c.Proof != job.ProofNone) {
		return job.Change{}, refuse.Invalid("proven-not-enqueued goes with a PRE_INVOCATION code and no other proof, not with %s and %s",
			c.Code, c.Proof)
	}
	proof := c.Proof
	if c.NotEnqueued {
		proof = job.ProofNotEnqueued
	}
	if r.Dispatch.Settles {
		return endAttempt(v, p, c, r)
	}
	outcome := job.Classify(r.Spec.Mutation, r.Spec.IfExists, c.Code, c.MetadataAdvanced)
	return one(transition(r, p, c.Header, job.EventCompleted, resultReason(c.Code, proof), func(r *job.Record) {
		r.State = outcome.State
		r.Refresh.State = outcome.Refresh
		r.Result = &job.Result{
			Code: c.Code, Reason: outcome.Reason, Message: c.Message,
			MetadataAdvanced: c.MetadataAdvanced, At: c.At, Parts: c.Parts,
		}
		addProof(&r.Dispatch, proof, c.At)
	})), nil
}

// recordLateResult keeps an authenticated report for a job whose outcome is
// UNKNOWN. It settles nothing: whoever reads the evidence decides.
func recordLateResult(v job.View, p job.Position, c job.RecordLateResult) (job.Change, *refuse.Refusal) {
	r, refusal := dispatched(v, c.Identity)
	if refusal != nil {
		return job.Change{}, refusal
	}
	if r.State != job.StateUnknown {
		return job.Change{}, wrongState(fmt.Sprintf("the late result for job %d was refused: it is %s", r.ID, r.State),
			"late results are kept for UNKNOWN jobs only")
	}
	if !c.Code.OnWire() {
		return job.Change{}, refuse.Invalid("a late result needs a code that a backend may report, not %s", c.Code)
	}
	if refusal := checkResult(c.Code, c.Message, c.Proof); refusal != nil {
		return job.Change{}, refusal
	}
	if refusal := lateResultRefusal(r, c); refusal != nil {
		return proofAlone(r, p, c, refusal)
	}
	return one(transition(r, p, c.Header, job.EventLateResult, resultReason(c.Code, c.Proof), func(r *job.Record) {
		r.LateResults = append(r.LateResults, job.LateResult{
			Code: c.Code, Message: c.Message, MetadataAdvanced: c.MetadataAdvanced, At: c.At,
		})
		if c.Code == job.CodeNativeOK && r.LateRefresh.State == job.RefreshNotRequired {
			r.LateRefresh.State = job.RefreshRequired
		}
		addProof(&r.Dispatch, c.Proof, c.At)
	})), nil
}

// proofAlone answers for a late result that adds nothing: the proof that came with
// it may.
func proofAlone(r *job.Record, p job.Position, c job.RecordLateResult, refusal *refuse.Refusal) (job.Change, *refuse.Refusal) {
	if !wantsProof(&r.Dispatch, c.Proof) {
		return job.Change{}, refusal
	}
	return one(transition(r, p, c.Header, job.EventTermination, c.Proof.String(), func(r *job.Record) {
		addProof(&r.Dispatch, c.Proof, c.At)
	})), nil
}

// lateResultRefusal says why a late result is not kept: it is known already, or there is no room.
func lateResultRefusal(r *job.Record, c job.RecordLateResult) *refuse.Refusal {
	duplicate := r.Result != nil && r.Result.Code == c.Code && r.Result.Message == c.Message &&
		r.Result.MetadataAdvanced == c.MetadataAdvanced
	for _, l := range r.LateResults {
		duplicate = duplicate || l.Code == c.Code && l.Message == c.Message && l.MetadataAdvanced == c.MetadataAdvanced
	}
	if duplicate {
		return refuse.With(refuse.CodeDuplicate, fmt.Sprintf("job %d has this very result already", r.ID), "nothing needs to be done")
	}
	if len(r.LateResults) >= job.MaxLateResults {
		return refuse.With(refuse.CodeEvidenceFull, fmt.Sprintf("job %d has %d late results already; no more are kept", r.ID, job.MaxLateResults),
			"look at those; further ones say nothing new")
	}
	return nil
}

// dispatched returns the job that made exactly this dispatch.
func dispatched(v job.View, id job.Identity) (*job.Record, *refuse.Refusal) {
	r, refusal := find(v, id.Job)
	if refusal != nil {
		return nil, refusal
	}
	d := r.Dispatch
	if !d.Dispatched() {
		return nil, wrongState(fmt.Sprintf("the report for job %d was refused: the job was never sent (it is %s)", r.ID, r.State),
			"drop it; it is not about this job")
	}
	if d.Revision != id.Revision || d.InvocationID != id.InvocationID || d.ProcessEpoch != id.ProcessEpoch {
		return nil, refuse.With(refuse.CodeIdentityMismatch, fmt.Sprintf("the report is not about the dispatch that job %d made", r.ID),
			"drop it; it is about another invocation")
	}
	return r, nil
}

func checkResult(code job.ResultCode, message string, proof job.Proof) *refuse.Refusal {
	if !code.Valid() {
		return refuse.Invalid("the result code %s is not of this contract", code)
	}
	if !proof.Valid() {
		return refuse.Invalid("the termination proof %s is not of this contract", proof)
	}
	return refuse.CheckText("the result's message", message, safetext.MaxMessage)
}

func checkOutcome(outcome job.WorkerOutcome, figures job.Figures) *refuse.Refusal {
	if outcome != "" && !outcome.Known() {
		return refuse.Invalid("the result's outcome is unknown")
	}
	if len(figures) > job.MaxFigures {
		return refuse.Invalid("the result has %d figures; at most %d are allowed", len(figures), job.MaxFigures)
	}
	for i, f := range figures {
		if !job.ValidFigureName(f.Name) || i > 0 && figures[i-1].Name >= f.Name {
			return refuse.Invalid("figures are given sorted by name, each once, with names of 1 to %d bytes", job.MaxFigureName)
		}
	}
	return nil
}

func resultReason(code job.ResultCode, proof job.Proof) string {
	if proof.Proves() {
		return code.String() + ", " + proof.String()
	}
	return code.String()
}
