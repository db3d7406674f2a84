//go:build real

package real

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// The statement removes a whole fragment, for which it writes no file that could hold a compaction back. It commits with
// the newest version as its read version, as lance-spark 0.4.0 does. It is a Delete, since after
// Spark's Update the repair would wait minutes for a pause.
const (
	withManyFragments = `import pyarrow as pa
lance.write_dataset(pa.table({"id": range(1200)}), uri, max_rows_per_file=20)`
	lateCommit = `ds = lance.dataset(uri)
assert ds.get_fragment(3) is None
assert lance.LanceDataset.commit(uri, lance.LanceOperation.Delete([], [3], "id >= 60 AND id < 80"), ds.version).count_rows() == 1200`
	ids          = `ids = sorted(lance.dataset(uri).to_table()["id"].to_pylist())` + "\n"
	isApplied    = ids + `assert ids == [*range(60), *range(80, 1200)]`
	isNotApplied = ids + `assert ids == list(range(1200))`
)

func TestARuleAppliesALateDelete(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var events strings.Builder
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		_, _ = io.Copy(&events, r.Body)
	}))
	defer hook.Close()
	tb, db := newFolder(t, nil)
	tb.script(withManyFragments)
	tb.ends(0, "rewrote", "run", db, "--keep-versions", "7d")
	tb.succeeds("run", db, "--keep-versions", "") // late deletes remain our duty
	up := programs.Launch(t, "up", tb.env, programs.Path(t, "lancemaster"), "up", db, "--listen", "127.0.0.1:0", "--python", python)
	tb.env = append(tb.env, up.ExpectLine(`(?m)^ *export (LANCEMASTER_ADDR=\S+)`)[1])
	tb.succeeds("settings", "set", "webhook.url="+hook.URL)
	tb.succeeds("run", db, "--lag", "10s")

	tb.script(lateCommit)

	await.Until(t, patience, "the event of the repair", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return strings.Contains(events.String(), "repaired: delete the 20 rows")
	})
	tb.script(isApplied)
	var list struct{ Jobs []api.Job }
	if err := json.Unmarshal([]byte(tb.says("REPAIR", "job", "list", "-o", "json")), &list); err != nil {
		t.Fatal(err)
	}
	for _, j := range list.Jobs {
		if j.Spec.Mutation == mutation.Repair {
			tb.says("given up", "undo", strconv.FormatInt(int64(j.ID), 10), "--yes")
		}
	}
	tb.succeeds("run", db, "--repair")
	tb.script(isNotApplied)
	tb.says("no damage found", "verify", "local/items")
}

func TestARunAppliesALateDeleteAfterAnotherCompactionOnlyWithRepair(t *testing.T) {
	t.Parallel()
	tb, db := newFolder(t, programs.LaunchS3(t))
	tb.script(withManyFragments + "\nlance.dataset(uri).optimize.compact_files()\n" + lateCommit)

	tb.ends(3, "20 of them are still in the table", "run", db)
	tb.script(isNotApplied)

	tb.ends(0, "lancemaster undo", "run", db, "--repair")
	tb.script(isApplied)
}
