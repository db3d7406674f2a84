package admission_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Upkeep needs a table and nothing else. An optimize may name an index.
func TestUpkeep(t *testing.T) {
	const day = times.Duration(24 * time.Hour)
	for name, tc := range map[string]struct {
		change    func(*intake.Submission)
		name, key string
		olderThan times.Duration
		says      string // of a refusal, or of nothing to do
	}{
		"one index":         {func(s *intake.Submission) { s.Mutation, s.IndexName = mutation.Optimize, "VEC_ivfpq" }, "Vec_IvfPq", "vec_ivfpq", 0, ""},
		"all indexes":       {func(s *intake.Submission) { s.Mutation = mutation.Optimize }, "", "TABLE", 0, ""},
		"compact":           {func(s *intake.Submission) { s.Mutation = mutation.Compact }, "", "TABLE", 0, ""},
		"cleanup":           {func(s *intake.Submission) { s.Mutation = mutation.Cleanup }, "", "CLEANUP", 7 * day, ""},
		"cleanup after 2d":  {func(s *intake.Submission) { s.Mutation, s.OlderThan = mutation.Cleanup, 2*day }, "", "CLEANUP", 2 * day, ""},
		"cleanup after 1d":  {func(s *intake.Submission) { s.Mutation, s.OlderThan = mutation.Cleanup, day }, "", "CLEANUP", day, ""},
		"cleanup at once":   {func(s *intake.Submission) { s.Mutation, s.OlderThan = mutation.Cleanup, 1 }, "", "", 0, "younger than 1s are kept"},
		"compact after 2d":  {func(s *intake.Submission) { s.Mutation, s.OlderThan = mutation.Compact, 2*day }, "", "", 0, "CLEANUP only"},
		"missing index":     {func(s *intake.Submission) { s.Mutation, s.IndexName = mutation.Optimize, "x" }, "", "", 0, "no such index"},
		"Lance's own index": {func(s *intake.Submission) { s.Mutation, s.IndexName = mutation.Optimize, "__lance_x" }, "", "", 0, "belong to Lance"},
		"compact an index":  {func(s *intake.Submission) { s.Mutation, s.IndexName = mutation.Compact, "x" }, "", "", 0, "takes no index name"},
		"compact a column":  {func(s *intake.Submission) { s.Mutation, s.Column = mutation.Compact, "vec" }, "", "", 0, "takes no index type, column"},
		"no index at all": {func(s *intake.Submission) {
			s.Mutation, s.Table = mutation.Optimize, dataset(t, "typed.lance")
		}, "", "", 0, "has no index"},
		"a table that cannot be read": {func(s *intake.Submission) {
			s.Mutation, s.Catalog, s.Table = mutation.Compact, "lake", "az://bucket/t"
		}, "", "", 0, "COMPACT needs that"},
		"a version from the caller": {func(s *intake.Submission) {
			s.Mutation, s.DatasetVersion = mutation.Cleanup, 7
		}, "", "", 0, "that the master can read"},
	} {
		t.Run(name, func(t *testing.T) {
			s := intake.Submission{Actor: "alice", Catalog: "local", Table: dataset(t, "indexed.lance")}
			tc.change(&s)
			out, err := newCluster(t).service.Submit(t.Context(), s)
			said := out.Detail
			if err != nil {
				said = err.Error()
			}
			if out.Job == nil {
				if tc.says == "" || !strings.Contains(said, tc.says) {
					t.Errorf("got %q, want %q", said, tc.says)
				}
				return
			}
			r := out.Job
			if r.Target.IndexName != tc.name || r.Target.IndexKey != tc.key || r.Spec.OlderThan != tc.olderThan || tc.says != "" {
				t.Errorf("got %+v, %+v", r.Target, r.Spec)
			}
		})
	}
}
