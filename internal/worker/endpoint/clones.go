package endpoint

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
)

// leaderPatience is how long retired versions wait for any answer of a leader, before they are put back.
const leaderPatience = time.Minute

// Lent asks the leader which versions clones need, until its search has ended.
func (e *Endpoint) Lent(ctx context.Context, d *backend.TLanceIndexJobDispatch, q job.Retired) job.Lent {
	request := &report.TLanceIndexJobClonesRequest{
		Invocation: permitRequest(d), Retired: q.Digest, JustRetired: q.JustRetired, MayWait: q.MayWait, Versions: q.Versions,
	}
	for heard := time.Now(); ; {
		var answer *report.TLanceIndexJobClones
		err := e.once(ctx, func(ctx context.Context, c *report.ReportServiceClient) (err error) {
			answer, err = c.FindLanceIndexJobClones(ctx, request)
			return err
		})
		switch {
		case err == nil && !answer.Searching:
			return job.Lent{Versions: answer.Versions, Later: answer.Later, Error: answer.Error}
		case err == nil:
			heard = time.Now()
		case time.Since(heard) > leaderPatience:
			return job.Lent{Error: "no leader could be asked for clones: " + err.Error()}
		}
		select {
		case <-time.After(e.cfg.RetryPause):
		case <-ctx.Done():
			return job.Lent{Error: context.Cause(ctx).Error()}
		}
	}
}
