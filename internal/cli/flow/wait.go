package flow

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
)

// Settled reports whether waiting for a job is of no use any more.
func Settled(j api.Job) bool {
	return j.State == job.StateUnknown || j.State.Terminal() && !j.FenceHeld
}

// Follow keeps j up to date until it is settled.
func (w Waiter) Follow(ctx context.Context, c *client.Client, j *api.Job) error {
	defer w.Open()
	w.Open(*j)
	var offline, explained bool
	changed := time.Now()
	for !Settled(*j) {
		next, err := c.WaitJob(ctx, j.ID, j.Revision, w.pause(*j, explained))
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isTransient(err):
			if !offline {
				w.Offline()
			}
			offline = true
			continue
		case err != nil:
			return err
		case next.Revision != j.Revision:
			explained = false
			changed = time.Now()
		case next.Progress == nil && !explained && time.Since(changed) >= w.Patience:
			w.explain(ctx, c, j.ID)
			explained = true
		}
		*j = next
		offline = false
		if !j.State.Terminal() { // the end is the command's answer
			w.Open(*j)
		}
	}
	return nil
}

// pause is how long a wait may go without an answer. A worker's progress is no change of the job, so it must be polled.
func (w Waiter) pause(j api.Job, explained bool) time.Duration {
	switch {
	case w.Live:
		return pollInterval / 4
	case j.State == job.StateRunning && !j.Waiting():
		return min(pollInterval, w.Patience)
	case explained:
		return api.MaxWait / 2
	}
	return w.Patience
}

// explain asks what a job waits for. It may fail: the wait itself finds out when no master answers.
func (w Waiter) explain(ctx context.Context, c *client.Client, id job.ID) {
	explanation, _ := c.Explain(ctx, id)
	for _, r := range explanation.Reasons {
		if r.Next != "" && r.Code != explain.FenceHeld {
			w.Waits(id, r)
			return
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func hasCode(err error, codes ...refuse.Code) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && slices.Contains(codes, p.Code)
}

// isTransient reports whether a read that failed may succeed later.
func isTransient(err error) bool {
	return hasCode(err, refuse.CodeUnavailable, refuse.CodeNotLeader, refuse.CodeTimeout)
}

// tableRefusal returns a refusal that is about one table. Any other error ends a flow.
func tableRefusal(err error) (*api.Problem, bool) {
	p, refused := errors.AsType[*api.Problem](err)
	general := hasCode(err, refuse.CodeOutcomeUnknown, refuse.CodeGateClosed, refuse.CodeQuarantined, refuse.CodePermission, refuse.CodeUnauthenticated)
	return p, refused && !general && !isTransient(err)
}

func isSharedQuota(p *api.Problem) bool {
	return hasCode(p, refuse.CodeQuotaCatalog, refuse.CodeQuotaGlobal)
}

// isBusy reports whether other jobs stand in the way.
func isBusy(p *api.Problem) bool {
	return isSharedQuota(p) || hasCode(p, refuse.CodeQuotaTable, refuse.CodeFenceHeld)
}

// refusalError has another status if the request names the wrong thing.
func refusalError(p *api.Problem) *exit.Error {
	if hasCode(p, refuse.CodeInvalid, refuse.CodeNotFound, refuse.CodeDatasetMissing) {
		return &exit.Error{Status: exit.Failed, Why: p.Reason()}
	}
	return &exit.Error{Status: exit.NotCommitted, Why: p.Reason()}
}

// Resumable tells whoever gets no answer to a submission how to send it again without a second job.
func Resumable(err error, requestID string) error {
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Code == refuse.CodeOutcomeUnknown {
		p.Step = remedy.Do("run it again with: --request-id " + requestID)
	}
	return err
}
