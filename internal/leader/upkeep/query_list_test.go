package upkeep

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/overview"
)

func names(l report.Listing) string {
	var list []string
	for _, t := range l.Tables {
		list = append(list, strings.TrimPrefix(t.Name, "lake/"))
	}
	return strings.Join(list, " ")
}

func TestTablesAreSearchedSortedAndFiltered(t *testing.T) {
	play(t, func(w *world) {
		for name, rows := range map[string]int64{"kept/Big": 9000, "kept/mid": 5000, "kept/small": 1000, "wrong": 2000, "free": 3000, "loose": 10} {
			w.write(name, rows)
		}
		w.keep(indexing("lake/kept/*", "id"))
		w.keep(rule.Rule{Tables: "lake/wrong", Indexes: []rule.Index{{Column: "id", Type: indextype.IVFPQ}}})
		w.wait(hour)
		w.write("kept/mid", 7)
		w.wait(12 * time.Minute)
		for want, q := range map[string]report.Query{
			"wrong kept/Big kept/mid kept/small": {},
			"kept/Big kept/mid wrong kept/small": {Sort: "rows", Descending: true},
			"wrong kept/mid":                     {Sort: "size", Offset: 1, Limit: 2},
			"kept/mid":                           {Sort: "lag", Descending: true, Limit: 1},
			"kept/Big":                           {Search: "/bIG"},
			"wrong":                              {Condition: report.Attention},
			"kept/Big kept/mid kept/small":       {Condition: report.Healthy},
		} {
			if q.Limit == 0 {
				q.Limit = 10
			}
			if got := names(w.service.Overview().List(q)); got != want {
				t.Errorf("%+v: got %s, want %s", q, got, want)
			}
		}
		l := w.service.Overview().ListUnruled(w.t.Context(), report.Query{Limit: 1})
		if names(l) != "free" || l.More != 1 || l.Tables[0].Health.Rows != 3000 || l.Tables[0].Condition != report.NoRule || len(l.Tables[0].Next) > 0 {
			t.Errorf("without a rule are %+v", l)
		}
	})
}

func TestGainsAndTheTimelineFollowTheJobs(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).times = func(job.Measurement) (float64, float64) { return 5, 100 }
		w.fill(20)
		w.keep(aiming(0.9, "vec"))
		w.wait(hour)
		for range 100 {
			w.write("t", 10)
			w.wait(2 * hour)
		}
		w.restart()
		g, err := w.service.Overview().Gains(w.t.Context(), "")
		if err != nil || g.Built != 1 || g.Rows != 21_000 || g.Measured != 1 || *g.Recall != 0.98 || g.SpeedUp != 20 {
			t.Errorf("got %+v, %v", g, err)
		}
		line := w.show("t").Timeline
		points, first, last := line.Points, line.Points[0], line.Last()
		if len(points) != 48 || len(line.Marks) != 1+24 || line.Marks[0].Job != 1 || first.Rows != 20_000 || last.Rows != 21_000 || last.Unindexed != 0 {
			t.Errorf("%d points and %d jobs, from %+v to %+v", len(points), len(line.Marks), first, last)
		}
		if !slices.IsSortedFunc(points, func(a, b job.Point) int { return int(a.At - b.At) }) ||
			!slices.ContainsFunc(points[40:], func(p job.Point) bool { return p.Unindexed == 10 }) {
			t.Errorf("the points are %+v", points)
		}
		w.wait(overview.GainsPeriod + 2*day)
		if g, _ := w.service.Overview().Gains(w.t.Context(), ""); g.Built+g.Rows != 0 || g.Measured != 1 {
			t.Errorf("a month later: %+v", g)
		}
	})
}
