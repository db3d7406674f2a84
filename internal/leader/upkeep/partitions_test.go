package upkeep

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

func (w *world) observe(seen usage.Seen) {
	w.wait(time.Second)
	w.must(job.Observe{Header: w.head("learn"), Reports: []usage.Report{{Seen: seen, Table: "lake/t", ID: fmt.Sprint(time.Now().UnixMilli())}}})
}

// watch reports so many searches on each of some days. They have a prefilter on the given columns; an empty name is one that
// could not be read.
func (w *world) watch(days int, count int64, filters ...string) {
	for range days {
		now := times.MillisOf(time.Now())
		use := searches("l2")
		use.Filters = slices.DeleteFunc(slices.Clone(filters), func(column string) bool { return column == "" })
		s := usage.Searches{Column: "vector", Metric: "l2", FirstAt: now, LastAt: now, IndexedSince: 1}
		if len(filters) > 0 {
			s.FilteredAt = now
		}
		call := usage.Call{Kind: usage.Search, Column: "vector", Count: count, LastAt: now}
		w.observe(usage.Seen{Learned: []rule.Use{use}, Searches: []usage.Searches{s}, Calls: []usage.Call{call}})
		w.wait(day)
	}
}

// choosingPartitions has a worker that builds one partition, or many where it may.
func (w *world) choosingPartitions(coldBytes int64) {
	measuring(w)
	w.fill(60)
	w.withColumns("tenant")
	w.writtenBy(readers.CurrentLance)
	w.amend = func(r *job.Record, end *job.Complete) {
		partitions := 1
		if r.Spec.Goal.Unfiltered.IsKnown() {
			partitions = 200
		}
		for i := range end.Measurements {
			end.Measurements[i].ColdBytes = coldBytes
			end.Measurements[i].Set = append(end.Measurements[i].Set, fmt.Sprint("num_partitions=", partitions))
		}
	}
}

func TestRecallUnderFiltersIsGivenUpOnlyOnEvidence(t *testing.T) {
	const watched, stated = indextype.UnfilteredWatched, indextype.UnfilteredStated
	const safe, refuted = indextype.Unfiltered(""), indextype.UnfilteredRefuted
	const many, large = 100_000, 40_000_000
	says := func(w *world, unfiltered bool) {
		r := vectorRule()
		r.Unfiltered = unfiltered
		w.keep(r)
		w.wait(day)
	}
	for name, c := range map[string]struct {
		coldBytes int64
		story     func(*world)
		want      []indextype.Unfiltered // of the builds after the first
	}{
		"a short watch":             {large, func(w *world) { w.watch(5, many) }, nil},
		"a long one":                {large, func(w *world) { w.watch(20, many) }, []indextype.Unfiltered{watched}},
		"few searches":              {large, func(w *world) { w.watch(20, 10) }, nil},
		"too few to repay a build":  {3_000_000, func(w *world) { w.watch(20, 60) }, nil},
		"one filter, long ago":      {large, func(w *world) { w.watch(1, 1, ""); w.watch(20, many) }, nil},
		"the watch ends afterwards": {large, func(w *world) { w.watch(9, many); w.wait(60 * day) }, []indextype.Unfiltered{watched}},
		"one search scans":          {large, func(w *world) { w.watch(9, many); w.scanned("t", "l2") }, []indextype.Unfiltered{watched}},
		"a filter comes later":      {large, func(w *world) { w.watch(9, many); w.watch(1, 1, "tenant") }, []indextype.Unfiltered{watched, safe}},
		"an unreadable one":         {large, func(w *world) { w.watch(9, many); w.watch(1, 1, "") }, []indextype.Unfiltered{watched, refuted}},
		"the owner says so":         {large, func(w *world) { says(w, true) }, []indextype.Unfiltered{stated}},
		"of a tiny index":           {100_000, func(w *world) { says(w, true) }, nil},
		"and takes it back":         {large, func(w *world) { says(w, true); says(w, false) }, []indextype.Unfiltered{stated, safe}},
		"and is wrong":              {large, func(w *world) { says(w, true); w.watch(1, 1, "tenant") }, []indextype.Unfiltered{stated, safe}},
	} {
		play(t, func(w *world) {
			w.choosingPartitions(c.coldBytes)
			w.watch(1, 1)
			says(w, false)

			c.story(w)
			w.wait(2 * day)

			var got []indextype.Unfiltered
			for _, spec := range w.builds() {
				got = append(got, spec.Goal.Unfiltered)
			}
			if want := append([]indextype.Unfiltered{safe}, c.want...); !slices.Equal(got, want) {
				t.Errorf("%s: the builds have %q, want %q", name, got, want)
			}
		})
	}
}

func TestALargeTableGivesUpNarrowPartitionsOnceForAFilterThatNamesNoColumn(t *testing.T) {
	play(t, func(w *world) {
		w.choosingPartitions(0)
		w.amend = func(_ *job.Record, end *job.Complete) {
			for i := range end.Measurements {
				end.Measurements[i].Set = append(end.Measurements[i].Set, "num_partitions=200")
			}
		}
		w.watch(1, 1)
		w.keep(vectorRule())
		w.wait(day)

		w.watch(9, 1, "")

		if builds := w.builds(); len(builds) != 2 || builds[1].Goal.Unfiltered != indextype.UnfilteredRefuted {
			t.Errorf("the jobs are %v", w.jobs())
		}
	})
}

func TestAWatchThatHasEndedIsNoEvidenceForANewBuild(t *testing.T) {
	for pause, want := range map[time.Duration]indextype.Unfiltered{day: indextype.UnfilteredWatched, 10 * day: ""} {
		play(t, func(w *world) {
			w.choosingPartitions(0)
			w.watch(9, 1000)
			w.wait(pause)

			w.keep(vectorRule())
			w.wait(time.Hour)

			if got := w.builds()[0].Goal.Unfiltered; got != want {
				t.Errorf("after %s: got %q, want %q", pause, got, want)
			}
		})
	}
}

func TestAFilterStopsABuildThatWouldFailIt(t *testing.T) {
	play(t, func(w *world) {
		w.choosingPartitions(0)
		w.took = time.Hour
		r := vectorRule()
		r.Unfiltered = true
		r.Never = []string{"COMPACT"}
		w.watch(1, 1)
		w.keep(r)
		w.wait(time.Minute)

		w.watch(1, 1, "tenant")

		builds := w.builds()
		isStopped := func(r *job.Record) bool {
			return r.Cancelled != nil && r.Spec.Goal.Unfiltered.IsKnown()
		}
		if len(builds) != 2 || !slices.ContainsFunc(w.done, isStopped) || len(builds[1].Goal.Filters) != 1 {
			t.Errorf("the jobs are %v", w.jobs())
		}
	})
}
