package usage

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestWhichCallsLeaveAnIndexUnused(t *testing.T) {
	const before, built, after = 1, 2, 3
	btree, inverted := Index{"id", indextype.BTree, built}, Index{"text", indextype.Inverted, built}
	byID := []predicate.Condition{{Column: "id", Operator: predicate.Equals}}
	search := Call{Kind: Search, Column: "vector", Indexed: 1, LastAt: after}
	for name, c := range map[string]struct {
		index  Index
		calls  []Call
		unused bool
	}{
		"no calls":                  {btree, nil, false},
		"only the history":          {btree, []Call{{Kind: Delete, FromHistory: true}}, false},
		"calls of other columns":    {btree, []Call{search}, true},
		"lookups that scan":         {btree, []Call{{Kind: Lookup, Conditions: byID, LastAt: after}}, true},
		"an indexed lookup":         {btree, []Call{{Kind: Lookup, Conditions: byID, Indexed: 1}}, false},
		"a prefilter before it":     {btree, []Call{{Kind: Search, Conditions: byID, LastAt: before}}, true},
		"a prefilter after it":      {btree, []Call{{Kind: Search, Conditions: byID, LastAt: after}}, false},
		"a postfilter":              {btree, []Call{{Kind: Search, Conditions: byID, Postfilter: true, LastAt: after}}, true},
		"upserts by its column":     {btree, []Call{search, {Kind: Upsert, FromHistory: true, LastAt: after}}, false},
		"deletes in the history":    {btree, []Call{search, {Kind: Delete, Conditions: byID, FromHistory: true, LastAt: after}}, false},
		"text searches that scan":   {inverted, []Call{{Kind: Text, Column: "text", LastAt: after}}, true},
		"a search of several texts": {inverted, []Call{{Kind: Text, Indexed: 1}}, false},
		"an index of unknown type":  {Index{Column: "id"}, []Call{search}, false},
	} {
		seen := Seen{Learned: []rule.Use{{Column: "id", Key: true}}, Calls: c.calls}

		if got := seen.LeavesUnused(c.index); got != c.unused {
			t.Errorf("with %s, unused is %t", name, got)
		}
	}
}
