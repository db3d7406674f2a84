package api

import (
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

// DeletionPreview is what the rules would delete once they are confirmed. It is empty if deletions are not held.
type DeletionPreview struct {
	DeletionPause job.DeletionPause       `json:"deletion_hold,omitzero" doc:"missing: nothing waits for a confirmation"`
	ID            string                  `json:"preview,omitzero" doc:"confirms these rules, until a rule or a catalog changes"`
	Rules         []rule.Rule             `json:"rules,omitzero"`
	Cleanups      []report.PlannedCleanup `json:"cleanups,omitzero" doc:"those of the next two days, the largest first"`
	Work          []report.PlannedJob     `json:"work,omitzero" doc:"the erasures and repairs that are due"`
	More          int                     `json:"more,omitzero" doc:"due jobs beyond the first 1000, of which some may belong in work"`
	Unknown       []report.UnreadTable    `json:"unknown,omitzero" doc:"tables and folders of which it is not known what they would lose"`
}

// Confirmation ends the hold on deletions.
type Confirmation struct {
	Preview string `json:"preview" maxLength:"64" doc:"of the preview that a person has seen"`
}

// previewDeletions takes the id first, so that a change during the plan outdates it.
func (s *Server) previewDeletions(ctx context.Context, _ *struct{}) (out DeletionPreview, _ error) {
	if err := s.cfg.Upkeep.PauseDeletionsIfBehind(ctx); err != nil {
		return out, err
	}
	s.cfg.State.Read(func(l *job.Live) { out.DeletionPause = l.Cluster().DeletionPause })
	if !out.DeletionPause.Active() {
		return out, nil
	}
	out.ID = out.DeletionPause.Preview()
	stored, _ := s.listRules(ctx, nil) // it cannot fail
	out.Rules = stored.Rules
	plan, err := s.cfg.Upkeep.Plan(ctx, preview.Request{Rules: out.Rules, CatchUp: true, Confirm: true})
	out.More = plan.More
	out.Cleanups = plan.Cleanups
	out.Unknown = slices.Concat(plan.Failed, plan.Blocked)
	for _, w := range plan.Work {
		if w.Why.Code == reason.DeletionsHeld && w.Mutation != mutation.Cleanup {
			out.Work = append(out.Work, w)
		}
	}
	return out, err
}

func (s *Server) confirmRules(ctx context.Context, in *struct{ Body Confirmation }) (done, error) {
	_, err := s.cfg.Journal.Propose(ctx, job.ConfirmRules{Header: s.header(ctx), Preview: in.Body.Preview})
	return done{true}, err
}
