package learn

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestTheShareOfFilteredSearches(t *testing.T) {
	learned := func(percent int32) []rule.Use {
		return []rule.Use{{Column: "vector", Filters: []string{"Tenant"}, FilteredPercent: percent}}
	}
	for name, c := range map[string]struct {
		before          []rule.Use
		plain, filtered int64
		postfilter      bool
		want            int32
	}{
		"no filter":              {plain: 50},
		"only postfilters":       {plain: 50, filtered: 50, postfilter: true},
		"a third":                {plain: 2, filtered: 1, want: 30},
		"all":                    {filtered: 3, want: 100},
		"hardly any":             {plain: 1000, filtered: 1, want: 10},
		"a similar log":          {before: learned(30), plain: 62, filtered: 38, want: 30},
		"half a round more":      {before: learned(50), plain: 80, filtered: 40, want: 50},
		"a short log":            {before: learned(30), filtered: 5, want: 30},
		"another mix":            {before: learned(30), plain: 10, filtered: 90, want: 90},
		"a rule without a share": {before: learned(0), plain: 95, filtered: 5, want: 10},
	} {
		table := newTable(0)
		q := scan("cosine")
		q.Count = c.plain
		seen := table.AddQueries(q)
		if c.filtered > 0 {
			q.Count = c.filtered
			q.Conditions = []predicate.Condition{{Column: "tenant", Operator: predicate.Equals}}
			q.Postfilter = c.postfilter
			seen = seen.Plus(table.AddQueries(q))
		}

		first := rule.Rule{Learned: after(c.before, seen)}
		second := rule.Rule{Learned: after(first.Learned, seen)}

		if first.UseOf("vector").FilteredPercent != c.want || !rule.Same(&first, &second) {
			t.Errorf("%s: learned %+v, and then %+v", name, first.Learned, second.Learned)
		}
	}
}
