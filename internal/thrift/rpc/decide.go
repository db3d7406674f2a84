package rpc

import (
	"context"
	"errors"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// maxDecisions bounds how often a report is decided anew because its job changed in between. A RUNNING job has few
// states left, so two are normally enough.
const maxDecisions = 4

var errMovesOn = errors.New("the job changed each time the report was about to be recorded")

// decide applies a report to its job's present state, or drops it. An error means that nothing may
// have been recorded.
func (s *Reports) decide(ctx context.Context, e Report) (Verdict, error) {
	for range maxDecisions {
		rec, err := s.cfg.State.Job(e.ID.Job)
		if err != nil {
			return Verdict{}, fmt.Errorf("read job %d: %w", e.ID.Job, err)
		}
		if v, dropped := s.refuse(e, rec); dropped {
			return v, nil
		}
		v, again, err := s.record(ctx, e, rec)
		if err != nil || !again {
			return v, err
		}
	}
	return Verdict{}, errMovesOn
}

// refuse drops reports that are not of this job's one dispatch. Until the secret is checked, nothing in the report is
// believed.
func (s *Reports) refuse(e Report, rec *job.Record) (Verdict, bool) {
	drop := func(f fate, detail string) (Verdict, bool) {
		return Verdict{Fate: f, Job: e.ID.Job, Detail: detail}, true
	}
	if rec == nil {
		return drop(fateStale, "there is no such job")
	}
	if !rec.Dispatch.Dispatched() {
		return drop(fateUnauthenticated, "the job was never sent to a backend")
	}
	switch {
	case e.authentic(rec.Dispatch):
	case e.HasSecret:
		return drop(fateUnauthenticated, "the invocation secret is not this job's")
	case e.Result != nil, e.AsksPermit, e.AsksKey:
		return drop(fateUnauthenticated, "the report carries no invocation secret")
	case !s.trustsBareTermination():
		return drop(fateUnauthenticated, "the termination report carries no invocation secret")
	}
	if !e.matches(rec.Dispatch) {
		return drop(fateStale, "the report is of another dispatch")
	}
	if e.BadProof {
		return drop(fateMalformed, "the termination proof is none of this contract's")
	}
	if e.Result == nil && !e.AsksPermit && !e.AsksKey && !e.Proof.Proves() {
		return drop(fateMalformed, "the termination report proves nothing")
	}
	return Verdict{}, false
}

func (s *Reports) trustsBareTermination() (trusted bool) {
	s.cfg.State.Read(func(l *job.Live) { trusted = l.Settings().UnauthenticatedTermination })
	return trusted
}

// record journals an authenticated report of the job's dispatch. It returns true if the job has changed and the report
// must be decided anew.
func (s *Reports) record(ctx context.Context, e Report, rec *job.Record) (Verdict, bool, error) {
	// The backend knows of the invocation: if it has not been sent, it never must be.
	s.cfg.Latches.CloseLatch(e.ID.Job, e.ID.InvocationID)
	switch {
	case e.AsksKey:
		return s.renew(ctx, rec), false, nil
	case e.AsksPermit && e.Retired != nil:
		return s.lent(ctx, e, rec), false, nil
	case e.AsksPermit:
		return s.permit(ctx, e, rec)
	case e.Result == nil:
		return s.recordProof(ctx, e, rec, Verdict{Fate: fateApplied, Job: e.ID.Job, Detail: "termination proof " + e.Proof.String()})
	case e.Result.Bad != "":
		return s.recordProof(ctx, e, rec, Verdict{Fate: fateMalformed, Job: e.ID.Job, Detail: e.Result.Bad})
	}
	switch rec.State {
	case job.StateRunning:
		return s.complete(ctx, e, rec)
	case job.StateUnknown:
		return s.recordLate(ctx, e, rec)
	case job.StateCommitted, job.StateNotCommitted, job.StatePending:
	}
	v := Verdict{Fate: fateStale, Job: e.ID.Job, Detail: "the job is " + rec.State.String() + " already"}
	if rec.Result != nil && rec.Result.Code == e.Result.Code {
		v.Fate = fateDuplicate
	}
	return s.recordProof(ctx, e, rec, v)
}

func (s *Reports) header(rec *job.Record) job.Header {
	return job.Header{At: millis(s.cfg.Now), Actor: fmt.Sprintf("backend:%d", rec.Dispatch.BackendID)}
}

func (s *Reports) complete(ctx context.Context, e Report, rec *job.Record) (Verdict, bool, error) {
	c := job.Complete{
		Header: s.header(rec), Identity: e.ID, Code: e.Result.Code, Message: e.Result.Message,
		MetadataAdvanced: e.Result.Advanced, Proof: e.Proof, MayRetry: e.Result.MayRetry, Commit: e.Result.Commit,
		Memory: e.Result.Memory, HandedBack: e.Result.Back, Work: e.Result.Work,
	}
	if rec.Dispatch.Settles {
		c.Outcome = e.Result.Outcome
		c.Figures = e.Result.Figures
		for _, m := range e.Result.Measurements {
			c.Measurements = append(c.Measurements, m.Stored())
		}
		c.Integrity = e.Result.Integrity.Stored()
		c.Why = e.Result.Why
		c.Skipped = e.Result.Skipped
		c.Parts = e.Result.Parts
		c.Remarks = e.Result.Remarks
		c.Losses = e.Result.Losses
	}
	var holds hold.List
	s.cfg.State.Read(func(l *job.Live) { holds = l.HoldsAgainst(rec) })
	c = rec.HandedBackIfHeld(c, holds)
	_, err := s.cfg.Journal.Propose(ctx, rec.WithoutFutileRetry(c))
	v := Verdict{Fate: fateApplied, Job: e.ID.Job, Detail: e.Result.Code.String()}
	return s.settle(v, err)
}

func (s *Reports) recordLate(ctx context.Context, e Report, rec *job.Record) (Verdict, bool, error) {
	answer, err := s.cfg.Journal.Propose(ctx, job.RecordLateResult{
		Header: s.header(rec), Identity: e.ID, Code: e.Result.Code, Message: e.Result.Message,
		MetadataAdvanced: e.Result.Advanced, Proof: e.Proof,
	})
	v := Verdict{Fate: fateLate, Job: e.ID.Job, Detail: e.Result.Code.String() + " came after the job was UNKNOWN"}
	if err == nil && answer.Job != nil && len(answer.Job.LateResults) <= len(rec.LateResults) {
		v = Verdict{Fate: fateDuplicate, Job: e.ID.Job, Detail: "the result is known already; its proof was recorded"}
	}
	return s.settle(v, err)
}

// recordProof records the proof that a report carries, if any, and goes on to the verdict on the rest.
func (s *Reports) recordProof(ctx context.Context, e Report, rec *job.Record, v Verdict) (Verdict, bool, error) {
	if !e.Proof.Proves() {
		return v, false, nil
	}
	_, err := s.cfg.Journal.Propose(ctx, job.RecordTermination{
		Header: s.header(rec), Identity: e.ID, Backend: rec.Dispatch.BackendID, Proof: e.Proof,
	})
	settled, again, err := s.settle(v, err)
	if err == nil && !again && e.Result != nil {
		if settled == v {
			v.Detail += "; the termination proof was recorded"
		}
		return v, false, nil // the proof's own fate does not change the report's
	}
	return settled, again, err
}

// settle turns the journal's answer into a verdict.
func (s *Reports) settle(applied Verdict, err error) (Verdict, bool, error) {
	if err == nil {
		return applied, false, nil
	}
	refusal, ok := refuse.As(err)
	if !ok {
		return Verdict{}, false, err
	}
	dropped := Verdict{Job: applied.Job, Detail: refusal.Message}
	switch refusal.Code {
	case refuse.CodeWrongState:
		return Verdict{}, true, nil
	case refuse.CodeDuplicate:
		dropped.Fate = fateDuplicate
	case refuse.CodeIdentityMismatch, refuse.CodeNotFound, refuse.CodeEvidenceFull:
		dropped.Fate = fateStale
	case refuse.CodeInvalid:
		dropped.Fate = fateMalformed
	default:
		return Verdict{}, false, fmt.Errorf("the journal refused the report: %w", refusal)
	}
	return dropped, false, nil
}
