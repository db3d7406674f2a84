package flow

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cli/exit"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

func TestAShortfallFailsOnlyIfWorkWasLeft(t *testing.T) {
	history := liveness.Space{Stored: 6e6, Live: 1e6, Expired: 5e6}
	sparse := liveness.Space{Stored: 6e6, Live: 6e6, DeletedRows: 3e6, CompactionSaves: true}
	cases := map[string]struct {
		before, after liveness.Space
		futile        bool
		message       string
		status        int
		says          string
		short         bool
	}{
		"as planned":     {before: history, after: liveness.Space{Stored: 1e6, Live: 1e6}},
		"nearly":         {before: history, after: liveness.Space{Stored: 1.1e6, Live: 1e6, Expired: 1e5}, says: "the worker's reason"},
		"postponed":      {before: history, after: liveness.Space{Stored: 5e6, Live: 1e6, Expired: 4e6}, status: exit.NotCommitted, says: "the worker's reason", short: true},
		"written":        {before: history, after: liveness.Space{Stored: 4e6, Live: 4e6}, says: "written meanwhile", short: true},
		"refused":        {before: sparse, after: sparse, message: "not compacted: why", status: exit.NotCommitted, says: "not compacted: why", short: true},
		"would not save": {before: sparse, after: sparse, message: "not compacted: why", futile: true, says: "not compacted: why", short: true},
	}
	for name, c := range cases {
		table := &ReclaimedTable{
			State: ReclaimDone, Before: &c.before, After: &c.after, Freed: c.before.Stored - c.after.Stored,
			Compacts: c.before.CompactionSaves, Remark: Remark{Message: c.message}, futile: c.futile,
			lastCleanup: &api.Job{Record: job.Record{Result: &job.Result{Message: "the worker's reason"}}},
		}
		result := ReclaimResult{Tables: []*ReclaimedTable{table}, Planned: table.planned(), Freed: table.Freed}

		table.compareWithPlan()

		if table.status != c.status || !strings.Contains(table.Message, c.says) || result.FellShort() != c.short {
			t.Errorf("%s: status %d, message %q, fell short: %t", name, table.status, table.Message, result.FellShort())
		}
	}
}
