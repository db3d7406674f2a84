package admission_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

func TestAFilterBindsTheTarget(t *testing.T) {
	filters := []string{"ID", "id"}
	for recall, s := range map[float64]intake.Submission{
		0.95: {Table: "typed", Column: "vec", IndexType: "ivf_pq", Filters: filters},
		0.9:  {Table: "indexed", Column: "vec", Mutation: mutation.Replace, Recall: 0.9, Filters: filters},
		0:    {Table: "indexed", Mutation: mutation.Check, Filters: filters},
	} {
		c := newCluster(t)
		out, err := c.submit(s)
		if err != nil {
			t.Fatal(err)
		}
		if goal := out.Job.Spec.Goal; goal.Recall != recall || !slices.Equal(goal.Filters, []string{"id"}) {
			t.Errorf("%s has the goal %+v", s.Mutation, goal)
		}
	}
}

func TestFiltersThatAreRefused(t *testing.T) {
	id := []string{"id"}
	for says, s := range map[string]intake.Submission{
		`no column "di" to filter by`: {Column: "vec", Filters: []string{"di"}},
		`"vec" holds neither`:         {Column: "vec", Filters: []string{"vec"}},
		"the limit is 4":              {Column: "vec", Filters: []string{"a", "b", "c", "d", "e"}},
		"must not be empty":           {Column: "vec", Filters: []string{""}},
		`column "id" gets none`:       {Column: "id", IndexName: "other", Filters: id},
		"the check has none":          {Mutation: mutation.Check, IndexName: "id_btree", Filters: id},
		"COMPACT takes no filter":     {Mutation: mutation.Compact, Filters: id},
	} {
		s.Table = "indexed"
		if _, err := newCluster(t).submit(s); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
}

func TestARetryKeepsAnEmptyListOfFilters(t *testing.T) {
	for _, s := range []intake.Submission{{Mutation: mutation.Check}, {Mutation: mutation.Replace, Column: "vec"}} {
		c := newCluster(t)
		s.Table = "indexed"
		s.Filters = []string{}
		old := c.cancelled(s)
		c.must(job.NoteTable{
			Header: job.Header{At: 6000, Actor: job.ActorSystem}, Store: old.Target.TableKey().Store, Locator: old.Target.Locator,
			Status: c.statusWith(old.Target, job.IndexStatus{
				Name: "Vec_IvfPq", Column: "vec", Quality: job.Quality{Goal: indextype.Goal{Choose: true, Recall: 0.9, Filters: []string{"id"}}},
			}),
		})
		out, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "", old)
		if err != nil || !reflect.DeepEqual(out.Job.Spec.Goal, indextype.Goal{NoFilters: true}) {
			t.Errorf("the retry of %s is %+v, %v", s.Mutation, out.Job, err)
		}
	}
}

// statusWith returns the next status of a table, with one index.
func (c *cluster) statusWith(table job.Target, x job.IndexStatus) *job.PlannerStatus {
	stored, err := state{c.State}.TableRecord(table.TableKey())
	if err != nil {
		c.t.Fatal(err)
	}
	status := stored.PlannerStatus().Clone()
	status.Indexes = []job.IndexStatus{x}
	return status.Next()
}
