package worker

import (
	"context"
	"errors"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// silence is how long a worker waits for a heartbeat before it registers again. Masters forget workers that they cannot reach.
const silence = 30 * time.Second

// KeepRegistered registers the worker with its masters, and again whenever no heartbeat comes, until ctx ends.
func (w *Worker) KeepRegistered(ctx context.Context, register func(context.Context) error) {
	known := false
	for {
		err := register(ctx)
		if err == nil || denied(err) { // any other error says nothing of the credential
			w.endpoint.Deny(err != nil)
		}
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			known = false
			w.log.Error("the worker is not registered", "error", err.Error(), "next_try", silence.String())
		case !known:
			known = true
			w.log.Info("the worker is registered, and waits for a heartbeat")
		}
		for w.called(ctx) {
		}
		if ctx.Err() == nil && err == nil {
			w.log.Warn("no master has called; check that masters reach this worker where it advertises itself", "for", silence.String())
		}
	}
}

func denied(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && (p.Code == refuse.CodeUnauthenticated || p.Code == refuse.CodePermission)
}

// called waits for a heartbeat, for as long as the worker is patient.
func (w *Worker) called(ctx context.Context) bool {
	timer := time.NewTimer(silence)
	defer timer.Stop()
	select {
	case <-w.calls:
		return true
	case <-timer.C:
	case <-ctx.Done():
	}
	return false
}
