package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestNewRowsHaveATurnBetweenTwoErasures(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) times.Millis { return times.MillisOf(now.Add(-d)) }
	erasure := &job.Record{
		State: job.StateCommitted, CreatedAt: ago(2 * time.Hour), Spec: job.Spec{Mutation: mutation.Compact, Options: job.Options{Erase: true}},
		Result: &job.Result{At: ago(time.Hour), Figures: job.Figures{{Name: job.FigureBytesWritten, Value: 1e9}}},
	}
	forCleanup := func(c Task) bool { return c.Mutation == mutation.Cleanup || c.Mutation == mutation.Verify }
	for optimized, want := range map[time.Duration]mutation.Kind{3 * time.Hour: mutation.Optimize, time.Hour / 2: mutation.Compact} {
		status := (&job.PlannerStatus{OptimizeBytes: 20e6}).After(erasure, job.CurrentLevel, time.Minute)
		status.Indexes = []job.IndexStatus{{Name: "id_idx", Column: "id", OptimizedAt: ago(optimized)}}
		status.Erasure.Since = ago(25 * times.Day)
		status.Erasure.Unwritten = status.Erasure.Since
		plan := For(Input{
			Rule:     &rule.Rule{Tables: "lake/t", EraseWithin: times.Duration(30 * times.Day), FreshHandles: true},
			Settings: job.NewLive().Settings(), Now: now, Status: status,
			Manifest: &lance.Dataset{
				Version: 9, Rows: 11_000, Fields: []lance.Field{{Name: "id", ParentID: -1}},
				Fragments: []lance.Fragment{{Rows: 10_000, Bytes: 50e6}, {ID: 1, Rows: 1000, Bytes: 5e6}},
				Indexes:   []lance.Index{{Name: "id_idx", FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)}},
			},
		})
		if due := slices.DeleteFunc(Candidates(plan.Tasks, now), forCleanup); due[0].Mutation != want {
			t.Errorf("%s after an optimize, the tasks are %+v", optimized, plan.Tasks)
		}
	}
}
