package testcluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// A watcher sees each event once and in order, while leaders crash, hand over and come back.
func TestEventsAcrossLeaders(t *testing.T) {
	formed(t, func(t *testing.T, c *Cluster, _ *Master) {
		operator, err := c.NewClient(0, rand.New(rand.NewPCG(1, 1)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(operator.Close)
		watcher, err := c.NewClient(1, rand.New(rand.NewPCG(2, 2)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(watcher.Close)
		if err := set(t.Context(), operator, map[string]string{"admission.enabled": "true"}); err != nil {
			t.Fatal(err)
		}
		if _, err := operator.PutCatalog(t.Context(), catalog.Catalog{Name: noop, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}); err != nil {
			t.Fatal(err)
		}

		const rounds, each = 4, 10
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var seen []job.Event
		watched := make(chan error, 1)
		go func() {
			watched <- watcher.Events(ctx, 0, 0, func(e job.Event) bool {
				seen = append(seen, e)
				return len(seen) < 2*rounds*each
			})
		}()
		var want []job.Event
		for round := range rounds {
			for n := range each {
				answer, err := operator.Submit(t.Context(), jobtest.Submission(mutation.Create, noop, "s3://bucket/t", fmt.Sprint("i", round, "_", n)))
				if err != nil {
					t.Fatal(err)
				}
				if _, err := operator.Cancel(t.Context(), answer.Job.ID, api.Verb{}); err != nil {
					t.Fatal(err)
				}
				h, err := operator.History(t.Context(), answer.Job.ID)
				if err != nil {
					t.Fatal(err)
				}
				want = append(want, h.Events...)
			}
			leader, err := c.WaitLeader(time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			if round%2 == 0 {
				err = leader.Crash()
			} else {
				err = leader.Stop()
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.WaitLeader(time.Minute); err != nil {
				t.Fatal(err)
			}
			if err := leader.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-watched; err != nil || !slices.Equal(seen, want) {
			t.Errorf("%d events were seen of %d; %v", len(seen), len(want), err)
		}
	})
}
