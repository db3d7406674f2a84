package rpc

import (
	"context"
	"fmt"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
)

const methodKey = "renewLanceIndexJobKey"

// renewTime is how long a worker's call waits for the catalog. It asks again then.
const renewTime = 8 * time.Second

// Key is the leader's answer to a worker whose vended key runs out. It is never journaled.
type Key struct {
	Options storage.Options `json:"options,omitzero"`
	Error   string          `json:"error,omitzero"`
	Refused bool            `json:"refused,omitzero"`
	Action  string          `json:"action,omitzero"`
}

// Format keeps every verb from reaching the options.
func (Key) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, "key") }

// RenewLanceIndexJobKey gives an invocation a new key for its table. Any leader can, since the job's record has all it needs.
func (s *Reports) RenewLanceIndexJobKey(ctx context.Context, r *report.TLanceIndexJobPermitRequest) (*report.TLanceIndexJobKey, error) {
	if r == nil {
		return nil, errNoArgument
	}
	e := permitRequest(r)
	e.AsksPermit = false
	e.AsksKey = true
	v, err := s.ask(ctx, methodKey, e)
	if err != nil {
		return nil, err
	}
	if v.Key == nil {
		return &report.TLanceIndexJobKey{Error: "the leader gives no key: " + v.Detail, Refused: true}, nil
	}
	return &report.TLanceIndexJobKey{StorageOptions: v.Key.Options, Error: v.Key.Error, Refused: v.Key.Refused, Action: v.Key.Action}, nil
}

// renew answers only the attempt that the journal takes to be running.
func (s *Reports) renew(ctx context.Context, rec *job.Record) Verdict {
	if rec.State != job.StateRunning || rec.Waiting() {
		return Verdict{Fate: fateStale, Job: rec.ID, Detail: "this attempt at the job has ended"}
	}
	ctx, cancel := context.WithTimeout(ctx, renewTime)
	defer cancel()
	options, err := s.cfg.Renew(ctx, rec.Target)
	key := &Key{Options: options.Key()}
	if err != nil {
		key = &Key{Error: safetext.SanitizeMessage(err.Error()), Refused: lance.AccessDenied(err) || lance.Deleted(err), Action: lance.NextOf(err).Next}
	}
	return Verdict{Fate: fateApplied, Job: rec.ID, Key: key}
}
