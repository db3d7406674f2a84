package api

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestOnlyTheSameTaskMakesUpForAFailure(t *testing.T) {
	ordinary := job.Spec{Mutation: mutation.Compact}
	erasure := job.Spec{Mutation: mutation.Compact, Options: job.Options{Erase: true}}
	optimize := job.Spec{Mutation: mutation.Optimize}
	ended := func(spec job.Spec, state job.State, at times.Millis) *job.Record {
		return &job.Record{Spec: spec, State: state, CreatedAt: at, Result: &job.Result{At: at}}
	}
	for name, c := range map[string]struct {
		failed, succeeded job.Spec
		status            job.PlannerStatus
		want              int
	}{
		"the same":                     {erasure, erasure, job.PlannerStatus{}, 0},
		"an ordinary compaction":       {erasure, ordinary, job.PlannerStatus{}, 1},
		"a rebuild":                    {optimize, job.Spec{Mutation: mutation.Replace}, job.PlannerStatus{}, 0},
		"a drop":                       {optimize, job.Spec{Mutation: mutation.Drop}, job.PlannerStatus{}, 0},
		"a check":                      {optimize, job.Spec{Mutation: mutation.Check}, job.PlannerStatus{}, 1},
		"an erasure that is forgotten": {erasure, ordinary, job.PlannerStatus{Erasure: job.ErasureStatus{RewrittenAt: 2}}, 0},
		"the task still backs off":     {ordinary, erasure, job.PlannerStatus{Backoffs: []job.Backoff{{Mutation: mutation.Compact, TriedAt: 1}}}, 1},
	} {
		jobs := []*job.Record{ended(c.succeeded, job.StateCommitted, 3), ended(c.failed, job.StateNotCommitted, 1)}
		if got := unresolvedFailures(jobs, func(job.TableKey) *job.PlannerStatus { return &c.status }); len(got) != c.want {
			t.Errorf("%s: %d failures are left", name, len(got))
		}
	}
}
