package endpoint

import (
	"strconv"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/gen-go/backend"
)

func TestOldInvocationsAreForgotten(t *testing.T) {
	p, now := newProcess(t.Context(), 1), time.Unix(1e9, 0)
	defer p.end()
	p.remember(&backend.TLanceIndexJobDispatch{InvocationID: "long", DeadlineMs: now.AddDate(1, 0, 0).UnixMilli()}, now)
	for i := range 1000 {
		now = now.Add(time.Hour)
		p.remember(&backend.TLanceIndexJobDispatch{InvocationID: strconv.Itoa(i), DeadlineMs: now.Add(time.Minute).UnixMilli()}, now)
	}
	if len(p.accepted) > 10 || p.accepted["long"] == 0 || p.accepted["999"] == 0 {
		t.Errorf("it remembers %v", p.accepted)
	}
}
