package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// afterSmallWrites is a table of 45 MB, with ten appends that are indexed in two further segments.
func afterSmallWrites() Input {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	d := &lance.Dataset{
		Version: 14, Timestamp: now.Add(-time.Hour), Rows: 31_000, Fields: []lance.Field{{ParentID: -1, Name: "id", LogicalType: "int64"}},
		Fragments: []lance.Fragment{{Rows: 30_000, Bytes: 45e6}},
	}
	for id := range uint32(10) {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id + 1, Rows: 100, Bytes: 150e3})
	}
	for _, ids := range [][]uint32{{0}, {1, 2, 3, 4, 5, 6, 7, 8, 9}, {10}} {
		size := 300 * d.Fragments[ids[0]].Rows * int64(len(ids))
		d.Indexes = append(d.Indexes, lance.Index{Name: "x", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(ids...), Bytes: size})
	}
	return Input{
		Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Manifest: d, Status: &job.PlannerStatus{},
		Settings: job.NewLive().Settings(), Now: now, Evidence: Evidence{OnlyVersion: true}, // so that no cleanup is among the tasks
	}
}

func spend(in *Input, bytes int64) {
	at := times.MillisOf(in.Now.Add(-time.Minute))
	in.Status.Charges = []job.Charge{{First: at, Last: at, Written: bytes, Replaced: bytes, Indexed: bytes}}
}

func TestMergesAreInThePlanWhileTheyCanBeDone(t *testing.T) {
	const fragments, segments = "merge small fragments", "merge 2 segments of x"
	for name, c := range map[string]struct {
		change func(*Input)
		want   []string
	}{
		"both are due":          {func(*Input) {}, []string{fragments, segments}},
		"the budget is spent":   {func(in *Input) { spend(in, 70e6) }, nil},
		"the rule forbids them": {func(in *Input) { in.Rule.Never = []string{"COMPACT", "OPTIMIZE"} }, nil},
		"open handles would conflict": {func(in *Input) {
			in.Rule.OldestReader, in.Rule.Never = readers.Lance(0, 22), []string{"OPTIMIZE"}
		}, nil},
		"graphs would be built again": {func(in *Input) {
			for i := range in.Manifest.Indexes {
				in.Manifest.Indexes[i].Type = indextype.IVFHNSWSQ
				in.Manifest.Indexes[i].Bytes *= 2
			}
		}, nil},
		"a worker has left them": {func(in *Input) {
			at := times.MillisOf(in.Now.Add(-time.Minute))
			in.Record = &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Compact, At: at}}}
			in.Status.Indexes = []job.IndexStatus{{Name: "x", Column: "id", OptimizedAt: at}}
			in.Now = in.Now.Add(24 * time.Hour)
		}, nil},
	} {
		in := afterSmallWrites()
		c.change(&in)
		var got []string
		for _, task := range For(in).Tasks {
			got = append(got, task.Text)
			if s := task.Submission(job.Target{}, in.Rule); !task.Due(in.Now) || !s.Routine.MergeOnly || s.Routine.MergeFloor == 0 {
				t.Errorf("%s: %+v", name, task)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// afterBatches is a table of appends of 23 MB, which were written an hour ago. The first ones are indexed.
func afterBatches(indexed, unindexed uint32) Input {
	in := afterSmallWrites()
	d := in.Manifest
	in.Record = &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Optimize, At: times.MillisOf(in.Now.Add(-24 * time.Hour))}}}
	d.Rows, d.Fragments = 0, nil
	for id := range indexed + unindexed {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id, Rows: 7500, Bytes: 23e6})
		d.Rows += 7500
	}
	d.Indexes = d.Indexes[:1]
	d.Indexes[0].Covers.AddRange(0, uint64(indexed))
	d.Indexes[0].Bytes = 4e6 * int64(indexed)
	return in
}

func TestFragmentsAboveTheFloorAreMerged(t *testing.T) {
	const fresh, indexed = "merge new fragments before they are indexed", "merge fragments"
	idle := func(in *Input) { in.Now = in.Now.Add(idleAfter) }
	never := func(kind string) func(*Input) { return func(in *Input) { in.Rule.Never = []string{kind} } }
	merged := func(in *Input) {
		in.Record.Newest = append(in.Record.Newest, job.LatestJob{Mutation: mutation.Compact, At: times.MillisOf(in.Now.Add(-2 * time.Hour))})
	}
	for name, c := range map[string]struct {
		unindexed uint32
		change    func(*Input)
		want      string
	}{
		"new ones":                        {4, func(*Input) {}, fresh},
		"also if the budget is spent":     {4, func(in *Input) { spend(in, 900e6) }, fresh},
		"but not if they stay unindexed":  {4, never("OPTIMIZE"), ""},
		"nor twice before an optimize":    {4, merged, ""},
		"nor in a table that is new here": {4, func(in *Input) { in.Record = nil }, ""},
		"unless a run asks":               {4, func(in *Input) { in.Record = nil; in.CatchUp = in.Now }, fresh},
		"nor after an update of all rows": {4, func(in *Input) { in.Manifest.Indexes[0].Covers.Clear() }, ""},
		"nor without an index":            {4, func(in *Input) { in.Manifest.Indexes = nil }, ""},
		"nor if the old files stay":       {4, never("CLEANUP"), ""},
		"indexed ones":                    {0, func(*Input) {}, indexed},
		"only within the budget":          {0, func(in *Input) { spend(in, 100e6) }, ""},
		"and not for an idle handle":      {0, idle, ""},
		"unless it is refreshed":          {0, func(in *Input) { idle(in); in.Rule.FreshHandles = true }, indexed},
	} {
		in := afterBatches(29, c.unindexed)
		c.change(&in)
		got := ""
		if tasks := For(in).Tasks; len(tasks) > 0 && tasks[0].Mutation == mutation.Compact {
			got = tasks[0].Text
			routine := tasks[0].Options.Routine
			if !tasks[0].Due(in.Now) || !routine.MergeOnly || routine.MergeRoom < 92e6 || (routine.MergeFloor == 0) != (got == fresh) {
				t.Errorf("%s: %+v", name, tasks[0])
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// The leader sets its timer by the plan, and an idle table gets no other.
func TestAMergeIsPlannedDuringItsPause(t *testing.T) {
	in := afterSmallWrites()
	in.Manifest.Timestamp = in.Now.Add(-time.Minute)
	last := in.Now.Add(-2 * time.Minute)
	in.Record = &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Compact, At: times.MillisOf(last)}}}
	if first := For(in).Tasks[0]; first.Mutation != mutation.Compact || first.At != times.MillisOf(last.Add(time.Hour)) {
		t.Errorf("got %+v", first)
	}
}

func TestAnIndexThatIsProbedWholeIsMergedOnceItsTableIsIdle(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Input)
		merged bool
	}{
		"one partition":        {func(*Input) {}, true},
		"many partitions":      {func(in *Input) { in.Status.Indexes[0].Quality.Set = "num_partitions=12" }, false},
		"few rows":             {func(in *Input) { in.Manifest.Fragments[0].Rows = 30_000 }, false},
		"the budget is spent":  {func(in *Input) { spend(in, 65e6) }, false},
		"a worker has left it": {func(in *Input) { in.Status.Indexes[0].OptimizedAt = times.MillisOf(in.Now.Add(idleAfter)) }, false},
	} {
		in := afterSmallWrites()
		in.Manifest.Fragments = []lance.Fragment{{Rows: 100_000, Bytes: 45e6}, in.Manifest.Fragments[1]}
		in.Manifest.Indexes = in.Manifest.Indexes[:2]
		in.Status.Indexes = []job.IndexStatus{{Name: "x", Column: "id", Quality: job.Quality{Set: "metric=l2 num_partitions=1"}}}
		in.CatchUp = in.Now
		c.change(&in)
		merged := slices.ContainsFunc(For(in).Tasks, func(task Task) bool {
			return task.Options.Routine.MergeOnly && task.Options.Routine.MergeRoom > 0 && task.At == times.MillisOf(in.Manifest.Timestamp.Add(idleAfter))
		})
		if merged != c.merged {
			t.Errorf("%s: got %+v", name, For(in).Tasks)
		}
	}
}

func TestALargeRewriteForFewDeletesComesLast(t *testing.T) {
	for _, c := range []struct {
		deleted, spent int64
		want           string
	}{
		{3600, 0, "compact 1 fragment with many deleted rows"},
		{3600, 3e6, "merge small fragments"},
		{15_000, 3e6, "compact 1 fragment with many deleted rows"},
	} {
		in := afterSmallWrites()
		in.Manifest.Fragments[0].Deleted = c.deleted
		in.Manifest.Rows -= c.deleted
		spend(&in, c.spent)
		if first := For(in).Tasks[0]; first.Text != c.want || !first.Due(in.Now) {
			t.Errorf("with %d deleted rows after %d bytes: %+v", c.deleted, c.spent, first)
		}
	}
}

func TestMergesDoNotSlowTheIndexingOfNewRows(t *testing.T) {
	for bytes, waits := range map[int64]bool{1e6: false, 5e6: true} {
		in := afterSmallWrites()
		in.Manifest.Fragments = append(in.Manifest.Fragments, lance.Fragment{ID: 11, Rows: 2000, Bytes: 3e6})
		in.Manifest.Rows += 2000
		spend(&in, 70e6)
		in.Status.Charges[0].First = times.MillisOf(in.Now.Add(-72 * time.Hour))
		in.Status.OptimizeBytes = bytes
		if first := For(in).Tasks[0]; first.Mutation != mutation.Optimize || first.Due(in.Now) == waits {
			t.Errorf("if an optimize writes %d bytes: %+v", bytes, first)
		}
	}
}

// Or a table that is merged each hour would never have its deleted rows dropped.
func TestAMergeDoesNotRestartTheWaitOfACompaction(t *testing.T) {
	before := &job.PlannerStatus{Compaction: job.CompactionStatus{NeededSince: 5}}
	after := before.After(&job.Record{
		State: job.StateCommitted, Spec: job.Spec{Mutation: mutation.Compact, Options: job.Options{Routine: job.Routine{MergeFloor: 1, MergeOnly: true}}},
		Result: &job.Result{At: 9, Work: job.Work{Amount: 8}, Figures: job.Figures{{Name: job.FigureBytesWritten, Value: 1}}},
	}, job.CurrentLevel, time.Minute)
	if after.Compaction != before.Compaction || len(after.Charges) != 1 {
		t.Errorf("got %+v", after)
	}
}
