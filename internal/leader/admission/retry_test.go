package admission_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// afterFixtures is a time when all indexes of the fixtures were there.
var afterFixtures = times.MillisOf(time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC))

// cancelled submits a job and cancels it.
func (c *cluster) cancelled(s intake.Submission) *job.Record {
	c.t.Helper()
	out, err := c.submit(s)
	if err != nil || out.Job == nil {
		c.t.Fatal(out, err)
	}
	c.must(job.Cancel{Header: job.Header{At: 6000, Actor: "alice"}, Job: out.Job.ID, Expected: out.Job.Revision})
	old := c.Job(out.Job.ID).Clone()
	old.CreatedAt = afterFixtures
	return old
}

func TestARetryAsksForTheSame(t *testing.T) {
	type request = intake.Submission
	const replace = mutation.Replace
	for name, s := range map[string]request{
		"the worker chooses":   {Table: "typed", Column: "vec", Properties: map[string]string{"metric": "cosine"}, Recall: 0.9, MaxSize: 1 << 30},
		"a scalar column":      {Table: "typed", Column: "entityid", IfNotExists: true, ExecuteDeadline: times.Duration(time.Minute)},
		"type and parameters":  {Table: "typed", Column: "vec", IndexName: "Mine", IndexType: "ivf_hnsw_sq", Properties: map[string]string{"m": "8"}},
		"full text":            {Table: "typed", Column: "title", IndexType: "fts", Options: job.Options{OldestReader: readers.Lance(3, 0)}},
		"a nested column":      {Table: "typed", Column: "meta.userId", Database: "db", Name: "things"},
		"a rebuild":            {Table: "indexed", Column: "vec", Mutation: replace},
		"a rebuild, full text": {Table: "nested", Column: "text", Mutation: replace},
		"a rebuild to a goal":  {Table: "indexed", Column: "vec", Mutation: replace, Recall: 0.9},
		"nothing to replace":   {Table: "typed", Column: "vec", Mutation: replace},
		"by maintenance":       {Table: "indexed", Column: "vec", Mutation: replace, Actor: job.ActorSystem},
		"a drop":               {Table: "indexed", IndexName: "vec_ivfpq", Mutation: mutation.Drop},
		"an optimize":          {Table: "indexed", IndexName: "vec_ivfpq", Mutation: mutation.Optimize},
		"a compaction":         {Table: "behind", Mutation: mutation.Compact},
		"a cleanup":            {Table: "behind", Mutation: mutation.Cleanup, Options: job.Options{OlderThan: times.Duration(900 * time.Hour)}},
		"a check":              {Table: "indexed", Mutation: mutation.Check},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			old := c.cancelled(s)
			out, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "r", old)
			if err != nil || out.Kind != intake.SubmissionAdmitted {
				t.Fatal(out, err)
			}
			want := old.Spec
			want.UUID, want.Origin.Reason = out.Job.Spec.UUID, "a retry of job 1"
			if got := out.Job; !reflect.DeepEqual(got.Spec, want) || got.Target != old.Target || got.Creator != "bob" || want.UUID == old.Spec.UUID {
				t.Errorf("got  %+v\nwant %+v", got, old)
			}
			if again, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "r", old); err != nil || again.Kind != intake.SubmissionExisting {
				t.Errorf("with the same request id: %+v, %v", again, err)
			}
			if _, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "", old); !refuse.Is(err, refuse.CodeFenceHeld) {
				t.Errorf("beside the first retry: %v", err)
			}
		})
	}
}

func TestARetryKeepsTheBoundsOfAMerge(t *testing.T) {
	c := newCluster(t)
	c.catalog(catalog.Catalog{Name: "rooted", Root: dataset(t, ""), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	c.must(job.ChangeRules{Header: job.Header{At: 1000, Actor: "alice"}, Put: []rule.Rule{{Tables: "rooted/**", KeepVersions: rule.UsualRetention}}})
	merge := intake.Submission{Catalog: "rooted", Table: "rooted/behind", Mutation: mutation.Compact}
	merge.Routine = job.Routine{MergeOnly: true, MergeFloor: 1 << 20, MergeRoom: 1 << 30}
	if _, err := c.submit(merge); !refuse.Is(err, refuse.CodeInvalid) {
		t.Fatalf("a person's job with a routine: %v", err)
	}
	merge.Actor, merge.Origin.Rule = job.ActorSystem, "rooted/**"
	out, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "", c.cancelled(merge))
	if err != nil || out.Job.Spec.Routine != merge.Routine {
		t.Errorf("the retry: %+v, %v", out.Job, err)
	}
}

func TestRetriesThatAreRefused(t *testing.T) {
	drop := intake.Submission{Table: "indexed", IndexName: "vec_ivfpq", Mutation: mutation.Drop}
	rebuild := intake.Submission{Table: "indexed", Column: "vec", Mutation: mutation.Replace}
	named := func(name string) func(*job.Record) {
		return func(r *job.Record) { r.Target.IndexName, r.Target.IndexKey = name, name }
	}
	const newer = "was built or updated after"
	for name, tc := range map[string]struct {
		intake.Submission
		then func(*job.Record)
		says string
	}{
		"running":              {drop, func(r *job.Record) { r.State = job.StateRunning }, "still RUNNING"},
		"committed":            {drop, func(r *job.Record) { r.State = job.StateCommitted }, "it succeeded"},
		"nothing to do":        {drop, func(r *job.Record) { r.Result.Reason = job.ReasonIfConditionNoop }, "nothing to do"},
		"unknown":              {drop, func(r *job.Record) { r.State = job.StateUnknown }, "may still change the table"},
		"a late success":       {drop, func(r *job.Record) { r.LateResults = []job.LateResult{{Code: job.CodeNativeOK}} }, "had succeeded"},
		"an unread table":      {drop, func(r *job.Record) { r.Snapshot.Source = job.SnapshotCaller }, "cannot tell"},
		"built since, dropped": {drop, func(r *job.Record) { r.Snapshot.DatasetVersion = 3 }, newer},
		"built since, rebuilt": {rebuild, func(r *job.Record) { r.Snapshot.DatasetVersion = 3 }, newer},
		"finished since":       {drop, func(r *job.Record) { r.CreatedAt = 5000 }, newer},
		"another table":        {drop, func(r *job.Record) { r.Snapshot.DatasetVersion = 99 }, newer},
		"dropped since":        {drop, named("gone"), "no index \"gone\" any more"},
		"nothing to rebuild":   {rebuild, named("gone"), "no index \"gone\" any more"},
		"created since":        {intake.Submission{Table: "indexed", Column: "id"}, named("id_btree"), "by now"},
		"its rule is gone": {
			intake.Submission{Table: "behind", Mutation: mutation.Cleanup}, func(r *job.Record) { r.Spec.Origin.Rule = "local/**" }, "no rule asks",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			old := c.cancelled(tc.Submission)
			tc.then(old)
			if _, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "", old); err == nil || !strings.Contains(err.Error(), tc.says) || len(c.All()) != 1 {
				t.Errorf("got %v, want %q", err, tc.says)
			}
		})
	}
}

func TestARetriedCleanupKeepsWhatItsRuleKeepsNow(t *testing.T) {
	c := newCluster(t)
	const month = times.Duration(30 * 24 * time.Hour)
	c.catalog(catalog.Catalog{Name: "rooted", Root: dataset(t, ""), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	c.must(job.ChangeRules{Header: job.Header{At: 1000, Actor: "ops"}, Put: []rule.Rule{{Tables: "rooted/**", KeepVersions: rule.UsualRetention}}})
	old := c.cancelled(intake.Submission{Catalog: "rooted", Table: "rooted/behind", Mutation: mutation.Cleanup, Origin: job.Origin{Rule: "rooted/**"}})
	c.must(job.ChangeRules{Header: job.Header{At: 7000, Actor: "ops"}, Put: []rule.Rule{{Tables: "rooted/**", KeepVersions: month}}})
	if out, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "", old); err != nil || out.Job.Spec.OlderThan != month {
		t.Errorf("got %+v, %v", out.Job, err)
	}
}

func TestARetryKeepsToARuleThatCameLater(t *testing.T) {
	c := newCluster(t)
	c.catalog(catalog.Catalog{Name: "rooted", Root: dataset(t, ""), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	old := c.cancelled(intake.Submission{Catalog: "rooted", Table: "rooted/behind", Mutation: mutation.Cleanup})
	c.must(job.ChangeRules{Header: job.Header{At: old.CreatedAt + 1, Actor: "ops"}, Put: []rule.Rule{{Tables: "rooted/**", Never: []string{"CLEANUP"}}}})
	if out, err := c.service.Retry(t.Context(), "bob", authz.Access{}, "", old); !refuse.Is(err, refuse.CodeWrongState) {
		t.Errorf("got %+v, %v", out.Job, err)
	}
}
