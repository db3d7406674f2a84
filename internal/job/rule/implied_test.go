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
