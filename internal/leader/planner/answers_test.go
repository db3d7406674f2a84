package planner

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// withTwoSegments is a table whose index has two segments that are too large to be merged for speed.
func withTwoSegments(kind indextype.Type) Input {
	in := afterSmallWrites()
	in.Rule.Never = []string{"CLEANUP", "COMPACT"}
	d := in.Manifest
	d.Fragments = []lance.Fragment{{Rows: 19e5, Bytes: 1e9}, {ID: 1, Rows: 1e5, Bytes: 1e9}}
	d.Rows = 2e6
	d.Indexes = d.Indexes[:2]
	d.Indexes[1].Covers.RemoveRange(2, 10)
	for i := range d.Indexes {
		d.Indexes[i].Type = kind
		d.Indexes[i].Bytes = 5e8
		d.Indexes[i].CreatedAt = d.Timestamp
	}
	return in
}

func TestATextIndexIsLookedAtOnceAfterItsNewestSegment(t *testing.T) {
	optimized := func(version int64, after time.Duration) func(*Input) {
		return func(in *Input) {
			at := times.MillisOf(in.Manifest.Timestamp.Add(after))
			in.Status.Indexes = []job.IndexStatus{{Name: "x", Column: "id", OptimizedAt: at, OptimizedVersion: version}}
			in.Now = in.Now.Add(times.Day / 2)
		}
	}
	for name, c := range map[string]struct {
		kind   indextype.Type
		change func(*Input)
		want   bool
	}{
		"it is seen for the first time":    {indextype.Inverted, func(*Input) {}, true},
		"our last optimize has added one":  {indextype.Inverted, optimized(13, time.Second), true},
		"an optimize has looked since":     {indextype.Inverted, optimized(14, time.Minute), false},
		"rows were deleted after the look": {indextype.Inverted, optimized(13, 2*time.Hour), false},
		"it has no words":                  {indextype.BTree, func(*Input) {}, false},
		"a verification has found them": {indextype.Inverted, func(in *Input) {
			in.Status.Integrity.Last = job.Verification{At: times.MillisOf(in.Now), Damage: &job.Damage{Indexes: []string{"x"}}}
		}, true},
	} {
		in := withTwoSegments(c.kind)
		c.change(&in)

		tasks := For(in).Tasks

		if got := slices.ContainsFunc(tasks, func(c Task) bool { return c.Mutation == mutation.Optimize && c.Due(in.Now) }); got != c.want {
			t.Errorf("%s: %+v", name, tasks)
		}
	}
}

func TestAnIndexThatHasKeptItsNewRowsOut(t *testing.T) {
	for _, target := range []float64{0, 0.95} {
		in := withTwoSegments(indextype.IVFPQ)
		in.Manifest.Fields[0].LogicalType = "fixed_size_list:float:8"
		in.Manifest.Indexes = in.Manifest.Indexes[:1]
		in.Manifest.Indexes[0].Metric = lance.Metric("l2")
		in.CatchUp = in.Now
		if target != 0 {
			in.Rule.Indexes = []rule.Index{{Column: "id", Recall: target}}
		}
		tried := in.Now.Add(-time.Hour)
		in.Status.Backoffs = []job.Backoff{{
			Mutation: mutation.Optimize, Index: "x", Cause: job.CauseFailed, Outcome: job.OutcomeRefused, Code: reason.RecallLow, Failures: 1,
			TriedAt: times.MillisOf(tried), RetryAt: times.MillisOf(tried.Add(time.Minute)),
		}}

		tasks := For(in).Tasks

		rebuilds := slices.ContainsFunc(tasks, func(c Task) bool { return c.Mutation == mutation.Replace && c.Due(in.Now) })
		waits := slices.ContainsFunc(tasks, func(c Task) bool {
			return c.Mutation == mutation.Optimize && c.State.IsRefusal() && c.At.Time().Equal(tried.Add(job.LongestBackoff))
		})
		if rebuilds != (target != 0) || !waits {
			t.Errorf("with the target %g: %+v", target, tasks)
		}
	}
}

func TestAWorkerHearsOfTargetsAndFairMeasurements(t *testing.T) {
	built := job.Sample{Version: 2, Rows: 1000, Recall: new(0.9)}
	flattered := job.Sample{Version: 5, Rows: 2000, Unindexed: 1000, Recall: new(0.99)}
	checked := job.Sample{Version: 7, Rows: 2000, Recall: new(0.8)}
	status := &job.PlannerStatus{Indexes: []job.IndexStatus{
		{Name: "own", Column: "a", Quality: job.Quality{Baseline: &built, History: []job.Sample{flattered, checked}}},
		{Name: "kept", Column: "b"},
		{Name: "scalar", Column: "c"},
	}}
	r := &rule.Rule{Indexes: []rule.Index{{Column: "b", Recall: 0.97}}, Never: []string{mutation.Replace.String()}}

	got := Recalls(r, status, true)

	want := &backendapi.Recalls{NeverRebuild: true, Indexes: map[string]backendapi.KnownRecall{
		"own":  {Measured: []backendapi.PastRecall{{Version: 2, Recall: 0.9}, {Version: 7, Recall: 0.8}}},
		"kept": {Target: 0.97},
	}}
	if !reflect.DeepEqual(got, want) || Recalls(r, nil, false).NeverRebuild {
		t.Errorf("got %+v", got)
	}
}

func TestFragmentsThatCannotBeRewrittenKeepTheirWorkersAdvice(t *testing.T) {
	for given, want := range map[string]string{"upgrade lancemaster": "upgrade lancemaster", "": "write the table again"} {
		in := afterSmallWrites()
		in.Manifest.Indexes = nil
		in.Manifest.Fragments[0].Deleted = 20_000
		in.Status.Compaction = job.CompactionStatus{
			Settled: job.Fragments{Small: 11, ManyDeleted: 1},
			Remark:  &reason.Remark{Code: reason.NotCompactable, Parts: reason.Parts{Detail: "fragment 0 cannot be rewritten", Action: given}},
		}

		tasks := For(in).Tasks

		if !slices.ContainsFunc(tasks, func(c Task) bool { return c.State.IsRefusal() && strings.HasPrefix(c.Why.Next, want) }) {
			t.Errorf("after the advice %q: %+v", given, tasks)
		}
	}
}

func TestACompactionThatWaitedForAnOptimizeComesAgainAfterIt(t *testing.T) {
	for indexed, wantDue := range map[time.Duration]bool{-48 * time.Hour: false, -2 * time.Hour: true, time.Hour: false} {
		in := afterSmallWrites()
		in.Manifest.Fragments[0].Deleted = 20_000
		in.Manifest.Indexes[0].CreatedAt = in.Now.Add(indexed)
		in.Record = &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Compact, At: times.MillisOf(in.Now.Add(-24 * time.Hour))}}}
		in.Status.Compaction = job.CompactionStatus{
			Settled: job.Fragments{Small: 11, ManyDeleted: 1},
			Remark:  &reason.Remark{Code: reason.OtherWorkFirst, Parts: reason.Parts{Detail: "fragments stay until the next optimize"}},
		}

		tasks := For(in).Tasks

		isDue := func(c Task) bool {
			return c.Mutation == mutation.Compact && !c.Options.Routine.MergeOnly && !c.State.Stopped()
		}
		if slices.ContainsFunc(tasks, isDue) != wantDue {
			t.Errorf("with a segment from %s: %+v", indexed, tasks)
		}
	}
}
