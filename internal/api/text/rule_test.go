package text_test

import (
	"testing"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestARuleClaimsNoMetricForAColumnThatMayBeScalar(t *testing.T) {
	cosine := []string{"metric=cosine"}
	id, vec := rule.Index{Column: "id", Set: cosine}, rule.Index{Column: "vec", Set: cosine}
	for want, indexes := range map[string][]rule.Index{
		"index on id, index on vec (for vector columns: metric=cosine)":                      {id, vec},
		"index on id (for vector columns: metric=cosine), index on vec IVF_PQ metric=cosine": {id, {Column: "vec", Type: indextype.IVFPQ, Set: cosine}},
		"index on id, index on vec (for vector columns: recall at least 0.9)":                {{Column: "id"}, {Column: "vec", Recall: 0.9}},
	} {
		if got := text.RuleExtras(rule.Rule{Indexes: indexes}); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
