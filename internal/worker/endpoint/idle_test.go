package endpoint_test

import (
	"context"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/worker/endpoint"
	"github.com/lancemaster/lancemaster/internal/worker/workertest"
)

func TestAnAcknowledgedDispatchIsNotIdle(t *testing.T) {
	finish := make(chan struct{})
	e := start(t, func(context.Context, *endpoint.Endpoint) { <-finish }, nil)
	wantIdle := func(idle <-chan struct{}) {
		t.Helper()
		select {
		case <-idle:
		case <-time.After(workertest.Bound):
			t.Fatal("the endpoint is not idle")
		}
	}
	wantIdle(e.Idle())
	workertest.WantBeat(t, e, workertest.Info("127.0.0.1:9020"), shared.TStatusCode_OK)
	workertest.WantStatus(t, e, dispatch(e), shared.TStatusCode_OK)
	idle := e.Idle()
	select {
	case <-idle:
		t.Error("the endpoint is idle while its work runs")
	default:
	}
	close(finish)
	wantIdle(idle)
}
