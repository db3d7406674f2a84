package testcluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// Clients that wait for a job at a follower do not hold up the short calls of others there.
func TestWaitingClientsHoldUpNobody(t *testing.T) {
	const crowd = 300 // more than a follower passes on at a time
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		follower := c.Masters[0]
		if follower == leader {
			follower = c.Masters[1]
		}
		api := c.clientOf(t, 0, follower, "")
		if err := set(t.Context(), api, map[string]string{"admission.enabled": "true"}); err != nil {
			t.Fatal(err)
		}
		if _, err := api.PutCatalog(t.Context(), catalog.Catalog{Name: noop, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}); err != nil {
			t.Fatal(err)
		}
		answer, err := api.Submit(t.Context(), jobtest.Submission(mutation.Create, noop, "s3://bucket/t", "i"))
		if err != nil {
			t.Fatal(err)
		}
		id := answer.Job.ID

		ctx, cancel := context.WithCancel(t.Context())
		var waiting sync.WaitGroup
		defer waiting.Wait()
		defer cancel()
		for range crowd {
			waiting.Go(func() { _, _ = api.WaitJob(ctx, id, answer.Job.Revision, time.Minute) }) // it is given up
		}
		sleepUntil(time.Now().Add(5 * time.Second))
		if _, err := api.Job(t.Context(), id); err != nil {
			t.Error(err)
		}
		if _, err := api.Jobs(t.Context(), nil); err != nil {
			t.Error(err)
		}
	})
}
