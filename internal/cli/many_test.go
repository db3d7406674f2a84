package cli

import (
	"encoding/json"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/cli/flow"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/await"
)

// With --wait, a pattern gets through a quota of one job, also if the job of somebody else fills it at first.
func TestPatternWaitsForTheQuota(t *testing.T) {
	s := withTables(t, "a", "b", "c", "other/x")
	s.happen(t, "worker")
	s.must(t, "settings set admission.max_unresolved_global=1")
	s.must(t, "table cleanup local/other/x")
	var command sync.WaitGroup
	defer command.Wait()
	command.Go(func() {
		status, out, errs := s.lancemaster(t, "table", "cleanup", "local/*", "--wait", "-o", "json")
		var got flow.BatchResult
		if err := json.Unmarshal([]byte(out), &got); err != nil || status != exit.NotCommitted || len(got.Tables) != 3 {
			t.Errorf("exit status %d, %v: %s%s", status, err, out, errs)
		}
		for i, table := range got.Tables {
			if table.Job == nil || table.Job.ID != job.ID(i+2) || table.Job.State != job.StateNotCommitted {
				t.Errorf("%s: %+v", table.Table, table.Submitted)
			}
		}
	})
	for id := 1; id <= 4; id++ {
		await.Until(t, time.Minute, "the next job", func() bool {
			status, _, _ := s.lancemaster(t, "job", "cancel", strconv.Itoa(id))
			return status == exit.OK
		})
	}
}
