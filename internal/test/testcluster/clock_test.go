package testcluster

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/test/long"
)

// Guard: the journal goes by the median of the clocks. The leader's own clock is days behind. The next leader must not
// take the deadline for passed, nor a job that has just closed for an old one.
func TestAWrongClockOfTheLeaderEndsAndRemovesNothingEarly(t *testing.T) {
	long.Test(t)
	const deadline = 10 * time.Minute
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		leader.SetClock(-72 * time.Hour)
		sleepUntil(time.Now().Add(3 * time.Second)) // it learns of that by the next answers of the others
		s := stage(t, c, leader, deadline)
		asked := s.client(3, leader)
		if err := set(t.Context(), asked, map[string]string{"retention.keep": "24h", "retention.interval": "1m"}); err != nil {
			t.Fatal(err)
		}
		closed, err := asked.Submit(t.Context(), jobtest.Submission(mutation.Create, noop, "s3://bucket/t", "closed"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := asked.Cancel(t.Context(), closed.Job.ID, api.Verb{}); err != nil {
			t.Fatal(err)
		}
		s.comesAlive(func() {})
		s.until("the job is sent", func() bool { return s.sent() == 1 })
		sent := time.Now()
		if err := leader.Crash(); err != nil {
			t.Fatal(err)
		}

		asked = s.client(4, s.another(leader))
		for s.seen(asked).State == job.StateRunning && time.Since(sent) < 2*deadline {
			sleepUntil(time.Now().Add(time.Second))
		}
		if took := time.Since(sent); (took - deadline).Abs() > 10*time.Second {
			t.Errorf("the job is %s after %s; its deadline is %s", s.seen(asked).State, took, deadline)
		}
		if _, err := asked.Job(t.Context(), closed.Job.ID); err != nil {
			t.Errorf("the job that closed %s ago: %v", time.Since(sent), err)
		}
	})
}
