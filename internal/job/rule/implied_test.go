package rule

import (
	"slices"
	"testing"
)

func TestAGoalWithoutAnIndexReachesLearnedSearches(t *testing.T) {
	stored := listOf[Rule](t, `{tables: l/**}, {tables: l/a, learned: [{column: v, limits: [5]}]}, {tables: l/b, learned: [{column: id, key: true}]}`)

	got := mustMerge(t, stored, listOf[Edit](t, `{tables: l/**, vector_indexes: {metric: l2}}`)...).Rules

	want := listOf[Rule](t, `{tables: l/**}, {tables: l/a, indexes: [{column: v, set: [metric=l2]}]}`)
	if !slices.EqualFunc(got, want, func(a, b Rule) bool { return Same(&a, &b) }) {
		t.Errorf("the rules are %+v", got)
	}
}

func TestUnlearningTakesOutAColumnAndItsFilters(t *testing.T) {
	stored := listOf[Rule](t, `{tables: l/**}, {tables: l/b, learned: [{column: id, key: true}]}, {tables: l/c, learned: [{column: x, key: true}]},
		{tables: l/a, lag: 5m, learned: [{column: v, limits: [5], filters: [id], filtered_percent: 50}, {column: id, key: true}]}`)
	a := `{tables: l/a, lag: 5m, learned: [{column: v, limits: [5]}]}`
	for tables, wanted := range map[string]string{"l/a": a, "l/**": `{tables: l/b, learned: []}, ` + a + `, {tables: l/**}`} {
		got := mustMerge(t, stored, Edit{Rule: Rule{Tables: tables}, Unlearn: []string{"ID"}}).Rules

		isSame := func(a, b Rule) bool { return Same(&a, &b) && (a.Learned == nil) == (b.Learned == nil) }
		if !slices.EqualFunc(got, listOf[Rule](t, wanted), isSame) {
			t.Errorf("%s: the rules are %+v", tables, got)
		}
	}
}
