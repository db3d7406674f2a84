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
// An outage of the masters leaves its readiness as it was: only their verdict changes that.
func (w *Worker) KeepRegistered(ctx context.Context, register func(context.Context) error) {
	known := false
	for ctx.Err() == nil {
		err := register(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			known = false
			w.notRegistered(err)
			pause(ctx) // heartbeats do not count now: they may be meant for an earlier worker at this address
			continue
		case !known:
			known = true
			w.log.Info("the worker is registered, and waits for a heartbeat")
		}
		w.endpoint.Deny(false)
		w.followHeartbeats(ctx)
	}
}

func (w *Worker) notRegistered(err error) {
	if !Denied(err) { // which says nothing of the credential
		w.log.Error("the worker is not registered", "error", err.Error(), "next_try", silence.String())
		return
	}
	w.endpoint.Deny(true)
	w.unready.Store(new("the masters refuse its credential"))
	w.log.Error("the worker is not registered: the masters refuse its credential", "error", err.Error(), "next_try", silence.String())
}

// Denied reports whether the error of a registration is the masters' refusal of the credential.
func Denied(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && (p.Code == refuse.CodeUnauthenticated || p.Code == refuse.CodePermission)
}

// followHeartbeats returns when a registered worker gets none any more.
func (w *Worker) followHeartbeats(ctx context.Context) {
	if w.called(ctx) {
		w.unready.Store(nil)
		for w.called(ctx) {
		}
	} else { // the masters have just answered, so this is no outage
		w.unready.Store(new("the masters do not reach it"))
	}
	if ctx.Err() == nil {
		w.log.Warn("no master has called; check that masters reach this worker where it advertises itself, and accept its certificate",
			"for", silence.String(), "next", "see their error with: lancemaster worker list")
	}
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

func pause(ctx context.Context) {
	timer := time.NewTimer(silence)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
