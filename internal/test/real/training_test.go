//go:build real && linux

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

func TestClonesAndBranchesWithRelativePathsAreWhole(t *testing.T) {
	t.Parallel()
	d, db := disk{t: t}, t.TempDir()
	d.lance("related", db)

	d.says(0, "3 tables", "scan", db)
	d.says(0, "3 tables", "verify", db, "--read-data")
	d.says(0, "for clones", "reclaim", db, "--yes")
	d.says(0, "built id_idx", "run", db, "--index", "id", "--keep-versions", "1s", "--fresh-handles")

	d.lance("read_related", db)
}

// backfills takes a table and a step, and prints the table's indexes and the bytes of data that the step has written.
const backfills = `
import pathlib, sys, lance, numpy as np, pyarrow as pa
path, step = sys.argv[1:]
def rows(ids):
    dice = np.random.default_rng()
    vectors = pa.FixedSizeListArray.from_arrays(pa.array(dice.random(32 * len(ids), np.float32)), 32)
    return pa.table({"id": ids, "label": [len(ids)] * len(ids), "vec": vectors, "image": [dice.bytes(300) for _ in ids]})
def stored(): return sum(file.stat().st_size for file in pathlib.Path(path).glob("data/*"))
before = stored()
if step == "create":
    lance.write_dataset(rows(range(27_000)), path)
elif step == "restore":
    lance.dataset(path, "before").restore()
elif step != "show":
    ds, ids = lance.dataset(path), range(0, 27_000, 3 if step == "label" else 1350)
    if step == "vec":
        ds.tags.create("before", ds.version)
    ds.merge_insert("id").when_matched_update_all().execute(rows(ids).select(["id", step]))
print(*(index.index_type for index in lance.dataset(path).describe_indices()), "kB" if stored() - before < 1e5 else "MB")
`

// backfilled is a table whose rule has learned its key, and has built a BTREE on that.
type backfilled struct {
	disk
	db string
}

func newBackfilled(t *testing.T, indexes string) backfilled {
	t.Helper()
	b := backfilled{disk{t: t}, t.TempDir()}
	rules := filepath.Join(t.TempDir(), "rules.yaml")
	must(t, os.WriteFile(rules, []byte("rules: [{tables: local/train, indexes: ["+indexes+"], learned: [{column: id, key: true}]}]"), 0o600))
	b.step("create", "MB")
	b.says(0, "built id_idx", "run", b.db, "--rules", rules)
	return b
}

func (b backfilled) step(step, want string) {
	b.t.Helper()
	if r := programs.Run(b.t, nil, python, "-c", backfills, b.db+"/train.lance", step); strings.TrimSpace(r.Stdout) != want {
		b.t.Fatalf("after %s, want %q: %s", step, want, r)
	}
}

func TestABackfillOfLabelsKeepsTheIndexOfItsKey(t *testing.T) {
	t.Parallel()
	b := newBackfilled(t, "")

	b.step("label", "BTree kB")
	b.says(0, "checked id_idx", "run", b.db)

	b.step("show", "BTree kB")
}

func TestARuleDropsItsIndexAfterAFewVectors(t *testing.T) {
	t.Parallel()
	b := newBackfilled(t, "")

	b.step("vec", "BTree MB")
	b.says(0, "dropped id_idx", "run", b.db)

	b.step("show", "kB")
}

func TestARollbackEndsTheAlarmOfSlowedUpserts(t *testing.T) {
	t.Parallel()
	b := newBackfilled(t, "{column: id}")
	b.step("vec", "BTree MB")
	b.says(3, "INDEX_SLOWS_WRITES", "run", b.db)

	b.step("restore", "BTree kB")

	b.says(0, "", "run", b.db)
}
