package admission_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/integrity"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/test/pylance"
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
		intake.Submission
		refused refuse.Code
	}{
		{intake.Submission{Mutation: mutation.Compact, Table: "rooted/items"}, refuse.CodeDatasetDamaged},
		{intake.Submission{Mutation: mutation.Verify, Table: "rooted/absent"}, refuse.CodeDatasetMissing},
		{intake.Submission{Mutation: mutation.Repair, Table: "rooted/items", Options: job.Options{Integrity: itself}}, refuse.CodeInvalid},
		{intake.Submission{Mutation: mutation.Undo, Undo: 99}, refuse.CodeNotFound},
	} {
		asked.Catalog = "rooted"
		if out, err := c.submit(asked.Submission); !refuse.Is(err, asked.refused) {
			t.Errorf("%s of %s: %+v, %v", asked.Mutation, asked.Table, out.Job, err)
		}
	}
	for _, kind := range []mutation.Kind{mutation.Verify, mutation.Repair} {
		out, err := c.submit(intake.Submission{Mutation: kind, Catalog: "rooted", Table: "rooted/items"})
		if err != nil || out.Job.Snapshot.DatasetVersion != 1 || out.Job.Short() != (kind == mutation.Verify) {
			t.Errorf("%s: %+v, %v", kind, out.Job, err)
		}
	}
}

func TestACopyOutsideOfAllCatalogsIsBlamed(t *testing.T) {
	c := newCluster(t)
	c.members = 3
	c.set("admission.any_address", "false")
	c.catalog(catalog.Catalog{
		Name: "store", Options: []catalog.Option{{Key: "endpoint", Value: "http://127.0.0.1:1"}},
		Refresher: catalog.Refresher{Kind: catalog.RefresherNone},
	})
	_, err := c.submit(intake.Submission{Mutation: mutation.Verify, Catalog: "store", Table: "s3://lake/t.lance", Options: job.Options{Integrity: integrity.Options{Copy: "s3://backup/db"}}})
	r, refused := refuse.As(err)
	if !refused || !strings.Contains(r.Message, "the copy s3://backup/db") || !strings.Contains(r.Next, "catalog create") {
		t.Errorf("the error is %v", err)
	}
}

// CheckCommit is the guard of clones.
func (c *cluster) CheckCommit(context.Context, job.Target, bool) error { return c.cloned }

func emptyManifests(t *testing.T, table string, versions ...int) {
	t.Helper()
	for _, version := range versions {
		if err := os.WriteFile(filepath.Join(table, "_versions", fmt.Sprint(version, ".manifest")), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func repairOf(table string) intake.Submission {
	return intake.Submission{Actor: "alice", Mutation: mutation.Repair, Catalog: "local", Table: table}
}

func TestARepairKnowsTheOldestReaderDespiteDamagedManifests(t *testing.T) {
	for name, test := range map[string]struct {
		empty      []int
		remembered bool
	}{
		"the newest":   {empty: []int{3}},
		"an older one": {empty: []int{2}},
		"all":          {empty: []int{1, 2, 3}, remembered: true},
	} {
		t.Run(name, func(t *testing.T) {
			c, table := newCluster(t), filepath.Join(t.TempDir(), "items.lance")
			if err := os.CopyFS(table, os.DirFS(dataset(t, "v1names.lance"))); err != nil {
				t.Fatal(err)
			}
			emptyManifests(t, table, test.empty...)
			want := readers.Lance(8, 0) // wrote the fixture
			if test.remembered {
				want = readers.Lance(3, 0)
				target := job.TargetIn(c.Catalogs(), "file://"+table)
				c.must(job.NoteTable{
					Header: job.Header{At: 1, Actor: job.ActorSystem}, Store: target.Store, Locator: target.Locator,
					SetWriters: true, Writers: []job.Writer{{Version: want, At: 1}},
				})
			}
			for _, kind := range []mutation.Kind{mutation.Verify, mutation.Repair} { // or their plans would differ
				asked := repairOf(table)
				asked.Mutation = kind
				out, err := c.service.Submit(t.Context(), asked)
				if err != nil {
					t.Fatal(err)
				}
				if got := out.Job.Spec.OldestReader; got != want {
					t.Errorf("%s: the oldest reader is %q, want %s", kind, got, want)
				}
			}
		})
	}
}

func TestARepairIsGuardedAgainstAutoCleanupDespiteDamagedManifests(t *testing.T) {
	c, table := newCluster(t), filepath.Join(t.TempDir(), "items.lance")
	pylance.Run(t, "-c", `import sys, lance, pyarrow
ds = lance.write_dataset(pyarrow.table({"id": [1]}), sys.argv[1], enable_v2_manifest_paths=False)
ds.update_config({"lance.auto_cleanup.interval": "20", "lance.auto_cleanup.older_than": "1h"})`, table)
	emptyManifests(t, table, 3, 4)
	c.cloned = errors.New("a clone uses it")
	if _, err := c.service.Submit(t.Context(), repairOf(table)); !errors.Is(err, c.cloned) {
		t.Fatalf("beside a clone: %v", err)
	}
	c.cloned = nil
	if out, err := c.service.Submit(t.Context(), repairOf(table)); err != nil || out.Job.Spec.KeepSince == 0 {
		t.Errorf("it keeps no version for open handles: %+v, %v", out.Job, err)
	}
}

func TestNoCloneHoldsUpTheLosslessRepairOfATableThatDoesNotOpen(t *testing.T) {
	c, table := newCluster(t), filepath.Join(t.TempDir(), "items.lance")
	pylance.Run(t, "-c", `import sys, lance, pyarrow
ds = lance.write_dataset(pyarrow.table({"id": [1]}), sys.argv[1], enable_v2_manifest_paths=False)
ds.update_config({"lance.auto_cleanup.interval": "20", "lance.auto_cleanup.older_than": "1h"})`, table)
	c.cloned = &refuse.Refusal{Code: refuse.CodeInUse, Message: "a clone uses it"}
	repair := repairOf(table)
	repair.Integrity.Accept = integrity.Lossless
	if _, err := c.service.Submit(t.Context(), repair); !refuse.Is(err, refuse.CodeInUse) {
		t.Fatalf("while the table opens: %v", err)
	}

	emptyManifests(t, table, 3)

	if out, err := c.service.Submit(t.Context(), repair); err != nil || out.Job.Spec.KeepSince != job.KeepAll {
		t.Errorf("it does not keep all versions: %+v, %v", out.Job, err)
	}
}

func TestNoCloneHoldsUpALosslessRepairFromACopy(t *testing.T) {
	c, root := newCluster(t), t.TempDir()
	table, clone := filepath.Join(root, "items.lance"), filepath.Join(root, "clone.lance")
	pylance.Run(t, "-c", `import sys, lance, pyarrow
ds = lance.write_dataset(pyarrow.table({"id": [1]}), sys.argv[1], enable_v2_manifest_paths=False)
ds.shallow_clone(sys.argv[2], 1)
ds.update_config({"lance.auto_cleanup.interval": "20", "lance.auto_cleanup.older_than": "1h"})`, table, clone)
	emptyManifests(t, table, 1)
	c.cloned = &refuse.Refusal{Code: refuse.CodeInUse, Message: "a clone uses it"}
	repair := repairOf(table)
	repair.Integrity = integrity.Options{Copy: clone, Accept: "0123456789abcdef"}
	if _, err := c.service.Submit(t.Context(), repair); !refuse.Is(err, refuse.CodeInUse) {
		t.Fatalf("with a loss: %v", err)
	}

	repair.Integrity.Accept = integrity.Lossless

	if out, err := c.service.Submit(t.Context(), repair); err != nil || out.Job.Spec.KeepSince != job.KeepAll {
		t.Errorf("it does not keep all versions: %+v, %v", out.Job, err)
	}
}

func TestNoCommitSetsOffAutoCleanupWhileDeletionsAreHeld(t *testing.T) {
	c, table := newCluster(t), filepath.Join(t.TempDir(), "items.lance")
	pylance.Run(t, "-c", `import sys, lance, pyarrow
ds = lance.write_dataset(pyarrow.table({"id": [1]}), sys.argv[1])
ds.update_config({"lance.auto_cleanup.interval": "20", "lance.auto_cleanup.older_than": "1h"})`, table)
	compaction := repairOf(table)
	compaction.Mutation = mutation.Compact
	if _, err := c.service.Submit(t.Context(), compaction); err != nil {
		t.Fatal(err)
	}

	c.must(job.PauseDeletions{Header: job.Header{At: 1, Actor: job.ActorSystem}, Cause: "restored"})

	out, err := c.service.Submit(t.Context(), compaction) // the first one was cancelled, or it would have the lock
	if err != nil || out.Job.Spec.KeepSince != job.KeepAll {
		t.Errorf("it does not keep all versions: %+v, %v", out.Job, err)
	}
}

func TestACleanupKeepsAllVersionsForAWaitingRepairOrItsUndo(t *testing.T) {
	c, table := newCluster(t), dataset(t, "v1names.lance")
	head := job.Header{At: 5000, Actor: "test"}
	admit := func(s intake.Submission) *job.Record {
		t.Helper()
		out, err := c.service.Submit(t.Context(), s)
		if err != nil {
			t.Fatal(err)
		}
		return out.Job
	}
	expectKept := func(beside string, from int64) {
		t.Helper()
		cleanup := admit(intake.Submission{Actor: "alice", Mutation: mutation.Cleanup, Catalog: "local", Table: table})
		if got := cleanup.Snapshot.DatasetVersion; got != from {
			t.Errorf("beside %s, a cleanup keeps the versions from %d, want %d", beside, got, from)
		}
		c.must(job.Cancel{Header: head, Job: cleanup.ID, Expected: cleanup.Revision})
	}
	c.must(job.AddBackend{Header: head, Worker: true, Address: job.Address{Host: "w", BePort: 1, HeartbeatPort: 2}})
	repair := admit(repairOf(table))
	expectKept("a repair", 1)
	c.must(job.MarkRunning{Header: head, Job: repair.ID, Expected: repair.Revision, Backend: 1, ProcessEpoch: 7, InvocationID: "i", SecretHash: job.Hash{1}, DeadlineAt: 9000})
	c.must(job.Complete{
		Header: head, Identity: c.Job(repair.ID).Identity(), Code: job.CodeNativeOK, Outcome: job.OutcomeDone, Proof: job.ProofChildReaped,
		Commit: job.Commit{Version: 3, Transaction: "tx"}, Integrity: &integrity.Report{Repaired: true},
	})
	expectKept("no job", 3)
	admit(intake.Submission{Actor: "alice", Mutation: mutation.Undo, Undo: repair.ID})
	expectKept("an undo", 1)
}

func TestWhichVerificationsLookForTheKey(t *testing.T) {
	for name, c := range map[string]struct {
		actor       string
		asked, want integrity.Options
	}{
		"a person's":       {"alice", integrity.Options{}, integrity.Options{Key: []string{"id"}, CountKeys: true}},
		"a scheduled one":  {job.ActorSystem, integrity.Options{ReadBytes: 1}, integrity.Options{ReadBytes: 1, Key: []string{"id"}, CountKeys: true}},
		"before a cleanup": {job.ActorSystem, integrity.Options{}, integrity.Options{}},
		"only for the key": {"alice", integrity.Options{KeyOnly: true}, integrity.Options{Key: []string{"id"}, KeyOnly: true}},
	} {
		cluster := newCluster(t)
		cluster.catalog(catalog.Catalog{Name: "rooted", Root: dataset(t, ""), Refresher: catalog.Refresher{Kind: catalog.RefresherNone}})
		keyed := rule.Rule{Tables: "rooted/**", Learned: []rule.Use{{Column: "id", Key: true}}}
		cluster.must(job.ChangeRules{Header: job.Header{At: 7000, Actor: "ops"}, Put: []rule.Rule{keyed}})

		out, err := cluster.service.Submit(t.Context(), intake.Submission{Actor: c.actor, Mutation: mutation.Verify, Table: "rooted/behind", Options: job.Options{Integrity: c.asked}})

		if err != nil || !reflect.DeepEqual(out.Job.Spec.Integrity, c.want) {
			t.Errorf("%s: %+v, %v", name, out.Job, err)
		}
	}
}
