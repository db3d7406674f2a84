package upkeep

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

var (
	anythingLLM = []string{"text", "docSource", "docAuthor"}
	openClaw    = []string{"text", "importance", "category", "createdAt", "agentId"}
	memoryPro   = []string{"text", "category", "scope", "importance", "timestamp", "metadata"}
)

// withColumns calls the table's vector column as applications do, and adds others.
func (w *world) withColumns(names ...string) {
	w.edit(func(d *lance.Dataset) {
		d.Fields[1].Name = "vector"
		for _, name := range names {
			d.Fields = append(d.Fields, lance.Field{ID: int32(len(d.Fields)), ParentID: lance.TopLevel, Name: name, LogicalType: "string"})
		}
	})
}

func (w *world) writtenBy(v readers.LanceVersion) {
	w.locked(func() { w.history.Writers = []job.Writer{{Version: v, At: times.MillisOf(time.Now())}} })
}

func vectorRule(set ...string) rule.Rule {
	return rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "vector", Recall: 0.95, Set: set}}}
}

func (w *world) expectMetrics(want ...string) {
	w.t.Helper()
	var got []string
	w.locked(func() {
		for _, r := range w.done {
			if r.Spec.Mutation.Builds() {
				got = append(got, r.Spec.Properties()["metric"])
			}
		}
	})
	if !slices.Equal(got, want) {
		w.t.Fatalf("the builds have the metrics %q, want %q; next are %+v", got, want, w.show("t").Next)
	}
}

func TestARecognizedApplicationGetsItsFilters(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.withColumns(openClaw...)
		w.keep(vectorRule())
		w.wait(day)
		w.expectMetrics("l2")
		if filters := w.builds()[0].Goal.Filters; !slices.Equal(filters, []string{"agentId"}) || w.engine.checks > 0 {
			t.Errorf("the index is for the filters %q, and was checked %d times", filters, w.engine.checks)
		}
	})
}

func TestARecognizedApplicationGetsItsMetric(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.withColumns(anythingLLM...)
		w.keep(vectorRule())
		_, b := w.catchUp("s3://lake", nil)
		w.wait(day)
		w.expectMetrics("cosine")
		if apps := b.Report.Applications; len(apps) != 1 || apps[0].Name != "AnythingLLM" || len(b.Report.Warnings) > 0 {
			t.Errorf("the run reports %+v", b.Report)
		}

		w.keep(vectorRule("metric=dot"))
		w.wait(day)
		w.expectMetrics("cosine", "dot")
		if warnings := w.show("t").Warnings; len(warnings) != 1 || !strings.Contains(warnings[0], "send cosine and bypass the index") {
			t.Errorf("the warnings are %q", warnings)
		}
	})
}

func TestOnlyOurIndexIsRebuiltForTheApplicationsMetric(t *testing.T) {
	for _, ours := range []bool{true, false} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.withColumns()
			if !ours {
				w.foreign(indextype.IVFSQ)
			}
			w.keep(vectorRule())
			w.wait(day)
			w.withColumns(anythingLLM...)
			w.wait(day)
			if ours {
				w.expectMetrics("l2", "cosine")
			} else {
				w.expectMetrics()
			}
		})
	}
}

func TestACommandBuildsForTheApplicationsMetric(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.withColumns(anythingLLM...)
		w.ask(intake.Submission{Column: "vector"})
		w.ask(intake.Submission{Mutation: mutation.Replace, Column: "vector", Properties: map[string]string{"metric": "l2"}})
		w.expectMetrics("cosine", "l2")
	})
}

func TestARuleGuessesNoMetricForALanceThatIgnoresIt(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(60)
		w.withColumns()
		w.writtenBy(readers.Lance(1, 0))
		w.keep(vectorRule())
		left := w.expectRun("s3://lake", map[string]int{"compact t": 1}).Report
		if len(left.Attention) > 0 || len(left.Refused) != 1 || !strings.Contains(left.Refused[0].Waits, "--metric cosine") {
			t.Fatalf("the run reports %+v", left)
		}
		w.keep(vectorRule("metric=l2"))
		w.wait(day)
		w.expectMetrics("l2")
		if v := w.show("t"); v.Condition != report.Healthy || len(v.Warnings) > 0 {
			t.Errorf("the table is %s: %q", v.Condition, v.Warnings)
		}
	})
}

func TestAGuessedMetricIsNamedOnceAnOldLanceAppears(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.withColumns()
		w.keep(vectorRule())
		w.wait(day)
		w.writtenBy(readers.Lance(1, 0))
		w.write("t", 10)
		w.wait(day)
		if warnings := w.show("t").Warnings; len(warnings) != 1 || !strings.Contains(warnings[0], "--metric cosine") {
			t.Errorf("the warnings are %q", warnings)
		}
	})
}

func TestColumnsThatDoNotTellTheMetricChangeNoScore(t *testing.T) {
	for _, c := range []struct {
		columns []string
		writer  readers.LanceVersion
		metrics []string
	}{
		{memoryPro, readers.Lance(2, 0), []string{"l2"}},
		{[]string{"_metadata_json"}, readers.Lance(2, 0), []string{"l2"}},
		{memoryPro, readers.Lance(0, 39), nil},
		{[]string{"payload"}, readers.Lance(0, 39), nil},
		{openClaw, readers.Lance(0, 39), nil},
	} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.withColumns(c.columns...)
			w.writtenBy(c.writer)
			w.keep(vectorRule())
			w.wait(day)
			w.expectMetrics(c.metrics...)
			if len(c.metrics) > 0 && w.builds()[0].MetricSource != indextype.MetricUnknown {
				t.Errorf("with %q the build is %+v", c.columns, w.builds()[0])
			}
		})
	}
}

func TestAnApplicationsOwnIndexKeepsItsMetricThroughARebuild(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(20)
		w.withColumns(anythingLLM...)
		w.foreign(indextype.IVFPQ)
		w.keep(vectorRule())
		w.wait(3 * day)
		w.expectMetrics("l2")
		if v := w.show("t"); v.Condition != report.Healthy || len(v.Warnings) != 1 {
			t.Errorf("the table is %s: %q, next are %+v", v.Condition, v.Warnings, v.Next)
		}
	})
}

// With any vector index and unindexed rows, a query with a distance range fails in this Lance.
func TestOnlyAnApplicationWithoutDistanceRangesGetsAnIndexOnNode015(t *testing.T) {
	for _, c := range []struct{ columns, metrics []string }{{anythingLLM, []string{"cosine"}}, {}} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.withColumns(c.columns...)
			w.writtenBy(readers.Lance(0, 22))
			w.keep(vectorRule("metric=cosine"))
			w.wait(day)
			w.expectMetrics(c.metrics...)
		})
	}
}

func TestARunDoesNotFailForAnIndexThatTheApplicationCannotHave(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(60)
		w.withColumns()
		w.writtenBy(readers.Lance(0, 10))
		w.keep(vectorRule("metric=l2"))
		left := w.expectRun("s3://lake", map[string]int{"compact t": 1}).Report
		if len(left.Attention) > 0 || len(left.Refused) != 1 {
			t.Errorf("the run reports %+v", left)
		}
	})
}

func TestAnIndexThatCannotBeOptimizedIsRebuiltAsASafeType(t *testing.T) {
	for kind, writer := range map[indextype.Type]readers.LanceVersion{indextype.IVFHNSWSQ: readers.Lance(0, 25), "": readers.Lance(0, 22)} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.withColumns()
			w.foreign(kind)
			w.write("t", 1000)
			w.writtenBy(writer)
			w.keep(vectorRule())
			left := w.expectRun("s3://lake", map[string]int{"replace t": 1}).Report
			if len(left.Attention)+len(left.Refused) > 0 || !w.builds()[0].Goal.Choose {
				t.Errorf("after %+v the run reports %+v", w.builds(), left)
			}
		})
	}
}

func TestARuleCompactsAroundAnIndexThatItMustNotRewrite(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.fill(60)
		w.withColumns()
		w.foreign(indextype.IVFPQ)
		w.writtenBy(readers.Lance(0, 10))
		w.keep(rule.Rule{Tables: "lake/**", Never: []string{"CHECK"}})
		w.expectRun("s3://lake", map[string]int{})

		for range 5 {
			w.write("t", 10)
		}
		w.expectRun("s3://lake", map[string]int{"compact t": 1})
		w.locked(func() {
			if last := w.done[len(w.done)-1]; last.Spec.UnreadableTypes(last.Snapshot)["IVF_PQ"] == "" || !last.Spec.Extended {
				t.Errorf("a worker could rewrite the index in %+v", last.Spec)
			}
		})
	})
}
