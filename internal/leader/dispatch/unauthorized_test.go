package dispatch

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lancemaster/lancemaster/internal/job"
)

// A revocation counts up to the moment of the write, which carries the storage secrets.
func TestNothingIsSentToAnUnauthorizedWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.end()
		n := w.node("a")
		n.d.cfg.Unauthorized = func(*job.Backend) string {
			if first, _ := n.Job(1); first != nil && first.State != job.StatePending {
				return "is revoked"
			}
			return ""
		}
		for _, text := range []string{"elect a", "backend add", "admit", "admit"} {
			w.do(text)
		}
		if first, _ := n.Job(1); first.State != job.StateNotCommitted || !strings.Contains(first.Result.Message, "is revoked") {
			t.Errorf("revoked after MARK_RUNNING: %+v", first)
		}
		if second, _ := n.Job(2); second.State != job.StatePending {
			t.Errorf("revoked before: %+v", second)
		}
	})
}
