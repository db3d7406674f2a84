package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// spent is a table of 10,000 indexed rows in 2 MB, with an index of 1 MB, after jobs that replaced what they wrote.
type spent struct {
	segments         []int64 // beside the first
	added            int64   // rows, by earlier optimizes
	newRows          int64   // in 60 fragments of 10 kB
	indexed, lastJob int64   // bytes
}

func (s spent) waits(m job.Mutation) bool {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	d := &lance.Dataset{
		Version: 1, Timestamp: now, Rows: 10_000 + s.newRows, Fields: []lance.Field{{ParentID: -1, Name: "id", LogicalType: "int64"}},
		Fragments: []lance.Fragment{{Rows: 10_000, Bytes: 2e6}},
		Indexes:   []lance.Index{{Name: "x", Type: job.IndexBTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0), Bytes: 1e6}},
	}
	for id := range uint32(60) {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id + 1, Rows: s.newRows / 60, Bytes: 1e4})
	}
	for _, bytes := range s.segments {
		d.Indexes = append(d.Indexes, lance.Index{Name: "x", Type: job.IndexBTree, FieldIDs: []int32{0}, Covers: roaring.New(), Bytes: bytes})
	}
	at := job.MillisOf(now.Add(-time.Hour))
	plan := For(Input{
		Rule: &job.Rule{Tables: "lake/t"}, Manifest: d, Settings: job.NewLive().Settings(), Level: job.CurrentLevel, Now: now,
		Status: &job.TableStatus{
			Indexes:       []job.IndexStatus{{Name: "x", Column: "id", TrainedAt: at, TrainedRows: 1, AddedRows: s.added}},
			Charges:       []job.Charge{{First: at, Last: at, Written: s.indexed, Replaced: s.indexed, Indexed: s.indexed}},
			OptimizeBytes: s.lastJob,
		},
	})
	return plan.Tasks[slices.IndexFunc(plan.Tasks, func(c Chore) bool { return c.Mutation == m })].Waits == waitsForSpace
}

// A cleanup that began at minute 100 and keeps an hour has removed what was replaced before minute 40.
func TestAChargeLastsAsLongAsTheReplacedFiles(t *testing.T) {
	minute := func(n int) time.Time { return time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC) }
	for _, c := range []struct {
		name                  string
		began, ended, written int
		lasts                 bool
	}{
		{"the job ended before", 10, 39, 90, false},
		{"it only began before", 10, 41, 90, true},
		{"it committed before, and nothing is left for another cleanup", 10, 41, 39, false},
		{"it came later, and its commit was not read yet", 101, 102, 39, true},
	} {
		cleanup := job.CareJob{Mutation: job.MutationCleanup, At: job.MillisOf(minute(105))}
		compaction := &job.Record{
			Spec: job.Spec{Mutation: job.MutationCompact}, Dispatch: job.Dispatch{StartedAt: job.MillisOf(minute(c.began))},
			Result: &job.Result{At: job.MillisOf(minute(c.ended)), Figures: job.Figures{{Name: job.FigureBytesWritten, Value: 1}}},
		}
		plan := For(Input{
			Rule: &job.Rule{Tables: "lake/t", KeepVersions: job.Duration(time.Hour)}, Settings: job.NewLive().Settings(), Level: job.CurrentLevel,
			Manifest: &lance.Dataset{Version: 9, Timestamp: minute(c.written)}, Care: &job.Care{Newest: []job.CareJob{cleanup}}, Now: minute(110),
			Status: (&job.TableStatus{CleanupBegan: job.MillisOf(minute(100))}).After(compaction, time.Minute),
		})
		if lasts := len(plan.Status.Charges) > 0; lasts != c.lasts {
			t.Errorf("%s: lasts is %v", c.name, lasts)
		}
	}
}

// The table's budget is 3.6 MB, of which optimize may use nine tenths.
func TestWhatWaitsForSpace(t *testing.T) {
	for _, c := range []struct {
		name     string
		mutation job.Mutation
		table    spent
		waits    bool
	}{
		{"an index of one segment fits", job.MutationOptimize, spent{added: 1, newRows: 600, indexed: 2e6, lastJob: 1e6}, false},
		{"it does not with the new rows", job.MutationOptimize, spent{added: 1, newRows: 3000, indexed: 2e6, lastJob: 1e6}, true},
		{"nor after a job on a small index", job.MutationOptimize, spent{added: 1, newRows: 600, indexed: 3e6, lastJob: 1e4}, true},
		{"one that was just built may get a small segment", job.MutationOptimize, spent{newRows: 600, indexed: 3e6, lastJob: 1e4}, false},
		{"small segments fit", job.MutationOptimize, spent{segments: []int64{1e4}, added: 1, newRows: 600, indexed: 3e6, lastJob: 1e4}, false},
		{"those with a codebook do not", job.MutationOptimize, spent{segments: []int64{4e5}, added: 1, newRows: 600, indexed: 33e5, lastJob: 1e4}, true},
		{"a small compaction fits", job.MutationCompact, spent{added: 1, newRows: 600, indexed: 2e6, lastJob: 1e6}, false},
		{"but not past the budget", job.MutationCompact, spent{added: 1, newRows: 600, indexed: 32e5, lastJob: 1e6}, true},
	} {
		if got := c.table.waits(c.mutation); got != c.waits {
			t.Errorf("%s: waits is %v", c.name, got)
		}
	}
}
