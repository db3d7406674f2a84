package admission_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// An earlier release locked a table under the path that it was given, also through a link.
func TestAJobOfAnEarlierReleaseKeepsItsLock(t *testing.T) {
	c, s := newCluster(t), ivf(t)
	link := filepath.Join(t.TempDir(), "link.lance")
	if err := os.Symlink(s.Table, link); err != nil {
		t.Fatal(err)
	}
	s.Table, s.DryRun = link, true
	planned, err := c.service.Submit(t.Context(), s)
	if err != nil || planned.Job.Target.Locator == "file://"+link {
		t.Fatalf("the link is not followed: %+v, %v", planned, err)
	}
	old := planned.Job
	old.Target.Locator = "file://" + link
	c.must(job.Admit{Header: job.Header{At: 1, Actor: "ann"}, Target: old.Target, Spec: old.Spec, Snapshot: old.Snapshot})
	s.DryRun = false
	if _, err := c.service.Submit(t.Context(), s); !refuse.Is(err, refuse.CodeFenceHeld) {
		t.Errorf("a second job on the index: %v", err)
	}
}

// An earlier release also locked a table under the scheme that it was given.
func TestAJobOfAnEarlierReleaseKeepsItsLockInAStore(t *testing.T) {
	for _, uri := range []string{"s3a://lake/items.lance", "abfs://lake/items.lance"} {
		c, s := newCluster(t), remote(t)
		s.Table, s.DryRun = uri, true
		planned, err := c.service.Submit(t.Context(), s)
		if err != nil || planned.Job.Target.Locator == uri {
			t.Fatalf("%s is not respelled: %+v, %v", uri, planned, err)
		}
		old, today := planned.Job, planned.Job.Target.Locator
		old.Target.Locator = uri
		old.Target.Store = catalog.StoreFor(c.Catalog(s.Catalog), uri)
		c.must(job.Admit{Header: job.Header{At: 1, Actor: "ann"}, Target: old.Target, Spec: old.Spec, Snapshot: old.Snapshot})
		s.DryRun = false
		for _, s.Table = range []string{uri, today} {
			if _, err := c.service.Submit(t.Context(), s); !refuse.Is(err, refuse.CodeFenceHeld) {
				t.Errorf("a second job on the index of %s: %v", s.Table, err)
			}
		}
		s.IndexName = "another"
		if _, err := c.service.Submit(t.Context(), s); err != nil {
			t.Errorf("a job on another index of %s: %v", s.Table, err)
		}
	}
}
