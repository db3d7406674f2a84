package endpoint

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/gen-go/shared"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// How a report is tried: as existing backends do.
const (
	reportAttempts = 3
	reportTimeout  = 30 * time.Second
)

// Result begins a report on a dispatch, with all that identifies it.
func Result(d *backend.TLanceIndexJobDispatch, code shared.TLanceIndexResultCode) *report.TLanceIndexJobReport {
	return &report.TLanceIndexJobReport{
		JobID: d.JobID, DispatchRevision: d.DispatchRevision, InvocationID: d.InvocationID, BeProcessEpoch: d.BeProcessEpoch,
		ResultCode: code, InvocationSecret: d.InvocationSecret,
	}
}

// Termination begins a termination report on a dispatch, with all that identifies it.
func Termination(d *backend.TLanceIndexJobDispatch, proof shared.TLanceIndexTerminationProof) *report.TLanceIndexJobTerminationReport {
	return &report.TLanceIndexJobTerminationReport{
		JobID: d.JobID, DispatchRevision: d.DispatchRevision, InvocationID: d.InvocationID, BeProcessEpoch: d.BeProcessEpoch,
		Proof: proof, InvocationSecret: d.InvocationSecret,
	}
}

// ReportResult tells the master how an invocation ended. Whatever the master answers counts as delivered; only a failed
// call is tried again.
func (e *Endpoint) ReportResult(ctx context.Context, r *report.TLanceIndexJobReport) error {
	return e.try(ctx, r.JobID, func(ctx context.Context, c *report.ReportServiceClient) error {
		_, err := c.ReportLanceIndexJobResult_(ctx, r)
		return err
	})
}

// ReportTermination reports to the master that an invocation can no longer touch its dataset. It retries as
// ReportResult does.
func (e *Endpoint) ReportTermination(ctx context.Context, r *report.TLanceIndexJobTerminationReport) error {
	return e.try(ctx, r.JobID, func(ctx context.Context, c *report.ReportServiceClient) error {
		_, err := c.ReportLanceIndexJobTermination(ctx, r)
		return err
	})
}

// try repeats a call until it is answered. It calls the master that sent the newest heartbeat.
func (e *Endpoint) try(ctx context.Context, job int64, call func(context.Context, *report.ReportServiceClient) error) error {
	var failed error
	for attempt := range reportAttempts {
		if attempt > 0 {
			timer := time.NewTimer(e.cfg.RetryPause)
			select {
			case <-timer.C:
			case <-ctx.Done():
				timer.Stop()
				return errors.Join(failed, ctx.Err())
			}
		}
		if failed = e.once(ctx, call); failed == nil {
			return nil
		}
		if !errors.Is(ctx.Err(), context.Canceled) { // else the caller knows, and a worker that stops tries once more
			e.cfg.Logger.Warn("a report was not delivered", "job", job, "attempt", attempt+1, "error", failed.Error())
		}
	}
	return fmt.Errorf("the report was not delivered in %d attempts: %w", reportAttempts, failed)
}

func (e *Endpoint) once(ctx context.Context, call func(context.Context, *report.ReportServiceClient) error) error {
	e.mu.Lock()
	address := e.state.master.address
	e.mu.Unlock()
	if address == "" {
		return errors.New("no master has sent a heartbeat")
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if c := e.connections.take(address); c != nil {
		// The master may have closed it meanwhile. It takes each of these calls twice without harm.
		if err := e.callOn(ctx, c, call); err == nil || !c.Broken() || ctx.Err() != nil {
			return err
		}
	}
	cfg := thriftnet.ClientConfig{Dial: e.cfg.Masters.Dialer(new(net.Dialer))}
	if e.cfg.ReportTLS != nil {
		cfg.TLS = e.cfg.ReportTLS()
	}
	client, err := thriftnet.Dial(ctx, address, cfg)
	if err != nil {
		return err
	}
	return e.callOn(ctx, &connection{Client: client, address: address, dialed: time.Now()}, call)
}

func (e *Endpoint) callOn(ctx context.Context, c *connection, call func(context.Context, *report.ReportServiceClient) error) error {
	defer e.connections.put(c)
	return call(ctx, report.NewReportServiceClient(c))
}
