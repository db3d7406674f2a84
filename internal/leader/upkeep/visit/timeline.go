package visit

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/pin"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// pointEvery is how often a table that only its application changes gets a point in its timeline.
const pointEvery = 6 * time.Hour

func (v *Visit) point(r health.Report) job.Point {
	return job.Point{At: times.MillisOf(v.ReadAt), Rows: r.Rows, Unindexed: r.UnindexedRows(), Bytes: r.LiveBytes, Unused: v.unused}
}

// withBuilds adds the marks of the builds that later jobs have displaced, since those explain most of a table's charts.
func withBuilds(t job.Timeline, status *job.PlannerStatus) job.Timeline {
	if len(t.Marks) == 0 {
		return t
	}
	var builds []job.Mark
	since := times.MillisOf(t.Last().At.Time().Add(-job.TimelineSpan))
	for _, x := range status.Clone().Indexes {
		for _, b := range x.Quality.Builds(since) {
			if b.At < t.Marks[0].At {
				builds = append(builds, job.Mark{At: b.At, Job: b.Job, Mutation: mutation.Create})
			}
		}
	}
	slices.SortFunc(builds, func(a, b job.Mark) int { return cmp.Compare(a.At, b.At) })
	t.Marks = append(builds, t.Marks...)
	return t
}

// worthKeeping reports whether a point goes into the journal. One goes along with each transition. So that a busy table
// keeps the journal quiet, only those before and after a job other than optimize, and a few a day, are written alone.
func (v *Visit) worthKeeping(p job.Point, transition bool, due []planner.Task) bool {
	last := v.Input.Record.RecordedTimeline().Last()
	if v.Input.Status == nil {
		return transition
	}
	before := !v.wasDue && slices.ContainsFunc(due, func(c planner.Task) bool { return reshapes(c.Mutation) })
	return !p.Like(last) && (transition || before || v.events.Ended >= ReshapingJob || v.ReadAt.Sub(last.At.Time()) >= pointEvery)
}

func reshapes(m mutation.Kind) bool {
	return m != mutation.Optimize && !m.Def().ReadOnly && !pin.Changes(m)
}

// UnusedAfter follows the unused bytes of a table from one audit to the next.
func UnusedAfter(unused int64, ended *job.Record) int64 {
	r := ended.Result
	switch {
	case r == nil:
		return unused
	case ended.Spec.Mutation == mutation.Cleanup:
		return max(unused-r.Work.Amount, 0)
	}
	return unused + r.Figures.Get(job.FigureBytesReplaced) + r.Work.Wasted
}
