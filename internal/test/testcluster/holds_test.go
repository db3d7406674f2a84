package testcluster

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/client"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/long"
	"github.com/lancemaster/lancemaster/internal/test/simworker"
)

// storeWithTable starts a store with the table t, outside of virtual time. An idle connection to it would stop that time.
func storeWithTable(t *testing.T) {
	t.Helper()
	store := s3test.NewServer(t)
	front := httptest.NewUnstartedServer(store.Config.Handler)
	front.Config.SetKeepAlivesEnabled(false)
	front.Config.ReadHeaderTimeout = 2 * time.Second // for one whose request was cancelled while it was being made
	front.Start()
	t.Cleanup(front.Close)
	store.Put("db/t.lance/_versions/"+lancetest.V2Name(1), lancetest.File(lancetest.OneColumn(), nil))
	for name, value := range map[string]string{
		"AWS_ENDPOINT": front.URL, "AWS_ALLOW_HTTP": "true", "AWS_ACCESS_KEY_ID": "someone", "AWS_SECRET_ACCESS_KEY": s3test.Secret, "AWS_REGION": "eu-west-1",
	} {
		t.Setenv(name, value)
	}
}

// renewFor renews hold h as its holder does, and returns the last answer. Only its end fails the test.
func renewFor(t *testing.T, masters *client.Client, d time.Duration) (last api.HoldState) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		await.Pass(hold.Renewal)
		state, err := masters.RenewHold(t.Context(), "h")
		if p, _ := errors.AsType[*api.Problem](err); p != nil && p.Code == refuse.CodeNotFound {
			t.Fatal(err)
		} else if err == nil {
			last = state
		}
	}
	return last
}

// A compaction has its permit when the hold is taken, and the leader crashes meanwhile. The next one is submitted under the hold.
func TestAHoldAwaitsACommitSurvivesItsLeaderAndEndsWithItsHolder(t *testing.T) {
	long.Test(t)
	storeWithTable(t)
	formed(t, func(t *testing.T, c *Cluster, leader *Master) {
		ctx, masters := t.Context(), c.caller(t, "", c.Masters...)
		check(t, set(ctx, masters, map[string]string{"admission.enabled": "true"}))
		_, err := masters.PutCatalog(ctx, catalog.Catalog{Name: "lake", Root: "s3://lake/db", Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
		check(t, err)
		var started atomic.Int32
		w, err := c.StartWorker(0, simworker.Config{Slots: 1, ShortSlots: 1, CommitsEarly: true, Work: func(d *simworker.Dispatch) (time.Duration, *simworker.Report) {
			started.Add(1)
			return 2 * time.Minute, simworker.Result(d, job.OutcomeDone, nil)
		}})
		check(t, err)
		defer func() { check(t, w.Stop(context.Background())) }()
		_, err = masters.RegisterWorker(ctx, w.Address())
		check(t, err)
		compact := func() {
			_, err := masters.Submit(ctx, intake.Submission{Mutation: mutation.Compact, Table: "lake/t"})
			check(t, err)
		}
		compact()
		await.Pass(10 * time.Second)

		state, err := masters.TakeHold(ctx, api.NewHold{ID: "h", Holder: "spark", Tables: []string{"lake/t*"}})
		check(t, err)
		if state.Granted || !strings.Contains(state.WaitsFor, "job 1") {
			t.Fatalf("beside a compaction, the hold is %+v", state)
		}
		await.Pass(hold.Term - 2*time.Second) // the new leader gives it a full term
		check(t, leader.Crash())
		if state = renewFor(t, masters, time.Minute); state.Granted || state.ID != "h" {
			t.Fatalf("after the failover, the hold is %+v", state)
		}
		if state = renewFor(t, masters, time.Minute); !state.Granted {
			t.Fatalf("after the compaction, the hold is %+v", state)
		}

		compact()
		before, err := masters.Cluster(ctx)
		check(t, err)
		renewFor(t, masters, 5*time.Minute)
		after, err := masters.Cluster(ctx)
		check(t, err)
		if entries := after.Node.AppliedIndex - before.Node.AppliedIndex; entries > 10 {
			t.Errorf("60 renewals have made %d entries", entries)
		}
		await.Pass(hold.Term - 2*time.Second)
		waiting, err := masters.Job(ctx, 2)
		check(t, err)
		if started.Load() != 1 || waiting.Why.Code != reason.TableHeld || !strings.Contains(waiting.Why.Detail, "spark") {
			t.Fatalf("under the hold, %d jobs have started, and job 2 is %s: %v", started.Load(), waiting.State, waiting.Why)
		}

		await.Pass(4 * time.Second)
		holds, err := masters.Holds(ctx)
		check(t, err)
		await.Pass(time.Second) // the search for clones repeats its first request, which the store refuses for its virtual date
		if len(holds.Holds) > 0 || started.Load() != 2 {
			t.Errorf("after the holder's death, the holds are %v, and %d jobs have started", holds, started.Load())
		}
	})
}
