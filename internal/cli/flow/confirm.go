package flow

import (
	"cmp"
	"context"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
)

// ConfirmOptions are the flags of rule confirm.
type ConfirmOptions struct {
	DryRun  bool
	Preview string // of an earlier call; empty: the one that this call shows
	// Confirm is called with the preview, before deletions resume.
	Confirm func(context.Context, api.DeletionPreview) error
}

// ConfirmResult is a preview, and what became of it.
type ConfirmResult struct {
	api.DeletionPreview
	Confirmed bool `json:"confirmed"`
}

// ConfirmRules ends the pause of deletions that follows a restore, in the journal of a folder if one is given.
func ConfirmRules(ctx context.Context, s *Session, folder []string, o ConfirmOptions) (ConfirmResult, error) {
	confirmed, err := withJournal(ctx, s, folder, func(ctx context.Context) (res ConfirmResult, err error) {
		res.DeletionPreview, err = s.Master.PreviewDeletions(ctx)
		if err != nil || o.DryRun || !res.DeletionPause.Active() {
			return res, err
		}
		if err := o.Confirm(ctx, res.DeletionPreview); err != nil {
			return res, err
		}
		err = s.Master.ConfirmRules(ctx, cmp.Or(o.Preview, res.ID))
		if p, refused := tableRefusal(err); refused {
			return res, &exit.Error{Status: exit.Failed, Why: s.Locate(p.Reason(), "", "")}
		}
		res.Confirmed = err == nil
		return res, err
	})
	if s.NoJournal { // as before the first run of a script that always confirms
		return ConfirmResult{}, nil
	}
	return confirmed, err
}

// checkDeletionPause ends a reclaim before its question while deletions are paused, if only the stored rules say what it keeps.
func (r *reclaimer) checkDeletionPause(ctx context.Context) error {
	if r.IgnoreRules || r.OlderThan > 0 || r.Erase {
		return nil
	}
	cluster, err := r.Master.Cluster(ctx)
	if err != nil || !cluster.Node.DeletionPause.Active() {
		return err
	}
	failure := &exit.Error{Status: exit.NeedsAttention, Why: r.Locate(cluster.Node.DeletionPause.Why(), "", "")}
	if r.Copied {
		return failure.Next("the journal has no room for a confirmation, so first reclaim a table that needs no protection, with --ignore-rules")
	}
	return failure
}
