package job_test

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestHistoryStaysWhileAnAttemptMayCommit(t *testing.T) {
	const minute times.Millis = 60_000
	for name, c := range map[string]struct {
		state job.State
		first job.ResultCode
		now   times.Millis
		want  bool
	}{
		"unfinished":              {job.StateRunning, job.CodeResourceRejected, 999 * minute, true},
		"every attempt reported":  {job.StateCommitted, job.CodeResourceRejected, 2 * minute, false},
		"one was lost":            {job.StateCommitted, job.CodeNoTrustedResult, 62 * minute, true},
		"one was lost and sealed": {job.StateNotCommitted, job.CodeNoTrustedResult, 62 * minute, true},
		"its deadline has passed": {job.StateCommitted, job.CodeNoTrustedResult, 90 * minute, false},
		"its outcome is unknown":  {job.StateUnknown, job.CodeResourceRejected, 62 * minute, true},
	} {
		r := job.Record{
			State: c.state, Spec: job.Spec{Mutation: mutation.Create, ExecuteDeadline: times.Duration(time.Hour)},
			Dispatch: job.Dispatch{StartedAt: minute}, Attempts: []job.Attempt{{StartedAt: minute, Code: c.first}},
		}
		if got := r.NeedsHistory(c.now); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
