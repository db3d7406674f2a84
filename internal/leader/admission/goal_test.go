package admission_test

import (
	"cmp"
	"context"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
)

// submit sends a request of alice about a fixture.
func (c *cluster) submit(s intake.Submission) (intake.SubmissionOutcome, error) {
	s.Actor, s.Catalog = cmp.Or(s.Actor, "alice"), cmp.Or(s.Catalog, "local")
	if s.Catalog == "local" {
		s.Table = dataset(c.t, s.Table+lance.Suffix)
	}
	return c.service.Submit(context.WithoutCancel(c.t.Context()), s)
}

func TestGoalOfARequest(t *testing.T) {
	type request = intake.Submission
	const replace = mutation.Replace
	cosine, choose := map[string]string{"Metric": "cosine"}, indextype.Goal{Choose: true}
	for name, tc := range map[string]struct {
		request
		goal  indextype.Goal
		guess indextype.Type
	}{
		"nothing named":     {request{Table: "typed", Column: "vec"}, choose, indextype.IVFPQ},
		"a scalar column":   {request{Table: "typed", Column: "id"}, choose, indextype.BTree},
		"a named reader":    {request{Table: "typed", Column: "vec", Properties: cosine, Options: job.Options{OldestReader: readers.CurrentLance}}, indextype.Goal{Choose: true, KnowsReaders: true}, indextype.IVFPQ},
		"a type":            {request{Table: "typed", Column: "vec", IndexType: "ivf_pq"}, indextype.Goal{}, indextype.IVFPQ},
		"a parameter":       {request{Table: "typed", Column: "vec", Properties: map[string]string{"num_partitions": "2"}}, indextype.Goal{}, indextype.IVFPQ},
		"a target":          {request{Table: "typed", Column: "vec", Recall: 1}, indextype.Goal{Choose: true, Recall: 1}, indextype.IVFPQ},
		"a type and a size": {request{Table: "typed", Column: "id", IndexType: "btree", MaxSize: 9}, indextype.Goal{MaxSize: 9}, indextype.BTree},
		"a share":           {request{Table: "typed", Column: "vec", MaxShare: 0.25}, indextype.Goal{Choose: true, MaxShare: 0.25}, indextype.IVFPQ},
		"an old reader":     {request{Table: "typed", Column: "vec", Properties: cosine}, choose, indextype.IVFPQ},
		"rows unknown": {
			request{Catalog: "lake", Table: "s3://bucket/t.lance", Column: "vec", DatasetVersion: 7, SchemaContract: vecContract},
			choose, indextype.IVFFlat,
		},
		"nothing to replace": {request{Table: "typed", Column: "vec", Mutation: replace}, choose, indextype.IVFPQ},
		"a rebuild":          {request{Table: "indexed", Column: "vec", Mutation: replace}, indextype.Goal{}, indextype.IVFPQ},
		"a rebuild with a target": {
			request{Table: "indexed", Column: "vec", Mutation: replace, Recall: 0.9}, indextype.Goal{Choose: true, Recall: 0.9}, indextype.IVFPQ,
		},
		"a rebuild by maintenance": {
			request{Table: "indexed", Column: "vec", Mutation: replace, Actor: job.ActorSystem}, indextype.Goal{NoWorse: true}, indextype.IVFPQ,
		},
		"full text stays full text": {
			request{Table: "nested", Column: "text", Mutation: replace, MaxSize: 9}, indextype.Goal{MaxSize: 9}, indextype.Inverted,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			out, err := c.submit(tc.request)
			if err != nil {
				t.Fatal(err)
			}
			if spec := out.Job.Spec; !reflect.DeepEqual(spec.Goal, tc.goal) || spec.IndexType != tc.guess {
				t.Errorf("got %+v", spec)
			}
			if dispatch.Unable(nil, out.Job, c.Settings(), true) == "" && tc.goal.Binding() {
				t.Error("another backend may get it")
			}
		})
	}
}

func TestGoalsThatAreRefused(t *testing.T) {
	for says, s := range map[string]intake.Submission{
		"for 95 % write 0.95":      {Column: "vec", Recall: 95},
		"at most 1, not NaN":       {Column: "vec", Recall: math.NaN()},
		"at most 1, not +Inf":      {Column: "vec", Recall: math.Inf(1)},
		"at most 1, not -0.5":      {Column: "vec", Recall: -0.5},
		"at most 1, not 25":        {Column: "vec", MaxShare: 25},
		"in bytes and as a share":  {Column: "vec", MaxSize: 9, MaxShare: 0.5},
		"size bound is negative":   {Column: "vec", MaxSize: -1},
		"with vector indexes only": {Column: "id", Recall: 0.9},
		"CHECK takes no recall":    {Mutation: mutation.Check, Recall: 0.9},
		"go with CHECK only":       {Column: "vec", Queries: [][]float32{{1}}},
	} {
		s.Table = "typed"
		if _, err := newCluster(t).submit(s); !refuse.Is(err, refuse.CodeInvalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
}

// Another backend builds what it always did, and a target that it cannot promise is refused.
func TestGoalsNeedAWorker(t *testing.T) {
	c := newCluster(t)
	c.backend("be.example.org")
	if _, err := c.submit(intake.Submission{Table: "typed", Column: "vec", Recall: 0.9}); err == nil || !strings.Contains(err.Error(), "lancemaster worker") {
		t.Errorf("got %v", err)
	}
	out, err := c.submit(intake.Submission{Table: "typed", Column: "vec"})
	if err != nil || out.Job.Spec.IndexType != indextype.IVFPQ || out.Job.Spec.Goal.Choose {
		t.Errorf("got %+v, %v", out.Job, err)
	}
}

func TestACheckRunsBesideOtherJobs(t *testing.T) {
	check := intake.Submission{Table: "indexed", Mutation: mutation.Check, IndexName: "vec_ivfpq", Options: job.Options{OldestReader: readers.Lance(0, 20)}}
	for _, other := range []intake.Submission{
		{Table: "indexed", Mutation: mutation.Compact},
		{Table: "indexed", Mutation: mutation.Replace, Column: "vec"},
	} {
		for _, order := range [][]intake.Submission{{check, other}, {other, check}} {
			c := newCluster(t)
			for _, s := range order {
				if _, err := c.submit(s); err != nil {
					t.Errorf("%s beside %s: %v", check.Mutation, other.Mutation, err)
				}
			}
			if _, err := c.submit(check); !refuse.Is(err, refuse.CodeFenceHeld) {
				t.Errorf("a second check: %v", err)
			}
		}
	}
}

func TestQueriesOfACheck(t *testing.T) {
	vector := []float32{1, 0, 0, 0, 0, 0, 0, 0}
	many := make([][]float32, 201)
	for i := range many {
		many[i] = vector
	}
	for says, s := range map[string]intake.Submission{
		"":                                       {Queries: [][]float32{vector}},
		"have 2 dimensions, and Vec_IvfPq has 8": {Queries: [][]float32{{1, 2}}},
		"query 2 has 1 dimensions":               {Queries: [][]float32{vector, {1}}},
		"query 1 holds NaN":                      {Queries: [][]float32{append([]float32{float32(math.NaN())}, vector[1:]...)}},
		"the limit is 200":                       {Queries: many},
		"is none":                                {Queries: [][]float32{vector}, Table: "nested", IndexName: "text_idx"},
		"the table has none":                     {Queries: [][]float32{vector}, Table: "nested"},
	} {
		s.Table, s.Mutation = cmp.Or(s.Table, "indexed"), mutation.Check
		out, err := newCluster(t).submit(s)
		switch {
		case says != "":
			if err == nil || !strings.Contains(err.Error(), says) {
				t.Errorf("got %v, want %q", err, says)
			}
		case err != nil || out.Job.Target.IndexName != "Vec_IvfPq" || out.Job.Spec.Queries != "AACAPw"+strings.Repeat("A", 37)+"=":
			t.Errorf("got %+v, %v", out.Job, err)
		}
	}
}
