package endpoint

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
)

// ErrNoPermit says that the leader has denied a permit.
var ErrNoPermit = errors.New("the leader gave no permit")

// Permit returns nil if a dispatch may make its next commit or delete. It asks until a leader answers or ctx ends, and
// calls unanswered when the first call has failed.
func (e *Endpoint) Permit(ctx context.Context, d *backend.TLanceIndexJobDispatch, unanswered func()) error {
	if !d.GetNeedsPermits() {
		return nil
	}
	request := permitRequest(d)
	ask := func(ctx context.Context, c *report.ReportServiceClient) error {
		answer, err := c.PermitLanceIndexJob(ctx, request)
		if err == nil && answer.StatusCode != shared.TStatusCode_OK {
			return fmt.Errorf("%w: %s", ErrNoPermit, strings.Join(answer.ErrorMsgs, "; "))
		}
		return err
	}
	for first := true; ; first = false {
		err := e.once(ctx, ask)
		if err == nil || errors.Is(err, ErrNoPermit) {
			return err
		}
		if first && ctx.Err() == nil {
			e.cfg.Logger.Warn("a job waits for a leader to permit its next change", "job", d.JobID, "error", err.Error())
			unanswered()
		}
		select {
		case <-time.After(e.cfg.RetryPause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func permitRequest(d *backend.TLanceIndexJobDispatch) *report.TLanceIndexJobPermitRequest {
	return &report.TLanceIndexJobPermitRequest{
		JobID: d.JobID, DispatchRevision: d.DispatchRevision, InvocationID: d.InvocationID, BeProcessEpoch: d.BeProcessEpoch,
		InvocationSecret: d.InvocationSecret,
	}
}
