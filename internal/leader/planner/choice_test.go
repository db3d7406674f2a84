package planner

import (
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
	const one, many = "num_partitions=1", "num_partitions=60"
	for name, c := range map[string]struct {
		kind          indextype.Type
		set           string
		trained, rows int64
		legacy, named bool // 0.4.0 has chosen it; a person has
		target        float64
		recall        float64
		reader        readers.LanceVersion
		slowed, again bool
	}{
		"a small table stays exact":           {kind: indextype.IVFFlat, set: one, trained: 300, rows: 10_000},
		"however slow its queries get":        {kind: indextype.IVFFlat, set: one, trained: 300, rows: 10_000, slowed: true},
		"slow partitions are trained again":   {kind: indextype.IVFRQ, set: many, trained: 400_000, rows: 4_000_000, slowed: true, again: true},
		"a larger one gets codes":             {kind: indextype.IVFFlat, set: one, trained: 9000, rows: 11_000, again: true},
		"unless it is to be exact":            {kind: indextype.IVFFlat, set: one, trained: 9000, rows: 900_000, target: 1, slowed: true},
		"or a person has named the type":      {kind: indextype.IVFFlat, set: one, trained: 9000, rows: 900_000, named: true},
		"or its reader doubles their scores":  {kind: indextype.IVFFlat, set: one + " metric=cosine", trained: 9000, rows: 50_000, reader: readers.Lance(12, 0)},
		"codes were tried, and fell short":    {kind: indextype.IVFHNSWFlat, set: one, trained: 100_000, rows: 190_000},
		"they are tried at twice the size":    {kind: indextype.IVFHNSWFlat, set: one, trained: 100_000, rows: 200_000, again: true},
		"0.4.0 may have ruled them out":       {kind: indextype.IVFHNSWFlat, set: one, trained: 100_000, rows: 100_000, legacy: true, again: true},
		"one partition is still fast":         {kind: indextype.IVFRQ, set: one, trained: 20_000, rows: 250_000, legacy: true},
		"one partition has become slow":       {kind: indextype.IVFRQ, set: one, trained: 20_000, rows: 400_000, again: true},
		"several follow the table":            {kind: indextype.IVFRQ, set: many, trained: 400_000, rows: 4_000_000},
		"recall has fallen just below 0.95":   {kind: indextype.IVFRQ, set: one, trained: 20_000, rows: 90_000, recall: 0.947, again: true},
		"recall has fallen, and still is met": {kind: indextype.IVFRQ, set: one, trained: 20_000, rows: 90_000, recall: 0.951},
	} {
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		built := job.Sample{Built: true, Version: 2, Type: string(c.kind), Rows: c.trained, Recall: new(1.0), RecallError: 0.007}
		checked := built
		if checked.Built, checked.Rows = false, c.rows; c.recall != 0 {
			checked.Recall = &c.recall
		}
		if c.slowed {
			built.QueryMillis, checked.QueryMillis = 3, 30
			checked.At = times.MillisOf(now)
		}
		quality := job.Quality{Goal: indextype.Goal{Choose: !c.named, Recall: c.target}, Set: c.set, Baseline: &built, History: []job.Sample{checked, checked}}
		if !c.legacy {
			quality.ChosenRows = c.trained
		}
		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vec"}}, OldestReader: c.reader},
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
		if slices.ContainsFunc(plan.Tasks, func(c Task) bool { return c.Mutation == mutation.Replace && c.Due(now) }) != c.again {
			t.Errorf("%s: the tasks are %+v", name, plan.Tasks)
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
	plan := For(Input{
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
	})
	left := slices.DeleteFunc(plan.Tasks, func(c Task) bool { return c.Mutation != mutation.Optimize })
	if len(left) != 1 || left[0].Due(now) || left[0].State.NeedsPerson() || !left[0].State.IsRefusal() || left[0].Why.Code != reason.ExposesBug {
		t.Errorf("the optimizes are %+v", left)
	}
}
