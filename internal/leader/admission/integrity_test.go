package admission_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

func TestOnlyVerifyAndRepairGetThroughToADamagedTable(t *testing.T) {
	c, root := newCluster(t), t.TempDir()
	versions := filepath.Join(root, "items.lance", "_versions")
	if err := os.MkdirAll(versions, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(versions, "3.manifest"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c.catalog(catalog.Catalog{Name: "rooted", Root: root, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
	itself := integrity.Options{Copy: filepath.Dir(versions)}
	for _, asked := range []struct {
		job.Submission
		refused refuse.Code
	}{
		{job.Submission{Mutation: mutation.Compact, Table: "rooted/items"}, refuse.CodeDatasetDamaged},
		{job.Submission{Mutation: mutation.Verify, Table: "rooted/absent"}, refuse.CodeDatasetMissing},
		{job.Submission{Mutation: mutation.Repair, Table: "rooted/items", Integrity: itself}, refuse.CodeInvalid},
		{job.Submission{Mutation: mutation.Undo, Undo: 99}, refuse.CodeNotFound},
	} {
		asked.Catalog = "rooted"
		if out, err := c.submit(asked.Submission); !refuse.Is(err, asked.refused) {
			t.Errorf("%s of %s: %+v, %v", asked.Mutation, asked.Table, out.Job, err)
		}
	}
	for _, kind := range []mutation.Kind{mutation.Verify, mutation.Repair} {
		out, err := c.submit(job.Submission{Mutation: kind, Catalog: "rooted", Table: "rooted/items"})
		if err != nil || out.Job.Snapshot.DatasetVersion != 1 || out.Job.Short() != (kind == mutation.Verify) {
			t.Errorf("%s: %+v, %v", kind, out.Job, err)
		}
	}
}
