package rpc

import (
	"context"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

const methodPermit = "permitLanceIndexJob"

// PermitLanceIndexJob tells a worker whether it may commit or delete. The request takes the way of a report, so a leader
// decides it, in a state that has every acknowledged rule.
func (s *Reports) PermitLanceIndexJob(ctx context.Context, r *report.TLanceIndexJobPermitRequest) (*shared.TStatus, error) {
	if r == nil {
		return nil, errNoArgument
	}
	e := Report{AsksPermit: true, Proof: job.ProofNone, ID: job.Identity{
		Job: job.ID(r.JobID), Revision: job.Revision(r.DispatchRevision), InvocationID: r.InvocationID, ProcessEpoch: r.BeProcessEpoch,
	}}
	setSecret(&e, r.InvocationSecret)
	began := s.cfg.Now()
	v, _, err := s.handle(ctx, e, true)
	took := s.cfg.Now().Sub(began)
	if err != nil {
		s.cfg.Metrics.calls.Served(methodPermit, refuse.CodeUnavailable.String(), took)
		return nil, err
	}
	s.cfg.Metrics.calls.Served(methodPermit, "OK", took)
	if v.Fate != fateApplied {
		return &shared.TStatus{StatusCode: shared.TStatusCode_CANCELLED, ErrorMsgs: []string{v.Detail}}, nil
	}
	return &shared.TStatus{StatusCode: shared.TStatusCode_OK}, nil
}

// permit journals only the first permit of a job.
func (s *Reports) permit(ctx context.Context, e Report, rec *job.Record) (Verdict, bool, error) {
	now := s.cfg.Now()
	var book job.Rulebook
	s.cfg.State.Read(func(l *job.Live) { book = job.RulebookAt(l, now) })
	if refusal := book.CheckPermit(rec); refusal != nil {
		return Verdict{Fate: fateStale, Job: rec.ID, Detail: refusal.Message}, false, nil //nolint:nilerr // a denial is an answer
	}
	var err error
	if !rec.Permitted {
		_, err = s.cfg.Journal.Propose(ctx, job.Permit{Header: s.header(rec), Identity: e.ID})
	}
	return s.settle(Verdict{Fate: fateApplied, Job: rec.ID}, err)
}
