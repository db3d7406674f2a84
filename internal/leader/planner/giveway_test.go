package planner

import (
	"slices"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
)

func TestLearnedIndexesGiveWayToTheApplicationsOwn(t *testing.T) {
	searched := rule.Use{Column: "text", Text: true}
	contains := rule.Use{Column: "text", Operators: []predicate.Operator{predicate.Contains}}
	equals := rule.Use{Column: "text", Operators: []predicate.Operator{predicate.Equals}}
	on := func(name string, kind indextype.Type) lance.Index {
		return lance.Index{Name: name, Type: kind, FieldIDs: []int32{0}, Covers: roaring.BitmapOf(0)}
	}
	ours, theirs := on("text_learned_fts", indextype.Inverted), on("text_idx", indextype.Inverted)
	ngram := on("text_learned_ngram", indextype.NGram)
	untrained := theirs
	untrained.Covers = roaring.New()
	undone := &job.PlannerStatus{Vetoes: []job.Veto{{Mutation: mutation.Create, Index: "text_idx", Column: "text"}}}
	for name, c := range map[string]struct {
		use    rule.Use
		has    []lance.Index
		rule   rule.Rule
		status *job.PlannerStatus
		want   []string
	}{
		"a full-text index leaves the usual name free": {use: searched, want: []string{"CREATE text_learned_fts"}},
		"so does an NGRAM":                  {use: contains, want: []string{"CREATE text_learned_ngram"}},
		"others can be replaced":            {use: equals, want: []string{"CREATE text_idx"}},
		"so can one that cannot be dropped": {use: searched, rule: rule.Rule{Never: []string{"REPLACE"}}, want: []string{"CREATE text_idx"}},
		"an undo still holds":               {use: searched, status: undone, want: []string{"CREATE text_idx"}},
		"ours alone stays":                  {use: searched, has: []lance.Index{ours}},
		"ours goes":                         {use: searched, has: []lance.Index{ours, theirs}, want: []string{"DROP text_learned_fts"}},
		"in any order":                      {use: searched, has: []lance.Index{theirs, ours}, want: []string{"DROP text_learned_fts"}},
		"and does not come back":            {use: searched, has: []lance.Index{theirs}},
		"that of an earlier release stays":  {use: searched, has: []lance.Index{theirs, on("mine", indextype.Inverted)}},
		"another type is no successor":      {use: contains, has: []lance.Index{ngram, theirs}},
		"an NGRAM goes, too": {
			use: contains, has: []lance.Index{ngram, on("text_idx", indextype.NGram)}, want: []string{"DROP text_learned_ngram"},
		},
		"ours stays until theirs has rows": {
			use: searched, has: []lance.Index{ours, untrained},
		},
		"one that the rule names stays": {
			use: searched, has: []lance.Index{ours, theirs}, rule: rule.Rule{Indexes: []rule.Index{{Column: "text", Name: ours.Name}}},
		},
	} {
		c.rule.Tables = "lake/t"
		c.rule.Learned = []rule.Use{c.use}
		now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		table := &lance.Dataset{
			Version: 1, Timestamp: now, Rows: 30_000, Fragments: []lance.Fragment{{Rows: 30_000}}, Indexes: c.has,
			Fields: []lance.Field{{ParentID: lance.TopLevel, Name: "text", LogicalType: "string"}},
		}

		plan := For(Input{Rule: &c.rule, Manifest: table, Status: c.status, Settings: job.NewLive().Settings(), Now: now})

		var got []string
		for _, task := range plan.Tasks {
			if task.Mutation.Builds() || task.Mutation == mutation.Drop {
				got = append(got, task.Mutation.String()+" "+task.Index)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
