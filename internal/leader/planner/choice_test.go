package planner

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestWhenAnIndexIsChosenAgain(t *testing.T) {
	const one, many = "num_partitions=1 target_partition_size=1073741824", "num_partitions=60 target_partition_size=4096"
	const splittable = "num_partitions=1 target_partition_size=20000" // as earlier releases chose it
	const flat, codes = indextype.IVFFlat, indextype.IVFRQ
	const exact, same, bounded = "exact", "100%", "25%"
	for name, c := range map[string]struct {
		kind                indextype.Type
		set                 string
		trained, rows       int64
		named, unfiltered   bool // a person has named the type; the rule says so
		asked               rule.Index
		recall, underFilter float64
		reader              readers.LanceVersion
		slowed              bool
		want                string // the size bound of the rebuild, if there is one
	}{
		"an exact index stays":                {kind: flat, set: one, trained: 300, rows: 9_000_000, slowed: true},
		"also beyond a bound that it has met": {kind: flat, set: one, trained: 300, rows: 900_000, asked: rule.Index{MaxSize: 2e6}},
		"until its owner sets a lower one":    {kind: flat, set: one, trained: 9000, rows: 9000, asked: rule.Index{MaxSize: 2e6}, want: "2MB"},
		"or a share":                          {kind: flat, set: one, trained: 20, rows: 9000, asked: rule.Index{MaxShare: 0.25}, want: bounded},
		"which a compressed one has met":      {kind: codes, set: one, trained: 9000, rows: 9000, asked: rule.Index{MaxShare: 0.25}},
		"a named reader allows a graph":       {kind: flat, set: one, trained: 9000, rows: 200_000, reader: readers.Lance(12, 0), want: exact},
		"unless it is too old for one":        {kind: flat, set: one, trained: 9000, rows: 200_000, reader: readers.Lance(10, 0)},
		"without filters, partitions pay":     {kind: flat, set: one, trained: 9000, rows: 200_000, unfiltered: true, want: exact},
		"its application has split it":        {kind: flat, set: one, trained: 9000, rows: 9000, underFilter: 0.7, want: exact},
		"an old choice would soon be split":   {kind: flat, set: splittable, trained: 9000, rows: 18_000, want: exact},
		"but not yet":                         {kind: flat, set: splittable, trained: 9000, rows: 17_000},
		"and a compressed one stays so":       {kind: codes, set: splittable, trained: 20_000, rows: 40_000, want: same},
		"a person has named the type":         {kind: flat, set: splittable, trained: 9000, rows: 900_000, named: true},
		"many compressed partitions stay":     {kind: codes, set: many, trained: 400_000, rows: 4_000_000, underFilter: 0.7},
		"slow ones are trained again":         {kind: codes, set: many, trained: 400_000, rows: 4_000_000, slowed: true, want: same},
		"recall has fallen just below 0.95":   {kind: codes, set: one, trained: 20_000, rows: 90_000, recall: 0.947, want: same},
		"recall has fallen, and still is met": {kind: codes, set: one, trained: 20_000, rows: 90_000, recall: 0.951},
		"the owner asks for a higher one":     {kind: codes, set: one, trained: 9000, rows: 9000, recall: 0.96, asked: rule.Index{Recall: 0.99}, want: exact},
	} {
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		built := job.Sample{Built: true, Version: 2, Type: string(c.kind), Rows: c.trained, Bytes: 3080 * c.trained, Recall: new(1.0), RecallError: 0.007}
		checked := built
		checked.Built = false
		checked.Rows, checked.Bytes = c.rows, 3080*c.rows
		checked.Recall = new(cmp.Or(c.recall, 1))
		checked.FilteredRecall = new(cmp.Or(c.underFilter, 1))
		if c.slowed {
			built.QueryMillis, checked.QueryMillis = 3, 30
			checked.At = times.MillisOf(now)
		}
		quality := job.Quality{Goal: indextype.Goal{Choose: !c.named}, Set: c.set, Baseline: &built, History: []job.Sample{checked, checked}}
		quality.ChosenRows = c.trained
		quality.BuiltFor = indextype.DefaultRecall
		if c.unfiltered {
			quality.Unfiltered = indextype.UnfilteredStated
		}
		c.asked.Column = "vec"
		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", Indexes: []rule.Index{c.asked}, OldestReader: c.reader, Unfiltered: c.unfiltered},
			Manifest: &lance.Dataset{
				Version: 3, Rows: c.rows, Fragments: []lance.Fragment{{Rows: c.rows}},
				Fields:  []lance.Field{{ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:768"}},
				Indexes: []lance.Index{{Name: "vec_idx", Type: c.kind, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0), DatasetVersion: 1}},
			},
			Status: &job.PlannerStatus{Indexes: []job.IndexStatus{
				{Name: "vec_idx", Column: "vec", TrainedAt: times.MillisOf(now), TrainedRows: c.trained, Quality: quality},
			}},
			Settings: job.NewLive().Settings(), Now: now,
		})
		var got string
		for _, task := range plan.Tasks {
			if task.Mutation == mutation.Replace && task.Due(now) {
				got = cmp.Or(task.build.Bound().String(), exact)
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, and the tasks are %+v", name, got, plan.Tasks)
		}
	}
}

func TestAChoiceThatARestoreBringsBackIsStillOurs(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	first := job.Sample{Built: true, Type: "IVF_FLAT", Rows: 5000}
	second := job.Sample{Built: true, Type: "IVF_RQ", Rows: 20_000, Version: 5, At: times.MillisOf(now.Add(-time.Hour))}
	for name, c := range map[string]struct {
		kind indextype.Type
		age  time.Duration
		ours bool
	}{
		"our first index":            {indextype.IVFFlat, 2 * time.Hour, true},
		"the application's old one":  {indextype.IVFPQ, 2 * time.Hour, false},
		"its build on an old handle": {indextype.IVFFlat, time.Minute, false},
	} {
		quality := job.Quality{Goal: indextype.Goal{Choose: true}, ChosenRows: second.Rows, Baseline: &second, History: []job.Sample{first, second}}
		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}}},
			Manifest: &lance.Dataset{
				Version: 6, Rows: 5000, Fragments: []lance.Fragment{{Rows: 5000}},
				Fields:      []lance.Field{{ParentID: -1, Name: "vec", LogicalType: "fixed_size_list:float:768"}},
				Indexes:     []lance.Index{{Name: "vec_idx", Type: c.kind, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0), DatasetVersion: 1, CreatedAt: now.Add(-c.age)}},
				Definitions: map[string]lance.Definition{"vec_idx": {Type: c.kind, Set: []string{"metric=l2"}}},
			},
			Status:   &job.PlannerStatus{Indexes: []job.IndexStatus{{Name: "vec_idx", Column: "vec", Type: "IVF_RQ", Set: []string{"metric=l2"}, Quality: quality}}},
			Settings: job.NewLive().Settings(), Now: now,
		})
		if q := plan.Status.Index("vec_idx").Quality; q.Goal.Choose != c.ours || c.ours && q.ChosenRows != first.Rows {
			t.Errorf("%s: the quality is %+v", name, q)
		}
	}
}

func TestWithoutASafeScalarIndexATableIsOnlyDegraded(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	bloom := lance.Index{Name: "id_idx", Type: indextype.BloomFilter, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0), DatasetVersion: 1}
	refused := job.Backoff{
		Mutation: mutation.Create, Index: "id_idx", Cause: job.CauseFailed, Outcome: job.OutcomeRefused, Code: reason.ReaderTooOld,
		Message: "NULLs", Failures: 5, RetryAt: times.MillisOf(now.Add(time.Hour)),
	}
	for name, c := range map[string]struct {
		reader   readers.LanceVersion
		indexes  []lance.Index
		backoffs []job.Backoff
		says     string
	}{
		"no type is safe":       {reader: readers.Lance(1, 0), says: "BTREE"},
		"0.5.0 has chosen one":  {reader: readers.Lance(1, 0), indexes: []lance.Index{bloom}, says: "lancemaster index drop lake/t id_idx"},
		"the worker found none": {reader: readers.Lance(9, 0), backoffs: []job.Backoff{refused}, says: "NULLs"},
	} {
		plan := For(Input{
			Table: "lake/t",
			Rule:  &rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}, OldestReader: c.reader},
			Manifest: &lance.Dataset{
				Version: 3, Rows: 10_000, Fragments: []lance.Fragment{{Rows: 5000}, {ID: 1, Rows: 5000}},
				Fields: []lance.Field{{ParentID: -1, Name: "id", LogicalType: "string"}}, Indexes: c.indexes,
			},
			Status:   &job.PlannerStatus{Backoffs: c.backoffs},
			Settings: job.NewLive().Settings(), Now: now,
		})
		left := slices.DeleteFunc(plan.Tasks, func(c Task) bool { return !c.State.IsRefusal() })
		if len(left) != 1 || left[0].State.NeedsPerson() || !strings.Contains(left[0].Waits, c.says) {
			t.Errorf("%s: the refused tasks are %+v", name, left)
		}
	}
}

func TestAnIndexThatAwaitsAnUpgradeIsNotTriedInEachRun(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	refused := job.Backoff{
		Mutation: mutation.Optimize, Index: "text_idx", Cause: job.CauseFailed, Outcome: job.OutcomeRefused, Code: reason.ExposesBug,
		Message: "partial upserts", Failures: 1, TriedAt: times.MillisOf(now.Add(-time.Minute)), RetryAt: times.MillisOf(now.Add(time.Minute)),
	}
	in := Input{
		Table: "lake/t",
		Rule:  &rule.Rule{Tables: "lake/t"},
		Manifest: &lance.Dataset{
			Version: 3, Rows: 10_000, Fragments: []lance.Fragment{{Rows: 5000}, {ID: 1, Rows: 5000}},
			Fields:  []lance.Field{{ParentID: -1, Name: "text", LogicalType: "string"}},
			Indexes: []lance.Index{{Name: "text_idx", Type: indextype.Inverted, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0), DatasetVersion: 1}},
		},
		Status: &job.PlannerStatus{
			Backoffs: []job.Backoff{refused},
			Indexes:  []job.IndexStatus{{Name: "text_idx", Column: "text", OptimizedAt: times.MillisOf(now)}},
		},
		Settings: job.NewLive().Settings(), Now: now, Evidence: Evidence{CatchUp: now},
	}
	isOther := func(c Task) bool { return c.Mutation != mutation.Optimize }
	left := slices.DeleteFunc(For(in).Tasks, isOther)
	if len(left) != 1 || left[0].Due(now) || left[0].State.NeedsPerson() || !left[0].State.IsRefusal() || left[0].Why.Code != reason.ExposesBug {
		t.Errorf("the optimizes are %+v", left)
	}

	in.Written = now.Add(-time.Second) // it may be the upsert that doubles hits
	in.Status.Indexes[0].OptimizedAt = 0
	if left := slices.DeleteFunc(For(in).Tasks, isOther); len(left) != 1 || !left[0].Due(now) {
		t.Errorf("after a write, the optimizes are %+v", left)
	}
}
