package job_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestARulesSuccessesOutlastTheNextOnes(t *testing.T) {
	const erasure, cleanup, all = 1, 2, 100
	for level, want := range map[int32]int{job.HistoryLevel - 1: 2, job.HistoryLevel: job.KeptSuccesses + 3} {
		s := jobtest.FormedAt(level)
		for id := job.ID(1); id <= all; id++ {
			r := &job.Record{ID: id, Creator: job.ActorSystem, State: job.StateCommitted, Result: &job.Result{}, ClosedAt: times.Millis(id)}
			r.Target.Locator = "s3://lake/t.lance"
			r.Refresh.State = job.RefreshDone
			r.Spec.Mutation = mutation.Compact
			r.Spec.Erase = id == erasure
			if id == cleanup {
				r.Spec.Mutation = mutation.Cleanup
			}
			s.Write(job.CountMaintenance(s, job.Complete{}, job.Change{Jobs: []job.JobChange{{New: r, Event: &job.Event{}}}}))
		}

		if kept := len(s.All()); kept != want || s.Job(cleanup) == nil || s.Job(all) == nil {
			t.Errorf("level %d keeps %d jobs, want %d", level, kept, want)
		}
		if level == job.HistoryLevel && (s.Job(erasure) == nil || s.Job(all-job.KeptSuccesses) == nil) {
			t.Error("the erasure is gone, or one of the newest compactions")
		}
	}
}
