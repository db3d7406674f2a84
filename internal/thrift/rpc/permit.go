package rpc

import (
	"cmp"
	"context"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

const methodPermit = "permitLanceIndexJob"

// PermitLanceIndexJob tells a worker whether it may commit or delete. The request takes the way of a report, so a leader
// decides it, in a state that has every acknowledged rule.
func (s *Reports) PermitLanceIndexJob(ctx context.Context, r *report.TLanceIndexJobPermitRequest) (*shared.TStatus, error) {
	if r == nil {
		return nil, errNoArgument
	}
	v, err := s.ask(ctx, methodPermit, permitRequest(r))
	if err != nil {
		return nil, err
	}
	if v.Fate != fateApplied {
		return &shared.TStatus{StatusCode: shared.TStatusCode_CANCELLED, ErrorMsgs: []string{v.Detail}}, nil
	}
	return &shared.TStatus{StatusCode: shared.TStatusCode_OK}, nil
}

func permitRequest(r *report.TLanceIndexJobPermitRequest) Report {
	e := Report{AsksPermit: true, Proof: job.ProofNone, ID: job.Identity{
		Job: job.ID(r.JobID), Revision: job.Revision(r.DispatchRevision), InvocationID: r.InvocationID, ProcessEpoch: r.BeProcessEpoch,
	}}
	setSecret(&e, r.InvocationSecret)
	return e
}

// ask has the leader decide a worker's question, and counts the call.
func (s *Reports) ask(ctx context.Context, method string, e Report) (Verdict, error) {
	began := s.cfg.Now()
	v, _, err := s.handle(ctx, e, true)
	code := "OK"
	if err != nil {
		code = refuse.CodeUnavailable.String()
	}
	s.cfg.Metrics.served(method, code, s.cfg.Now().Sub(began))
	return v, err
}

func (s *Reports) rulebook() (book job.Rulebook) {
	now := s.cfg.Now()
	s.cfg.State.Read(func(l *job.Live) { book = job.RulebookAt(l, now) })
	return book
}

// checkMarks is for a job that an old journal had admitted, and for a second copy of the journal that is at work. If the leader
// cannot read the table, only a job waits that deletes on the strength of the stored rules.
func (s *Reports) checkMarks(ctx context.Context, rec *job.Record) error {
	deletes := rec.Spec.Destructive()
	if s.cfg.PauseDeletionsIfBehind == nil || rec.Spec.Mandate == nil || rec.Snapshot.Source != job.SnapshotManifest || rec.Permitted && !deletes {
		return nil
	}
	if err := s.cfg.PauseDeletionsIfBehind(ctx, rec.Target); deletes && !rec.Spec.Asked {
		return err
	}
	return nil
}

// permit journals only the first permit of a job.
func (s *Reports) permit(ctx context.Context, e Report, rec *job.Record) (Verdict, bool, error) {
	if err := s.checkMarks(ctx, rec); err != nil {
		return Verdict{}, false, err
	}
	s.cfg.State.Read(func(l *job.Live) { rec = cmp.Or(l.Job(rec.ID), rec) }) // a hold may have cancelled it
	if refusal := transition.CheckPermit(s.rulebook(), rec); refusal != nil {
		return Verdict{Fate: fateStale, Job: rec.ID, Detail: refusal.Message}, false, nil //nolint:nilerr // a denial is an answer
	}
	var err error
	if !rec.Permitted {
		_, err = s.cfg.Journal.Propose(ctx, job.Permit{Header: s.header(rec), Identity: e.ID})
	}
	return s.settle(Verdict{Fate: fateApplied, Job: rec.ID}, err)
}
