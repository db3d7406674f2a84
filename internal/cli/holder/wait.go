package holder

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/localuser"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// await repeats a step on the way to the grant while that has something to wait for, or meets an outage. All steps share the
// hold's timeout. It returns when the try began that has succeeded.
func (h *Hold) await(ctx context.Context, try func() (waitsFor string, err error)) (time.Time, error) {
	if h.began.IsZero() {
		h.began = time.Now()
	}
	told := false
	for {
		asked := time.Now()
		waitsFor, err := try()
		next := "try again, or give a longer --timeout"
		if what, step := outage(err); what != "" {
			waitsFor = what
			next = step + ", or give a longer --timeout"
			err = nil
		}
		waited := time.Since(h.began)
		switch {
		case ctx.Err() != nil:
			return asked, exit.With(exit.Failed, "the wait for the hold was interrupted, and the command was not started")
		case err != nil || waitsFor == "":
			return asked, err
		case waited >= h.Timeout:
			return asked, exit.With(exit.TimedOut, "the hold was not granted within %s, and the command was not started: %s", times.Duration(h.Timeout), waitsFor).
				Next(next)
		case !told && waited >= quietWait:
			told = true
			h.Note("note: waiting for the hold: %s", waitsFor)
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(grantPoll+waited/10, hold.Renewal, h.Timeout-waited)):
		}
	}
}

// outage describes an error that may pass by itself, and says what to check if it does not. For others it returns nothing.
func outage(err error) (what, step string) {
	if lance.StoreDown(err) || errors.Is(err, objectstore.ErrDown) {
		return err.Error(), "check the store and its endpoint"
	}
	p, ok := errors.AsType[*api.Problem](err)
	if !ok || isDistrust(p.Cause) {
		return "", ""
	}
	if p.Code == refuse.CodeUnavailable || p.Code == refuse.CodeNotLeader || p.Code == refuse.CodeOutcomeUnknown || p.Code == refuse.CodeTimeout {
		return "no master is available: " + p.Detail, "check that the masters run and that --addr names them"
	}
	return "", ""
}

// isDistrust reports whether a master was reached, but one side has not accepted the other. No wait mends that.
func isDistrust(err error) bool {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, stranger := errors.AsType[*localuser.StrangerError](err)
	op, _ := errors.AsType[*net.OpError](err)
	alerted := op != nil && op.Op == "remote error" // crypto/tls has no type for the peer's alerts
	return unverified || stranger || alerted || errors.Is(err, http.ErrSchemeMismatch)
}
