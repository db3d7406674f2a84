package testcluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

// A store is down for two minutes, and the leader crashes meanwhile. Its jobs wait, hold up no other, and commit once.
func TestJobsOutlastAStoreAndALeader(t *testing.T) {
	long.Test(t)
	const jobs = 40
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		ctx, api := t.Context(), c.caller(t, "", c.Masters...)
		check(t, set(ctx, api, map[string]string{"admission.enabled": "true"}))
		_, err := api.PutCatalog(ctx, catalog.Catalog{Name: noop, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
		check(t, err)
		for n := range jobs { // odd ids are in the store that is down
			_, err := api.Submit(ctx, jobtest.Submission(mutation.Create, noop, fmt.Sprint("s3://bucket/t", n), "i"))
			check(t, err)
		}
		back := time.Now().Add(2 * time.Minute)
		var built sync.Map
		work := func(d *simworker.Dispatch) (time.Duration, *simworker.Report) {
			if d.JobID%2 == 1 && time.Now().Before(back) {
				return time.Second, simworker.Result(d, job.OutcomeUnreachable, nil)
			}
			if _, twice := built.Swap(d.JobID, true); twice {
				t.Errorf("job %d is built twice", d.JobID)
			}
			return time.Second, simworker.Result(d, job.OutcomeDone, map[string]int64{job.FigureRows: d.JobID})
		}
		for n := range uint16(4) {
			w, err := c.StartWorker(n, simworker.Config{Slots: 1, ShortSlots: 1, Work: work})
			check(t, err)
			defer func() { check(t, w.Stop(context.Background())) }()
			_, err = api.RegisterWorker(ctx, w.Address())
			check(t, err)
		}
		want := func(committed func(job.ID) bool) {
			t.Helper()
			for id := job.ID(1); id <= jobs; id++ {
				j, err := api.Job(ctx, id)
				check(t, err)
				done := j.State == job.StateCommitted && !j.IsOpen && j.Result.Figures.Get(job.FigureRows) == int64(id)
				if done != committed(id) || !done && j.State != job.StateRunning {
					t.Errorf("job %d is %s after %+v", id, j.State, j.Attempts)
				}
			}
		}
		await.Pass(20 * time.Second)
		want(func(id job.ID) bool { return id%2 == 0 })
		check(t, leader.Crash())
		await.Pass(time.Until(back) + 30*time.Second)
		want(func(job.ID) bool { return true })
	})
}
