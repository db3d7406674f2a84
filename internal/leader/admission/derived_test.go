package admission_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// A table and a column are enough: all else follows from the table, and the job says it.
func TestLittleIsEnough(t *testing.T) {
	c := newCluster(t)
	c.catalog(catalog.Catalog{Name: "fixtures", Root: filepath.Dir(dataset(t, "typed.lance"))})
	c.worker()
	for _, tc := range []struct {
		s                       intake.Submission
		kind                    indextype.Type
		name, column, says, nul string
	}{
		{intake.Submission{Table: "fixtures/typed", Column: "vec"}, indextype.IVFPQ, "vec_idx", "vec", `"num_partitions":"1","num_sub_vectors":"1"`, "false"},
		{intake.Submission{Table: "fixtures/typed", Column: "TITLE"}, indextype.BTree, "title_idx", "title", "", "false"},
		{intake.Submission{Table: "fixtures/typed", Column: "flag"}, indextype.Bitmap, "flag_idx", "flag", "", "false"},
		{intake.Submission{Table: "fixtures/nested", Column: "META.vec"}, indextype.IVFPQ, "meta.vec_idx", "meta.vec", `"num_sub_vectors":"1"`, "true"},
		{intake.Submission{Table: "fixtures/typed", Column: "title", IndexType: "fts", IndexName: "words"}, indextype.Inverted, "words", "title", `"language":"English"`, "false"},
	} {
		for _, dry := range []bool{true, false} {
			tc.s.Actor, tc.s.DryRun = "alice", dry
			out, err := c.service.Submit(t.Context(), tc.s)
			if err != nil {
				t.Errorf("%+v: %v", tc.s, err)
				continue
			}
			target, spec := out.Job.Target, out.Job.Spec
			if target.Catalog != "fixtures" || target.Database != "default" || target.Table != filepath.Base(tc.s.Table) || target.IndexName != tc.name ||
				spec.Mutation != mutation.Create || spec.IndexType != tc.kind || spec.Column != tc.column || !strings.Contains(spec.PropertiesJSON, tc.says) ||
				!strings.Contains(out.Job.Snapshot.SchemaContract, `"nn":"`+strings.ToLower(tc.column)+`"`) ||
				!strings.Contains(out.Job.Snapshot.SchemaContract, `"nul":`+tc.nul) {
				t.Errorf("%+v: got %+v, %+v, %+v", tc.s, target, spec, out.Job.Snapshot)
			}
			if len(spec.UUID) == 36 == dry {
				t.Errorf("dry run %v: the job has the UUID %q", dry, spec.UUID)
			}
		}
	}
}

// An index that is there counts whatever its type, where the request names none.
func TestAnIndexOfAnyTypeIsEnough(t *testing.T) {
	c := newCluster(t)
	c.set("admission.nullable_columns", "allow")
	s := intake.Submission{Actor: "alice", Catalog: "local", Table: dataset(t, "nested.lance"), Column: "text", IfNotExists: true}
	if out, err := c.service.Submit(t.Context(), s); err != nil || out.Kind != intake.SubmissionNoop || !strings.Contains(out.Detail, "text_idx") {
		t.Errorf("got %+v, %v", out, err)
	}
	s.IndexType = "btree"
	if _, err := c.service.Submit(t.Context(), s); !refuse.Is(err, refuse.CodeIndexExists) || !strings.Contains(err.Error(), "it is INVERTED, not BTREE") {
		t.Errorf("got %v", err)
	}
}

func TestTheNameThatFollowsMayBeTooLong(t *testing.T) {
	c := newCluster(t)
	s := remote(t)
	s.Column, s.IndexName = strings.Repeat("x", 61), ""
	s.SchemaContract = strings.Replace(vecContract, `"nn":"vec"`, `"nn":"`+s.Column+`"`, 1)
	if _, err := c.service.Submit(t.Context(), s); !refuse.Is(err, refuse.CodeInvalid) || !strings.Contains(err.Error(), "give a shorter name") {
		t.Errorf("got %v", err)
	}
}

// An address in no catalog is as good as any other where the setting allows it.
func TestAnyAddress(t *testing.T) {
	c := newCluster(t)
	c.set("admission.any_address", "true")
	s := ivf(t)
	s.Catalog, s.Database, s.Name = "", "", ""
	out, err := c.service.Submit(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	want := job.Target{
		Store: "file", Database: "default", Table: "typed", Provider: job.Provider,
		Locator: "file://" + dataset(t, "typed.lance"), IndexName: "Demo_Vec", IndexKey: "demo_vec",
	}
	if out.Job.Target != want {
		t.Errorf("got %+v, want %+v", out.Job.Target, want)
	}
}

// worker registers a worker, which takes nullable columns and builds what not every backend does.
func (c *cluster) worker() {
	c.t.Helper()
	c.must(job.AddBackend{Header: job.Header{At: 1, Actor: "w"}, Worker: true, Address: job.Address{Host: "w", BePort: 9060, HeartbeatPort: 9050}})
}

// Every admissible column of typed.lance, also in another case.
func TestTypeMatrixAdmits(t *testing.T) {
	for kind, columns := range map[string][]string{
		"ivf_pq": {"vec", "Vec16"},
		"btree":  {"meta.USERID", "id", "ENTITYID", "title", "day", "ts", "ts_naive", "score", "price"},
		"bitmap": {"flag", "id", "title", "day"},
	} {
		for _, column := range columns {
			c := newCluster(t)
			s := ivf(t)
			s.IndexType, s.Column = kind, column
			if kind != "ivf_pq" {
				s.Properties = nil
			}
			out, err := c.service.Submit(t.Context(), s)
			if err != nil {
				t.Errorf("%s on %s: %v", kind, column, err)
			} else if stored := map[string]string{"ENTITYID": "entityId", "meta.USERID": "meta.userId"}[column]; stored != "" && out.Job.Spec.Column != stored {
				t.Errorf("%s is stored as %s", column, out.Job.Spec.Column)
			}
		}
	}
}

// While no backend is registered, a job that needs a worker is admitted and waits for the first.
func TestJobsWaitForTheFirstWorker(t *testing.T) {
	c := newCluster(t)
	for _, s := range []intake.Submission{{Column: "note"}, {Column: "title", IndexType: "fts"}} {
		s.Actor, s.Catalog, s.Table = "alice", "local", dataset(t, "typed.lance")
		if out, err := c.service.Submit(t.Context(), s); err != nil || out.Job.State != job.StatePending {
			t.Errorf("%s: got %+v, %v", s.Column, out, err)
		}
	}
}
