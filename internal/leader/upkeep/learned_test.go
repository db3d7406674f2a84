package upkeep

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func learnedRule(uses ...rule.Use) rule.Rule { return rule.Rule{Tables: "lake/t", Learned: uses} }

func searches(metrics ...string) rule.Use { return rule.Use{Column: "vector", Metrics: metrics} }

func compared(column string, operator predicate.Operator) rule.Use {
	return rule.Use{Column: column, Operators: []predicate.Operator{operator}}
}

func TestTheOrderOfEvidenceForAMetric(t *testing.T) {
	old, current := readers.Lance(0, 39), readers.Lance(12, 0)
	ownIndex := func(w *world) { w.foreign(indextype.IVFSQ) }
	ownCosine := func(w *world) {
		w.foreign(indextype.IVFSQ)
		w.edit(func(d *lance.Dataset) { d.Indexes[0].Metric = lance.Cosine })
	}
	overwritten := func(w *world) {
		ownCosine(w)
		w.keep(rule.Rule{Tables: "lake/**", Indexes: []rule.Index{{Column: "vector"}}})
		w.wait(day)
		w.edit(func(d *lance.Dataset) { d.Indexes = nil })
		w.keep(learnedRule(searches("l2")))
	}
	guessed := func(w *world) { w.keep(vectorRule()) }
	requested := func(w *world) {
		w.ask(intake.Submission{Column: "vector", Properties: map[string]string{"metric": "dot"}})
	}
	for name, c := range map[string]struct {
		writer   readers.LanceVersion
		columns  []string
		before   func(*world)
		flag     string
		observed []string
		builds   []string
		says     string
	}{
		"queries":                              {writer: current, observed: []string{"cosine"}, builds: []string{"cosine"}},
		"queries on an old Lance":              {writer: old, observed: []string{"l2"}, builds: []string{"l2"}},
		"queries before the list":              {writer: current, columns: anythingLLM, observed: []string{"l2"}, builds: []string{"l2"}},
		"queries before a guess":               {writer: current, before: guessed, observed: []string{"cosine"}, builds: []string{"l2", "cosine"}},
		"queries before an unused index":       {writer: current, before: ownIndex, observed: []string{"cosine"}, builds: []string{"cosine"}},
		"an index that an old Lance uses":      {writer: old, before: ownIndex, observed: []string{"cosine"}, says: "the observed queries send cosine"},
		"an index that searches may adopt":     {writer: current, before: ownCosine, observed: []string{"dot"}, says: "send dot and bypass"},
		"queries before an index that is gone": {writer: current, before: overwritten, observed: []string{"l2"}, builds: []string{"l2"}},
		"a flag before queries":                {writer: current, flag: "metric=l2", observed: []string{"cosine"}, builds: []string{"l2"}, says: "bypass"},
		"a request before queries":             {writer: current, before: requested, observed: []string{"cosine"}, builds: []string{"dot"}, says: "bypass"},
		"two metrics, of which one is l2":      {writer: current, observed: []string{"cosine", "l2"}, builds: []string{"l2"}, says: "cosine and l2"},
		"two metrics without l2":               {writer: current, columns: anythingLLM, observed: []string{"cosine", "dot"}, says: "cosine and dot"},
		"two metrics on an old Lance":          {writer: old, observed: []string{"cosine", "l2"}, says: "cosine and l2"},
		"two metrics leave an index alone":     {writer: current, columns: anythingLLM, before: guessed, observed: []string{"cosine", "l2"}, builds: []string{"cosine"}, says: "cosine and l2"},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(w *world) {
				measuring(w)
				w.fill(20)
				w.withColumns(c.columns...)
				w.writtenBy(c.writer)
				if c.before != nil {
					c.before(w)
					w.wait(day)
				}
				r := learnedRule(searches(c.observed...))
				if c.flag != "" {
					r.Indexes = vectorRule(c.flag).Indexes
				}
				w.keep(r)
				w.wait(3 * day)

				w.expectMetrics(c.builds...)
				v := w.show("t")
				said := strings.Join(v.Warnings, "\n")
				for _, task := range v.Next {
					said += task.Refusal().Line()
				}
				if v.Condition == report.Attention || !strings.Contains(said, c.says) || c.says == "" && said != "" {
					t.Errorf("the table is %s, and it is said: %s", v.Condition, said)
				}
			})
		})
	}
}

func TestLearnedScalarIndexesWaitUntilTheyPay(t *testing.T) {
	play(t, func(w *world) {
		measuring(w)
		w.write("t", 5000)
		w.withColumns("tenant", "path", "body", "note")
		w.writtenBy(readers.Lance(12, 0))
		w.keep(learnedRule(
			rule.Use{Column: "vector", Metrics: []string{"cosine"}, Filters: []string{"tenant"}},
			compared("tenant", predicate.Equals),
			compared("path", predicate.Prefix),
			compared("body", predicate.Contains),
			compared("note", predicate.Other),
			compared("dropped", predicate.Equals),
			rule.Use{Column: "id", Key: true},
		))
		expect := func(want ...string) {
			t.Helper()
			w.wait(day)
			var built []string
			for _, spec := range w.builds() {
				built = append(built, spec.Column)
			}
			built = slices.Compact(slices.Sorted(slices.Values(built)))
			if v := w.show("t"); !slices.Equal(built, want) || v.Condition != report.Healthy {
				t.Fatalf("the table is %s, with indexes on %q, want %q; next are %+v", v.Condition, built, want, v.Next)
			}
		}
		expect("vector")
		if goal := w.builds()[0].Goal; !slices.Equal(goal.Filters, []string{"tenant"}) || goal.Recall != indextype.DefaultRecall {
			t.Errorf("the vector index has the goal %+v", goal)
		}

		w.write("t", rule.ScalarRows)
		w.wait(day)
		w.edit(func(d *lance.Dataset) { // as a real worker builds it on the key of this Lance
			i := slices.IndexFunc(d.Indexes, func(x lance.Index) bool { return x.Name == "id_idx" })
			d.Indexes[i].Type = indextype.BloomFilter
		})
		expect("id", "path", "tenant", "vector")
	})
}

func TestALearnedRuleLeavesTheWiderOneNoFalseGap(t *testing.T) {
	for _, learnedOf := range []string{"lake/t", "lake/u"} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(2)
			w.withColumns()
			w.write("u", 1000) // without that column
			learned := vectorRule()
			learned.Tables = learnedOf
			learned.Learned = []rule.Use{{Column: "id", Key: true}}
			w.keep(vectorRule())
			w.keep(learned)

			_, b := w.catchUp("s3://lake", nil)

			if left := b.Report; len(left.Attention) > 0 || len(left.Warnings) != 1 || !strings.Contains(left.Warnings[0], "to index in lake/u") {
				t.Errorf("with a rule learned of %s, the run reports %+v", learnedOf, left)
			}
		})
	}
}

// Before Lance 11, a partial upsert through an index updates no row once an earlier column has a NULL.
func TestALearnedIndexWaitsIfLaterWritesCouldMakeItHarmful(t *testing.T) {
	for nullable, builds := range map[bool]int{true: 0, false: 1} {
		play(t, func(w *world) {
			measuring(w)
			w.write("t", rule.ScalarRows)
			w.edit(func(d *lance.Dataset) { d.Fields[1].Nullable = nullable })
			w.writtenBy(readers.Lance(10, 0))
			w.keep(learnedRule(compared("id", predicate.Equals)))

			w.wait(day)

			if v := w.show("t"); len(w.builds()) != builds || v.Condition == report.Attention {
				t.Errorf("with nullable=%t the table is %s after %d builds; next are %+v", nullable, v.Condition, len(w.builds()), v.Next)
			}
		})
	}
}

func TestMultivectorsGetNoIndexThatChangesTheirMetricOrTheirHits(t *testing.T) {
	for _, c := range []struct {
		metric  string
		lance   int32
		refused bool
	}{{"l2", 15, true}, {"cosine", 15, false}, {"cosine", 14, true}} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(2)
			w.withColumns()
			w.edit(func(d *lance.Dataset) {
				item := lance.Field{ID: 2, ParentID: 1, Name: "item", LogicalType: d.Fields[1].LogicalType}
				d.Fields[1].LogicalType = "list"
				d.Fields = append(d.Fields, item)
			})
			w.writtenBy(readers.Lance(c.lance, 0))
			w.keep(learnedRule(searches(c.metric)))

			_, b := w.catchUp("s3://lake", nil)

			if len(b.Report.Refused) > 0 != c.refused || len(w.builds()) == 0 != c.refused || len(b.Report.Attention) > 0 {
				t.Errorf("for %+v there are %d builds, and the run reports %+v", c, len(w.builds()), b.Report)
			}
		})
	}
}

func TestTheWayOutOfAnUnsafeVectorIndexFitsWhoAskedForIt(t *testing.T) {
	named := learnedRule(searches("cosine"))
	named.Indexes = []rule.Index{{Column: "vector"}}
	for want, r := range map[string]rule.Rule{"stop using learn": learnedRule(searches("cosine")), "set its --index": named} {
		play(t, func(w *world) {
			measuring(w)
			w.fill(20)
			w.withColumns()
			w.writtenBy(readers.Lance(0, 19))
			w.keep(r)
			w.wait(day)

			if next := w.show("t").Next; !strings.Contains(fmt.Sprintf("%+v", next), want) {
				t.Errorf("the tasks do not say %q: %+v", want, next)
			}
		})
	}
}
