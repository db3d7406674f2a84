package preview

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// warnOfHolders names what would make a few tables miss their deadline for erasure. For many, and in a catch-up, the first
// cleanup of each does that.
func (d *Draft) warnOfHolders(ctx context.Context, found []tables.Found, out *report.Plan) {
	if d.guard.ErasureHolders == nil || d.CatchUp || len(found) > fewTables {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	holders := d.guard.ErasureHolders()
	warnings := make([]reason.Reason, len(found))
	var reading errgroup.Group
	reading.SetLimit(countAtOnce)
	for i, f := range found {
		target, name, rule := d.after.Ruled(f.Locator, f.Alias)
		if rule == nil || rule.EraseWithin == 0 {
			continue
		}
		reading.Go(func() error {
			why, err := holders(ctx, target, d.env.Now().Add(time.Duration(rule.EraseWithin)))
			if err == nil { // else the plan has the table among its failures, or the cleanup tells
				why.Detail = name + " will miss its deadline for erasure: " + why.Detail
				warnings[i] = why
			}
			return nil
		})
	}
	_ = reading.Wait() // none has an error
	for _, why := range warnings {
		if why.Code != "" && len(out.Warnings) < mostWarnings {
			out.Warn(why)
		}
	}
}

// ErasureHolders names what would keep removed values from being erased now. It is zero if nothing does, or if that is not known.
func (s *Previews) ErasureHolders(ctx context.Context, table job.Target) reason.Reason {
	if s.guard.ErasureHolders == nil {
		return reason.Reason{}
	}
	ctx, cancel := context.WithTimeout(ctx, countTime)
	defer cancel()
	why, _ := s.guard.ErasureHolders()(ctx, table, time.Time{}) // the erasure itself names them in any case
	return why
}
