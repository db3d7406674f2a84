package rule

import (
	"slices"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestALearnedRuleFollowsTheWiderOneUntilItIsChanged(t *testing.T) {
	learned := []Use{{Column: "vector", Metrics: []string{"cosine"}}}
	var stored []Rule
	edit := func(e Edit) {
		for _, r := range mustMerge(t, stored, e).Rules {
			stored = append(slices.DeleteFunc(stored, func(old Rule) bool { return old.Tables == r.Tables }), r)
		}
	}
	edit(Edit{Rule: Rule{Tables: "lake/first", Learned: learned}})
	edit(Edit{Rule: Rule{Tables: "lake/**", Never: []string{"cleanup"}}, Columns: []string{"title:fts"}})
	edit(Edit{Rule: Rule{Tables: "lake/copy", Learned: learned}, CopyOf: "lake/**"})
	edit(Edit{Rule: Rule{Tables: "lake/own", Learned: learned, Lag: times.Duration(time.Minute)}, CopyOf: "lake/**"})
	edit(Edit{Rule: Rule{Tables: "lake/plain"}, CopyOf: "lake/**"})
	edit(Edit{Rule: Rule{Tables: "other/**", Repair: true}})

	edit(Edit{Rule: Rule{Tables: "lake/**"}, Columns: []string{"vector"}, Vectors: IndexGoal{Metric: new("l2")}})

	for tables, column := range map[string]string{"lake/first": "vector", "lake/copy": "vector", "lake/own": "title", "lake/plain": "title"} {
		r := Find(stored, tables)
		if len(r.Indexes) != 1 || r.Indexes[0].Column != column || len(r.Never) != 1 || r.Repair || len(r.Learned) == 0 != (tables == "lake/plain") {
			t.Errorf("the rule for %s is %+v", tables, r)
		}
	}
}

func TestAGoalWithoutAnIndexReachesLearnedSearches(t *testing.T) {
	stored := listOf[Rule](t, `{tables: l/**}, {tables: l/a, learned: [{column: v, limits: [5]}]}, {tables: l/b, learned: [{column: id, key: true}]}`)

	got := mustMerge(t, stored, listOf[Edit](t, `{tables: l/**, vector_indexes: {metric: l2}}`)...).Rules

	want := listOf[Rule](t, `{tables: l/**}, {tables: l/a, indexes: [{column: v, set: [metric=l2]}], learned: [{column: v, limits: [5]}]}`)
	if !slices.EqualFunc(got, want, func(a, b Rule) bool { return Same(&a, &b) }) {
		t.Errorf("the rules are %+v", got)
	}
}
