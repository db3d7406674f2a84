package rule

import (
	"slices"
	"testing"
)

func TestARuleRequestsTheColumnsThatItNamesOrWhoseSearchesItHasLearned(t *testing.T) {
	r := &Rule{
		Indexes: []Index{{Column: "title"}},
		Learned: []Use{{Column: "Title", Text: true}, {Column: "body", Text: true}, {Column: "vector", Metrics: []string{"l2"}}, {Column: "id", Key: true}},
	}

	got := r.RequestedColumns()

	if want := []string{"title", "body", "vector"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := (*Rule)(nil).RequestedColumns(); got != nil {
		t.Errorf("without a rule, got %q", got)
	}
}
