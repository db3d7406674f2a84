package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/gen-go/report"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestOnlyARunningAttemptGetsAKey(t *testing.T) {
	const vended = "canary-of-the-key"
	b := newBench(t)
	r := b.running(t, "a")
	var failure error
	b.reports.cfg.Renew = func(_ context.Context, table job.Target) (storage.Options, error) {
		return storage.Options{storage.S3Secret: vended, storage.Expiry: "1", storage.S3CustomerKey: "own"}, failure
	}
	ask := func(invocation string, given *string) *report.TLanceIndexJobKey {
		t.Helper()
		answer, err := b.reports.RenewLanceIndexJobKey(t.Context(), &report.TLanceIndexJobPermitRequest{
			JobID: int64(r.ID), DispatchRevision: int64(r.Dispatch.Revision), InvocationID: invocation, BeProcessEpoch: r.Dispatch.ProcessEpoch, InvocationSecret: given,
		})
		if err != nil {
			t.Fatal(err)
		}
		return answer
	}
	honest := func() *report.TLanceIndexJobKey { return ask(r.Dispatch.InvocationID, ptr(secret)) }
	if key := honest(); len(key.StorageOptions) != 2 || key.StorageOptions[storage.S3Secret] != vended || len(b.commands()) > 0 {
		t.Errorf("got %v, and journaled %v", key, b.commands())
	}
	failure = &lance.Error{Code: lance.Unreadable, Down: true, Reason: "away"}
	if key := honest(); key.Refused || key.Error != "away" || len(key.StorageOptions) > 0 {
		t.Errorf("in an outage: %v", key)
	}
	failure = &lance.Error{Code: lance.Unreadable, Denied: true, Reason: "denied", Step: remedy.Do("check")}
	if key := honest(); !key.Refused || key.Action != "check" {
		t.Errorf("after a denial: %v", key)
	}

	failure = nil
	denied := []*report.TLanceIndexJobKey{ask(r.Dispatch.InvocationID, nil), ask(r.Dispatch.InvocationID, ptr("guess")), ask("another", ptr(secret))}
	b.result(t, reportOf(r, nativeOK), fateApplied)
	for i, key := range append(denied, honest()) {
		if !key.Refused || len(key.StorageOptions) > 0 {
			t.Errorf("request %d: %v", i, key)
		}
	}

	v := Verdict{Key: &Key{Options: storage.Options{storage.S3Secret: vended}}}
	forwarded, _ := json.Marshal(v)
	if shown := fmt.Sprintf("%+v %#v", v, *v.Key) + b.log.String(); strings.Contains(shown, vended) || !strings.Contains(string(forwarded), vended) {
		t.Errorf("it is shown as %s, and forwarded as %s", shown, forwarded)
	}
}
