package planner

import (
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// spent is a table of 10,000 indexed rows in 200 MB, with an index of 100 MB, after optimizes that replaced what they wrote.
type spent struct {
	newRows       int64 // in 60 fragments of 1 MB
	earlier, last int64 // bytes that they wrote
	forecast      int64 // by the last one
}

func (s spent) waits(m mutation.Kind) bool { return s.waitsWith(m, func(*Input) {}) }

func (s spent) waitsWith(m mutation.Kind, change func(*Input)) bool {
	return s.task(m, change).Why.Detail == waitsForSpace
}

func (s spent) task(m mutation.Kind, change func(*Input)) Task {
	in := s.input()
	change(&in)
	return taskOf(For(in), m)
}

func (s spent) input() Input {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	d := &lance.Dataset{
		Version: 1, Timestamp: now, Rows: 10_000 + s.newRows, Fields: []lance.Field{{ParentID: -1, Name: "id", LogicalType: "int64"}},
		Fragments: []lance.Fragment{{Rows: 10_000, Bytes: 200e6}},
		Indexes:   []lance.Index{{Name: "x", Type: indextype.BTree, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0), Bytes: 100e6}},
	}
	for id := range uint32(60) {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: id + 1, Rows: s.newRows / 60, Bytes: 1e6})
	}
	var status *job.PlannerStatus
	for _, bytes := range []int64{s.earlier, s.last} {
		at := times.MillisOf(now.Add(-time.Hour))
		status = status.After(&job.Record{State: job.StateCommitted, Spec: job.Spec{Mutation: mutation.Optimize}, Dispatch: job.Dispatch{StartedAt: at}, Result: &job.Result{
			At: at, Figures: job.Figures{
				{Name: job.FigureBytesNextOptimize, Value: s.forecast}, {Name: job.FigureBytesReplaced, Value: bytes}, {Name: job.FigureBytesWritten, Value: bytes},
			},
		}}, job.CurrentLevel, time.Minute)
	}
	return Input{Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Manifest: d, Status: status, Settings: job.NewLive().Settings(), Now: now}
}

func TestSmallFragmentsDoNotStarveALargeOne(t *testing.T) {
	for name, c := range map[string]struct {
		written int64
		waited  time.Duration
		all     bool
	}{
		"with room":         {1e6, 0, true},
		"without":           {150e6, 0, false},
		"after a retention": {150e6, 10 * times.Day, true},
	} {
		task := spent{600, 1e6, c.written, 0}.task(mutation.Compact, func(in *Input) {
			in.Manifest.Fragments[0].Deleted = 4900
			in.Status.Compaction.NeededSince = times.MillisOf(in.Now.Add(-c.waited))
			in.Status = in.Status.After(&job.Record{
				State: job.StateCommitted, Spec: job.Spec{Mutation: mutation.Compact, Origin: job.Origin{Rule: "lake/t"}},
				Result: &job.Result{Work: job.Work{Amount: 60}, Figures: job.Figures{{Name: job.FigureBytesWritten, Value: 1}}},
			}, job.CurrentLevel, time.Minute)
		})
		if task.Options.Routine.AllWorn != c.all || task.Why.Detail == waitsForSpace {
			t.Errorf("%s, the task is %+v", name, task)
		}
	}
}

// The table's budget is 360 MB, of which optimize leaves 36 MB to compaction.
func TestWhatWaitsForSpace(t *testing.T) {
	for _, c := range []struct {
		name     string
		mutation mutation.Kind
		table    spent
		waits    bool
	}{
		{"an index that is rewritten whole fits", mutation.Optimize, spent{600, 110e6, 100e6, 100e6}, false},
		{"it does not with many new rows", mutation.Optimize, spent{3000, 110e6, 100e6, 100e6}, true},
		{"nor after a job on a small index", mutation.Optimize, spent{600, 260e6, 1e6, 100e6}, true},
		{"a bulk load is urgent", mutation.Optimize, spent{90_000, 300e6, 100e6, 100e6}, false},
		{"a small segment fits after a large merge", mutation.Optimize, spent{600, 1e6, 260e6, 0}, false},
		{"but not in compaction's part", mutation.Optimize, spent{600, 1e6, 330e6, 0}, true},
		{"a compaction leaves room for new rows", mutation.Compact, spent{600, 1e6, 100e6, 100e6}, true},
	} {
		if got := c.table.waits(c.mutation); got != c.waits {
			t.Errorf("%s: waits is %v", c.name, got)
		}
	}
}

// shrink makes the table a hundredth of its size: 3.6 MB.
func shrink(in *Input) {
	for i := range in.Manifest.Fragments {
		in.Manifest.Fragments[i].Bytes /= 100
	}
	in.Manifest.Indexes[0].Bytes /= 100
}

func TestTheBudgetOfASmallTable(t *testing.T) {
	emptied := func(in *Input) {
		shrink(in)
		in.Manifest.Indexes[0].Covers = roaring.New()
	}
	for _, c := range []struct {
		name     string
		mutation mutation.Kind
		table    spent
		change   func(*Input)
		waits    bool
	}{
		{"ten times its size is below the floor", mutation.Optimize, spent{600, 35e6, 1e6, 1e6}, shrink, false},
		{"the floor binds, too", mutation.Optimize, spent{600, leastBudget, 1e6, 1e6}, shrink, true},
		{"but never an index that covers nothing", mutation.Optimize, spent{600, 10 * leastBudget, 1e6, 1e6}, emptied, false},
		{"a bulk load at most doubles the estimate", mutation.Optimize, spent{90_000, 20e6, 20e6, 20e6}, shrink, false},
		{"a small compaction runs whatever optimize wrote", mutation.Compact, spent{600, 10 * leastBudget, 1e6, 1e6}, shrink, false},
	} {
		if got := c.table.waitsWith(c.mutation, c.change); got != c.waits {
			t.Errorf("%s: waits is %v", c.name, got)
		}
	}
}

func TestFilesOfLostCompactionsHaveTheFloorToo(t *testing.T) {
	for wasted, waits := range map[int64]bool{4e6: false, 60e6: true} {
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Settings: job.NewLive().Settings(), Now: now,
			Manifest: &lance.Dataset{Version: 1, Rows: 500, Fragments: []lance.Fragment{{Rows: 1000, Deleted: 500, Bytes: 5e6}}},
			Record:   &job.TableRecord{Days: []job.MaintenanceDay{{Day: times.MillisOf(now), Wasted: wasted}}},
			Status:   &job.PlannerStatus{Compaction: job.CompactionStatus{Wasted: wasted}},
		})
		if plan.Tasks[0].Due(now) == waits {
			t.Errorf("after %d wasted bytes the tasks are %+v", wasted, plan.Tasks)
		}
	}
}

// An old writer notes no sizes, so the budget goes by what a listing has found.
func TestTheBudgetBindsWithoutNotedSizes(t *testing.T) {
	for rowBytes, want := range map[float64]bool{20_000: true, 200_000: false, 0: false} {
		got := spent{300, 130e6, 100e6, 100e6}.waitsWith(mutation.Optimize, func(in *Input) {
			in.Manifest.Fragments[0].Bytes = lance.BytesUnknown
			in.UnsizedRowBytes = rowBytes
		})
		if got != want {
			t.Errorf("with %v bytes a row, waits is %v", rowBytes, got)
		}
	}
}

func TestATableThatIsCreatedAgainHasNoCharges(t *testing.T) {
	plan := For(Input{
		Rule: &rule.Rule{Tables: "lake/t", KeepVersions: rule.UsualRetention}, Settings: job.NewLive().Settings(), Now: times.Millis(4).Time(),
		Manifest: &lance.Dataset{Version: 1}, Evidence: Evidence{History: inspect.History{Created: 2}},
		Status: &job.PlannerStatus{Charges: []job.Charge{{First: 1, Last: 1, Written: 1}, {First: 3, Last: 3, Written: 1}}},
	})
	if charges := plan.Status.Charges; len(charges) != 1 || charges[0].Last != 3 {
		t.Errorf("the charges are %+v", charges)
	}
}

// The rule keeps an hour. A cleanup with that retention began at minute 100, and removed what was replaced before minute 40.
func TestAChargeLastsAsLongAsTheReplacedFiles(t *testing.T) {
	minute := func(n int) times.Millis { return times.MillisOf(time.Date(2026, 1, 1, 0, n, 0, 0, time.UTC)) }
	for _, c := range []struct {
		name                  string
		began, ended, written int
		olderThan             time.Duration // of the cleanup
		lasts, cleansAgain    bool
	}{
		{"the job ended before", 10, 39, 90, time.Hour, false, true},
		{"it only began before", 10, 41, 90, time.Hour, true, true},
		{"it committed before, and is the last write", 10, 41, 39, time.Hour, false, false},
		{"it came later, and its commit was not read yet", 101, 102, 39, time.Hour, true, false},
		{"the cleanup kept more than the rule does now", 10, 20, 20, 168 * time.Hour, true, true},
	} {
		compaction := &job.Record{
			Spec: job.Spec{Mutation: mutation.Compact}, Dispatch: job.Dispatch{StartedAt: minute(c.began)},
			Result: &job.Result{At: minute(c.ended), Figures: job.Figures{{Name: job.FigureBytesWritten, Value: 1}}},
		}
		cleanup := &job.Record{
			Spec: job.Spec{Mutation: mutation.Cleanup, Options: job.Options{OlderThan: times.Duration(c.olderThan)}}, State: job.StateCommitted,
			CreatedAt: minute(100), Result: &job.Result{At: minute(105)},
		}
		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(time.Hour)}, Settings: job.NewLive().Settings(),
			Manifest: &lance.Dataset{Version: 9, Timestamp: minute(c.written).Time()}, Now: minute(110).Time(),
			Record: &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Cleanup, At: minute(105)}}},
			Status: new(job.PlannerStatus).After(compaction, job.CurrentLevel, time.Minute).After(cleanup, job.CurrentLevel, time.Minute),
		})
		if lasts := len(plan.Status.Charges) > 0; lasts != c.lasts || len(plan.Tasks) > 0 != c.cleansAgain {
			t.Errorf("%s: the charges are %+v, and the tasks %+v", c.name, plan.Status.Charges, plan.Tasks)
		}
	}
}

func TestOrphansOfATableWithOneVersionGetOneCleanup(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(days int) time.Time { return now.AddDate(0, 0, -days) }
	for name, c := range map[string]struct {
		orphaned, cleaned time.Time
		due               bool
	}{
		"there is none":                {},
		"it is young":                  {orphaned: ago(6)},
		"it has expired":               {orphaned: ago(9), due: true},
		"the last cleanup came sooner": {orphaned: ago(9), cleaned: ago(3), due: true},
		"a cleanup has left it":        {orphaned: ago(9), cleaned: ago(1)},
	} {
		plan := For(Input{
			Rule: &rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(time.Hour), Never: []string{"VERIFY"}}, Settings: job.NewLive().Settings(),
			Manifest: &lance.Dataset{Version: 1, Timestamp: ago(30)}, Now: now, Evidence: Evidence{Loss: inspect.Loss{UnusedAt: c.orphaned}},
			Record: &job.TableRecord{Newest: []job.LatestJob{{Mutation: mutation.Cleanup, At: times.MillisOf(c.cleaned)}}},
		})
		if due := len(plan.Tasks) == 1 && plan.Tasks[0].Due(now); due != c.due {
			t.Errorf("%s: the tasks are %+v", name, plan.Tasks)
		}
	}
}

// The charges leave room for the compaction, unless a quarter of the table stays for a tag.
func TestWhatATagKeepsIsNeverFreed(t *testing.T) {
	for stranded, waits := range map[int64]bool{0: false, 90e6: true} {
		got := spent{600, 200e6, 1e6, 0}.waitsWith(mutation.Compact, func(in *Input) { in.Kept = liveness.Kept{Stranded: stranded, Live: 360e6} })
		if got != waits {
			t.Errorf("with %d stranded bytes, waits is %v", stranded, got)
		}
	}
}
