package rpc

import (
	"context"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

const methodClones = "findLanceIndexJobClones"

// FindLanceIndexJobClones tells a cleanup which versions clones need, before it deletes any file.
func (s *Reports) FindLanceIndexJobClones(ctx context.Context, r *report.TLanceIndexJobClonesRequest) (*report.TLanceIndexJobClones, error) {
	if r == nil || r.Invocation == nil {
		return nil, errNoArgument
	}
	e := permitRequest(r.Invocation)
	e.Retired = &job.Retired{Digest: r.Retired, JustRetired: r.JustRetired, MayWait: r.MayWait, Versions: r.Versions}
	v, err := s.ask(ctx, methodClones, e)
	if err != nil {
		return nil, err
	}
	if v.Lent == nil {
		return &report.TLanceIndexJobClones{Error: "the leader has not searched for clones: " + v.Detail}, nil
	}
	return &report.TLanceIndexJobClones{Versions: v.Lent.Versions, Searching: v.Lent.Searching, Later: v.Lent.Later, Error: v.Lent.Error}, nil
}

// lent answers only an attempt that may go on, so a long search ends with its job.
func (s *Reports) lent(ctx context.Context, e Report, rec *job.Record) Verdict {
	if refusal := transition.CheckPermit(s.rulebook(), rec); refusal != nil {
		return Verdict{Fate: fateStale, Job: rec.ID, Detail: refusal.Message}
	}
	return Verdict{Fate: fateApplied, Job: rec.ID, Lent: new(s.cfg.Lent(ctx, rec, *e.Retired))}
}
