package upkeep

import (
	"strings"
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
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
)

// withAppIndex makes a table that needs a compaction and an optimize, and whose history shows builds of its index.
func (w *world) withAppIndex(kind indextype.Type, builds int, doubtful bool) {
	w.write("t", 1000)
	w.index(lance.Index{Name: "theirs", Type: kind, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)})
	for range builds {
		w.wait(time.Second)
		w.appBuilds(doubtful)
	}
	w.writeSmallFragments()
}

func (w *world) appBuilds(doubtful bool) {
	w.locked(func() {
		list := &w.history.Builds
		if doubtful {
			list = &w.history.DoubtfulBuilds
		}
		*list = append(*list, job.AppBuild{Key: "theirs", At: times.MillisOf(time.Now())})
	})
}

func (w *world) writeSmallFragments() {
	for range health.SmallFragments {
		w.write("t", 10)
	}
	w.locked(func() {
		w.history.Writers = []job.Writer{{Version: readers.CurrentLance, At: times.MillisOf(time.Now())}}
	})
}

func (w *world) expectMaintenance(after time.Duration, compacts, optimizes bool) {
	w.t.Helper()
	w.wait(after)
	if jobs := w.jobs(); (jobs["compact t"] > 0) != compacts || (jobs["optimize t"] > 0) != optimizes {
		w.t.Fatalf("the jobs are %v, want a compaction: %t, an optimize: %t", jobs, compacts, optimizes)
	}
}

func TestWhichIndexesAreLeftToTheApplication(t *testing.T) {
	for _, c := range []struct {
		kind   indextype.Type
		builds int
		left   bool
	}{{indextype.Inverted, 1, false}, {indextype.Inverted, 2, true}, {indextype.BTree, 2, false}, {indextype.BTree, 3, true}} {
		play(t, func(w *world) {
			w.withAppIndex(c.kind, c.builds, c.kind == indextype.BTree)
			w.keep(rule.Rule{Tables: "lake/t"})
			w.expectMaintenance(3*hour, !c.left, !c.left)
			shown := w.show("t")
			want := report.Healthy
			if c.left { // its small fragments and unindexed rows stay
				want = report.Degraded
			}
			if shown.Condition != want || c.left && !strings.Contains(shown.Next[0].Waits, "keeps replacing") {
				t.Errorf("%+v: the table is %s, and next are %+v", c, shown.Condition, shown.Next)
			}
		})
	}
}

func TestAnIndexIsLeftAloneUntilTheApplicationStopsReplacingIt(t *testing.T) {
	play(t, func(w *world) {
		w.withAppIndex(indextype.Inverted, 2, false)
		w.keep(rule.Rule{Tables: "lake/t"})
		w.wait(hour)
		w.locked(func() { w.history.Builds = nil }) // a cleanup has removed those versions
		w.restart()
		w.expectMaintenance(30*24*hour, false, false)
		w.writeSmallFragments()
		w.expectMaintenance(25*hour, true, true)
	})
}

func TestWithFreshHandlesSuchATableIsMaintained(t *testing.T) {
	play(t, func(w *world) {
		w.withAppIndex(indextype.Inverted, 2, false)
		w.keep(rule.Rule{Tables: "lake/t", FreshHandles: true})
		w.expectMaintenance(3*hour, true, true)
	})
}

func TestALibraryThatReplacesItsIndexIsKnownFromTheFirstBuild(t *testing.T) {
	for _, fresh := range []bool{false, true} {
		play(t, func(w *world) {
			w.withAppIndex(indextype.Inverted, 0, false)
			w.edit(func(d *lance.Dataset) {
				d.Fields[1].Name, d.Indexes[0].Name = "vector", "payload_idx"
				d.Fields = append(d.Fields, lance.Field{ID: 2, ParentID: lance.TopLevel, Name: "payload", LogicalType: "string"})
			})
			w.keep(rule.Rule{Tables: "lake/t", FreshHandles: fresh})
			w.expectMaintenance(3*hour, fresh, fresh)
			if lines := w.refusals("t"); !fresh && (len(lines) != 1 || !strings.Contains(lines[0].Line(), "Agno") || !strings.Contains(lines[0].Line(), "--fresh-handles")) {
				t.Errorf("the refusals are %q", lines)
			}
		})
	}
}

func TestOurOwnOptimizesAreNoBuildsOfTheApplication(t *testing.T) {
	play(t, func(w *world) {
		w.withAppIndex(indextype.BTree, 1, true)
		w.keep(rule.Rule{Tables: "lake/t"})
		for range 5 {
			w.wait(hour)
			if jobs := w.jobs(); jobs["optimize t"] == 0 {
				t.Fatalf("the jobs are %v", jobs)
			}
			stored, _ := w.TableRecord(job.TargetIn(policy.Read(w).Catalogs, "s3://lake/t.lance").TableKey())
			merge := job.AppBuild{Key: "theirs", At: stored.Last(mutation.Optimize) + 1000} // by a clock that is ahead
			w.locked(func() { w.history.DoubtfulBuilds = append(w.history.DoubtfulBuilds, merge) })
			w.restart()
			w.write("t", 1000)
		}
	})
}

func TestOptimizesFromBeforeTheJournalAreNoBuildsOfTheApplication(t *testing.T) {
	play(t, func(w *world) {
		w.withAppIndex(indextype.BTree, 3, true)
		w.wait(2 * hour)
		w.keep(rule.Rule{Tables: "lake/t"})
		w.expectMaintenance(hour, true, true)
	})
}

func TestAnOptimizeDoublesDistancesAsTheApplicationsOwnDoes(t *testing.T) {
	play(t, func(w *world) {
		w.write("t", 1000)
		w.index(lance.Index{Name: "vec_idx", Type: indextype.IVFPQ, Metric: lance.Cosine, FieldIDs: []int32{1}, Covers: roaring.BitmapOf(0)})
		w.edit(func(d *lance.Dataset) {
			d.Define("vec_idx", lance.Definition{Type: indextype.IVFPQ, Set: []string{"metric=cosine"}})
		})
		w.write("t", 1000)
		w.keep(rule.Rule{Tables: "lake/t", OldestReader: readers.Lance(9, 0)})
		w.expect(hour, "optimize t", 1)
		if why := undone(w.show("t")); why != "" {
			t.Errorf("the table says %q", why)
		}
	})
}

func TestFreshHandlesReleaseVersionsAtOnce(t *testing.T) {
	play(t, func(w *world) {
		w.withOldHistory()
		rule := rule.Rule{Tables: "lake/t", KeepVersions: times.Duration(hour)}
		w.keep(rule)
		w.expect(48*hour, "cleanup t", 1)
		rule.FreshHandles = true
		w.keep(rule)
		w.expect(time.Minute, "cleanup t", 1)
		w.expect(48*hour, "cleanup t", 0)
	})
}
