//go:build real

package real

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// script runs Python statements in which uri is the table's address, and db is the folder around it.
func (tb *table) script(code string) {
	tb.t.Helper()
	const head = "import os, sys, lance\nuri = sys.argv[1]\ndb = os.path.dirname(uri)\n"
	if r := programs.Run(tb.t, tb.lanceEnv, python, "-c", head+code, tb.address); r.Code != 0 {
		tb.t.Fatal(r)
	}
}

// says runs a command, checks that its output has a text, and returns its standard output.
func (tb *table) says(want string, args ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), args...)
	if !strings.Contains(r.Stdout+r.Stderr, want) {
		tb.t.Fatalf("%v does not say %q: %s", args, want, r)
	}
	return r.Stdout
}

// A cleanup spares what clones use, also in their history, and removes just what its dry run has counted.
func TestCleanupSparesClones(t *testing.T) {
	for store, launch := range map[string]func(testing.TB) *programs.S3{
		"files": func(testing.TB) *programs.S3 { return nil }, "s3": programs.LaunchS3,
	} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			tb := newTable(t, 1000, launch(t))
			tb.up()
			tb.script(`
rows = lance.dataset(uri).to_table()
for _ in range(5):
    ds = lance.write_dataset(rows, uri, mode="overwrite")
    ds.create_scalar_index("id", "BTREE")
    ds.delete("id < 200")
ds.tags.create("tagged", 1)
ds.create_branch("dev", 13)
ds.shallow_clone(f"{db}/sub/overwritten", 4)
lance.write_dataset(rows, f"{db}/sub/overwritten", mode="overwrite")
`)
			// The second clone is made while the job waits, and has lost the version that would name its origin.
			tb.says("true", "settings", "set", "dispatch.paused=true")
			cleanup := []string{"table", "cleanup", tb.name, "--older-than", "1s"}
			tb.says("job 1", cleanup...)
			tb.script(`
late = lance.dataset(uri).shallow_clone(f"{db}/late.lance", 7)
late.insert(late.head(1))
late.cleanup_old_versions(retain_versions=1)
`)
			var dry api.Submitted // the tag, the branch and the clones keep four versions, and the last overwrite stays with them
			programs.Eventually(t, patience, func() string {
				out := tb.says("removes", append(cleanup, "--dry-run", "-o", "json")...)
				if json.Unmarshal([]byte(out), &dry) != nil || dry.Removes.Versions != 10 || dry.Removes.Count != 5 {
					return out
				}
				return ""
			})
			tb.says("Cleanup deletes 10 versions", "keep", tb.name, "--keep-versions", "1s", "--dry-run")
			tb.says("false", "settings", "set", "dispatch.paused=false")
			var done api.Job
			if err := json.Unmarshal([]byte(tb.says("in 10 versions", "job", "wait", "1", "-o", "json")), &done); err != nil {
				t.Fatal(err)
			}
			if done.Result.Work.Amount != dry.Removes.Bytes {
				t.Errorf("it freed %d bytes, and the dry run said %d", done.Result.Work.Amount, dry.Removes.Bytes)
			}
			tb.script(`
branch = lance.dataset(uri).checkout_version(("dev", None))
for ds in (lance.dataset(f"{db}/sub/overwritten", 4), lance.dataset(f"{db}/late.lance"), branch):
    assert ds.to_table(filter="id >= 500").num_rows == 500
`)
		})
	}
}

// A clone in another catalog, made through a link, holds up rewrites that Lance's own cleanup would make fatal. Once its
// files are gone, both tables say so, and no history is removed.
func TestClonesInDanger(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 1000, nil)
	other := t.TempDir()
	tb.lanceEnv = []string{"OTHER=" + other, "FAR=" + t.TempDir()}
	tb.up()
	tb.says("other", "catalog", "create", "other", other)
	tb.script(`
os.symlink(uri, f"{db}/alias")
os.symlink(db, f"{db}/circle")
os.symlink(os.environ["FAR"], os.environ["OTHER"] + "/team")
lance.dataset(f"{db}/alias").shallow_clone(os.environ["OTHER"] + "/team/copy.lance", 1)
lance.dataset(uri).optimize.enable_auto_cleanup({"interval": 20, "older_than_seconds": 86400})
`)
	tb.says("a clone uses version 1", "table", "compact", tb.name)
	// A new index replaces nothing, but its commit is as fatal once only an old version has the clone's files.
	create := []string{"index", "create", tb.name, "id", "--dry-run"}
	tb.says("CREATE", create...)
	tb.script(`lance.write_dataset(lance.dataset(uri).to_table(), uri, mode="overwrite", max_rows_per_file=500)`)
	tb.says("a clone uses version", create...)
	tb.script(`lance.dataset(uri).tags.create("cloned", 1)`)
	tb.says("CREATE", create...)
	tb.says("COMPACT", "table", "compact", tb.name, "--dry-run")

	tb.says("unmounted", "catalog", "create", "unmounted", other+"-absent")
	tb.says("catalog unmounted may have a clone", "table", "cleanup", tb.name, "--wait")

	if err := os.RemoveAll(filepath.Join(tb.address, "data")); err != nil {
		t.Fatal(err)
	}
	tb.says("files are missing", "table", "show", tb.name)
	tb.says("files are missing", "table", "show", "other/team/copy")
	tb.says("no version was removed", "table", "cleanup", tb.name, "--older-than", "1s", "--wait")
}

// Under a rule that keeps history, no commit of ours sets off the table's own cleanup.
func TestAutoCleanupIsNotSetOff(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 1000, nil)
	tb.up()
	tb.script(`lance.dataset(uri).optimize.enable_auto_cleanup({"interval": 1, "older_than_seconds": 0})`)
	create := []string{"index", "create", tb.name, "id", "--wait"}
	tb.says("true", "settings", "set", "upkeep.paused=true")
	tb.says("new rule", "keep", tb.name, "--keep-versions", "forever")
	tb.says("would set off the table's own cleanup", create...)
	tb.says("changed rule", "keep", tb.name, "--keep-versions", "30d")
	tb.says("would set off the table's own cleanup", create...)
	tb.says("changed rule", "keep", tb.name, "--keep-versions", "1s")
	tb.script("import time\nlance.dataset(uri).create_scalar_index('kind', 'BITMAP')\ntime.sleep(1.1)")
	tb.says("would set off the table's own cleanup", create...) // an open handle may be at the last write
	tb.says("changed rule", "keep", tb.name, "--fresh-handles")
	tb.says("COMMITTED", create...)
	tb.script(`assert lance.dataset(uri).describe_indices()`)
}

// The table's own cleanup is its owner's choice, so a rule that says nothing of versions indexes the table all the same.
func TestAutoCleanupHoldsUpNoIndex(t *testing.T) {
	t.Parallel()
	tb, db := newFolder(t, nil)
	tb.script(`import pyarrow as pa
ds = lance.write_dataset(pa.table({"id": range(1200), "kind": [1, 2] * 600}), uri)
ds.optimize.enable_auto_cleanup({"interval": 1, "older_than_seconds": 0})`)

	tb.ends(0, "built id_idx", "run", db, "--index", "id", "--index", "kind")

	tb.script(`assert {"id_idx", "kind_idx"} <= {x.name for x in lance.dataset(uri).describe_indices()}`)
}

// A stored LanceDB permutation keeps its version of the base table, from our cleanup and from the table's own.
func TestPermutationsKeepTheirVersion(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 1000, nil)
	tb.up()
	tb.script(`
import pyarrow as pa
def permute(name, **metadata):
    plan = pa.table({"row_id": pa.array([1, 0], pa.uint64()), "split_id": pa.array([0, 0], pa.uint64())})
    lance.write_dataset(plan.replace_schema_metadata(metadata), f"{db}/plans/{name}.lance", mode="overwrite")
rows = lance.dataset(uri).to_table()
while lance.write_dataset(rows, uri, mode="overwrite").version < 8:
    pass
permute("shuffled", base_version="3")
permute("shuffled", base_version="5")
permute("of_a_branch", base_version="4", base_branch="dev")
permute("of_a_longer_table", base_version="99")
permute("something_else", base_version="v2")
`)
	cleanup := []string{"table", "cleanup", tb.name, "--older-than", "1s"}
	programs.Eventually(t, patience, func() string {
		if out := tb.says("", append(cleanup, "--dry-run")...); !strings.Contains(out, "5 versions") {
			return out
		}
		return ""
	})
	tb.says("in 5 versions", append(cleanup, "--wait")...)
	tb.script(`
ds = lance.dataset(uri)
assert [v["version"] for v in ds.versions()] == [3, 5, 8]
ds.tags.create("first", 3)
ds.optimize.enable_auto_cleanup({"interval": 20, "older_than_seconds": 86400})
`)
	create := []string{"index", "create", tb.name, "id", "--dry-run"}
	tb.says("a stored permutation may use version 5", create...)
	tb.script(`lance.dataset(uri).tags.create("second", 5)`)
	tb.says("CREATE", create...)
}
