package scheduler

import (
	"fmt"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

func TestDemandLeavesOutAStoreThatWorkersCannotReach(t *testing.T) {
	failed := time.Unix(1_000_000, 0)
	rec := &job.Record{
		State: job.StateRunning, Target: job.Target{Catalog: "lake", Locator: "s3://down/t.lance"},
		Attempts: []job.Attempt{{StartedAt: times.MillisOf(failed), EndedAt: times.MillisOf(failed), Code: job.CodeResourceRejected, Outcome: job.OutcomeUnreachable}},
	}
	for after, want := range map[time.Duration]float64{time.Minute: 4, OutageTTL: 8} {
		d := demand{now: failed.Add(after), down: map[bucketKey]bool{}, work: map[string]tableWork{}}
		d.findOutages([]*job.Record{rec})
		for i := range 4 {
			d.add("lake", fmt.Sprint("s3://down/", i), workers.Build, time.Hour)
			d.add("lake", fmt.Sprint("s3://up/", i), workers.Build, time.Hour)
		}
		if got := d.workers(); got != want {
			t.Errorf("%s after the failure %v workers are wanted, not %v", after, got, want)
		}
	}
}
