package upkeep

import (
	"fmt"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/overview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
)

// searched reports searches of now. Those that use the index have done so since a time.
func (w *world) searched(table, metric string, indexedSince time.Time) {
	w.wait(time.Second)
	now := times.MillisOf(time.Now())
	s := usage.Searches{Column: "vector", Metric: metric, FirstAt: now, LastAt: now, IndexedSince: times.MillisOf(indexedSince)}
	if indexedSince.IsZero() {
		s.ScannedAt = now
	}
	seen := usage.Seen{Learned: []rule.Use{searches(metric)}, Searches: []usage.Searches{s}, Calls: []usage.Call{{Kind: usage.Search, Count: 1, LastAt: now}}}
	w.must(job.Observe{Header: w.head("learn"), Reports: []usage.Report{{Seen: seen, Table: "lake/" + table, ID: fmt.Sprint(int64(now))}}})
	w.wait(time.Minute)
}

func (w *world) scanned(table, metric string) { w.searched(table, metric, time.Time{}) }

func (w *world) withLearnedIndex(metric string) {
	measuring(w)
	w.fill(20)
	w.withColumns()
	w.keep(rule.Rule{Tables: "lake/**"})
	w.scanned("t", metric)
	w.wait(day)
	w.expectMetrics(metric)
	w.expectHealthy()
}

func TestAStaleInstanceNeedsAttentionUntilItRestarts(t *testing.T) {
	play(t, func(w *world) {
		w.withLearnedIndex("cosine")
		other := time.Now()
		w.scanned("t", "cosine")
		w.searched("t", "cosine", other)
		w.restart()
		w.wait(time.Minute)
		w.expectTrouble("restart your application")
		w.searched("t", "cosine", time.Now())
		w.expectHealthy()

		w.scanned("t", "cosine")
		w.expectTrouble("restart your application")
		w.wait(usage.ScanMemory + time.Hour)
		w.expectHealthy()
	})
}

func TestAnotherMetricWaitsForAPerson(t *testing.T) {
	play(t, func(w *world) {
		w.withLearnedIndex("cosine")
		w.searched("t", "cosine", time.Now())
		w.scanned("t", "dot")
		w.expectTrouble("cosine (last seen ", "dot (last seen ", "keep lake/t --index vector --metric dot")

		for metric, warns := range map[string]bool{"dot": false, "l2": true} {
			asked := rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "vector", Set: []string{"metric=" + metric}}}}
			plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{asked}})
			if err != nil || len(plan.Work) != 1 || (plan.Work[0].Notices[0].Code == reason.MetricMismatch) != warns {
				t.Errorf("for %s, the plan is %+v, %v", metric, plan.Work, err)
			}
		}
		w.keep(rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "vector", Set: []string{"metric=dot"}}}})
		w.wait(time.Hour)
		w.expectMetrics("cosine", "dot")
		w.expectHealthy()

		w.searched("t", "dot", time.Now())
		w.scanned("t", "cosine") // the application is rolled back
		w.expectTrouble("--metric cosine")
	})
}

func TestAFileThatNamesAnObservedTablePrunesNothing(t *testing.T) {
	play(t, func(w *world) {
		w.withLearnedIndex("cosine")
		own := rule.Rule{Tables: "lake/t", Indexes: []rule.Index{{Column: "id"}}}
		w.keepAsItIs(own)
		w.wait(day)

		plan, err := w.service.Plan(w.t.Context(), preview.Request{Rules: []rule.Rule{own}, Prune: true})

		if err != nil || len(plan.Work)+len(plan.Rules) > 0 {
			t.Errorf("the plan is %+v, %v", plan, err)
		}
	})
}

func TestAPoorReplacementNeedsAttention(t *testing.T) {
	play(t, func(w *world) {
		w.withLearnedIndex("l2")
		for range 3 {
			w.locked(func() {
				w.engine.recall["vec_idx"] = 0.54
				w.history.Builds = append(w.history.Builds, job.AppBuild{Key: "vec_idx", At: times.MillisOf(time.Now())})
			})
			w.foreign(indextype.IVFPQ)
			w.wait(time.Hour)
		}
		w.expectTrouble("the application replaces index vec_idx", "create_index")
	})
}

func TestSimilarTablesAreNamedAndMetricsAreBounded(t *testing.T) {
	play(t, func(w *world) {
		w.keep(rule.Rule{Tables: "lake/**"})
		for i := range overview.WorstShown + 5 {
			w.write(fmt.Sprint("tenant_1", i), 10)
			w.scanned(fmt.Sprint("tenant_1", i), "cosine")
		}
		w.write("tenant_1x", 10)
		w.wait(time.Hour)

		similar := w.service.Overview().Similar(w.t.Context(), "")

		if len(similar) != 1 || similar[0].Notice().Subject != "lake/tenant_1x" ||
			similar[0].Command.String() != "lancemaster keep 'lake/tenant_*' --index vector --metric cosine" {
			t.Errorf("got %+v", similar)
		}
		if got := w.series("table_observed_calls"); got != 2*overview.WorstShown {
			t.Errorf("there are %d series", got)
		}
	})
}

// called reports one call of now.
func (w *world) called(c usage.Call) {
	w.wait(time.Second)
	c.Count = 1
	c.LastAt = times.MillisOf(time.Now())
	c.IndexedAt = times.Millis(c.Indexed) * c.LastAt
	seen := usage.Seen{Calls: []usage.Call{c}}
	w.must(job.Observe{Header: w.head("learn"), Reports: []usage.Report{{Seen: seen, Table: "lake/t", ID: fmt.Sprint(int64(c.LastAt))}}})
	w.wait(time.Minute)
}

func TestAnIndexThatNoCallUsedIsNoGain(t *testing.T) {
	play(t, func(w *world) {
		measuring(w).times = func(job.Measurement) (float64, float64) { return 5, 100 }
		expect := func(when string, speedUp float64) {
			t.Helper()
			g, err := w.service.Overview().Gains(w.t.Context(), "")
			if err != nil || g.SpeedUp != speedUp || len(g.Indexes) != 1 || g.Indexes[0].Unused != (speedUp == 0) {
				t.Errorf("%s, the gains are %+v, %v", when, g, err)
			}
		}
		w.fill(20)
		w.keep(aiming(0.9, "vec"))
		w.wait(hour)
		expect("while nothing was observed", 20)

		w.called(usage.Call{Kind: usage.Search, Column: "vec"})
		w.called(usage.Call{Kind: usage.Search, Column: "other", Indexed: 1})
		expect("while its searches scan", 0)

		w.called(usage.Call{Kind: usage.Search, Column: "vec", Indexed: 1})
		expect("once a search has used it", 20)
	})
}

func TestScansBeforeTheBuildAreToldFromLaterOnes(t *testing.T) {
	play(t, func(w *world) {
		expect := func(when string, beforeIndex bool) {
			t.Helper()
			shown := w.show("t").ObservedCalls()
			calls := w.service.Overview().List(report.Query{}).Summary.Calls
			totals := calls.Uses()
			if len(shown) != 1 || len(totals) != 1 || shown[0].BeforeIndex != beforeIndex || totals[0].BeforeIndex != beforeIndex {
				t.Errorf("%s, the table has %+v, and all have %+v", when, shown, totals)
			}
		}
		measuring(w)
		w.fill(20)
		w.keep(rule.Rule{Tables: "lake/**"})
		w.called(usage.Call{Kind: usage.Search, Column: "vec"})
		expect("without an index", false)

		w.keep(aiming(0.9, "vec"))
		w.wait(hour)
		expect("after the build", true)
		if got := w.series("table_last_build_timestamp_seconds"); got != 1 {
			t.Errorf("the build has %d series", got)
		}

		w.called(usage.Call{Kind: usage.Search, Column: "vec"})
		w.write("t", 10)
		w.wait(day)
		expect("after a further scan and an optimize", false)
	})
}
