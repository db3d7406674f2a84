package rule_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestColumnsWithColons(t *testing.T) {
	for word, want := range map[string][2]string{
		"dc:title": {"dc:title", ""}, "dc:type": {"dc:type", ""}, "dc:title:fts": {"dc:title", "fts"}, "a:b:c": {"a:b:c", ""},
		"title:BTree": {"title", "BTree"}, "title:invertd": {"title", "invertd"}, "v:ivf": {"v", "ivf"}, "v:hnsw": {"v", "hnsw"}, "odd:json:": {"odd:json", ""},
	} {
		var r, again rule.Rule
		r.AskFor([]string{word})
		x := r.Indexes[0]
		if again.AskFor([]string{x.Word()}); x.Column != want[0] || string(x.Type) != want[1] || again.Indexes[0].Column != x.Column {
			t.Errorf("%s asks for %+v, and its word for %+v", word, x, again.Indexes)
		}
	}
}

// --metric and --recall are stored on every index whose type is open, and a scalar type would be refused with them.
func TestAScalarTypeDropsTheSettingsForVectors(t *testing.T) {
	r := rule.Rule{Tables: "lake/**"}
	for _, column := range []string{"text", "vec"} {
		r.Indexes = append(r.Indexes, rule.Index{Column: column, Recall: 0.9, Set: []string{"metric=cosine"}, Filters: []string{"id"}})
	}
	r.AskFor([]string{"text:fts", "vec:ivf_pq"})
	if _, refusal := rule.Check(r); refusal != nil || r.Indexes[1].Recall != 0.9 || len(r.Indexes[1].Set) != 1 {
		t.Errorf("the indexes are %+v: %v", r.Indexes, refusal)
	}
}
