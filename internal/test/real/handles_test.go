//go:build real

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// idleWriter writes, keeps its handle until a file appears, and then reads and writes through it.
const idleWriter = `
import os, sys, time, lance, pyarrow as pa
uri, wake = sys.argv[1:]
rows = lambda start: pa.table({"id": range(start, start + 10), "text": ["red fox"] * 10})
ds = lance.write_dataset(rows(0), uri, mode="overwrite")
for start in range(10, 600, 10):
    ds.insert(rows(start))
ds.create_scalar_index("text", "INVERTED")
print("idle", flush=True)
while not os.path.exists(wake):
    time.sleep(0.05)
assert ds.to_table(full_text_query="fox").num_rows == 600
ds.delete("id < 5")
ds.merge_insert("id").when_matched_update_all().when_not_matched_insert_all().execute(rows(595))
assert sorted(lance.dataset(uri).to_table()["id"].to_pylist()) == list(range(5, 605))
`

// commitMarks prints for each version what lancemaster has noted in its transaction.
const commitMarks = `
import sys, lance
ds = lance.dataset(sys.argv[1])
print(*((ds.read_transaction(v["version"]).transaction_properties or {}).get("lancemaster") for v in ds.versions()))
`

// The only writer idles past the retention. Its handle keeps working, until the rule says that there is none like it.
func TestAnIdleHandle(t *testing.T) {
	t.Parallel()
	tb, wake := newTable(t, 10, nil), filepath.Join(t.TempDir(), "wake")
	writer := programs.Launch(t, "writer", nil, python, "-c", idleWriter, tb.address, wake)
	writer.ExpectLine(`(?m)^idle$`)
	first := tb.launchRun(nil, "--index", "id", "--keep-versions", "1s")
	if resultOf(t, first, 0); !strings.Contains(first.Out(), "read_consistency_interval") {
		t.Errorf("the first run does not tell of open handles:\n%s", first.Out())
	}
	tb.up()
	cleanUpTo := func(versions int) {
		programs.Eventually(t, patience, func() string {
			if out := tb.says("", "table", "cleanup", tb.name, "--older-than", "1s", "--wait"); tb.health().Versions > versions {
				return out
			}
			return ""
		})
	}
	cleanUpTo(6) // the writer's overwrite as a witness and its last two, a compaction's two, and our index
	tb.says("lancemaster keep 'local/**' --fresh-handles", "table", "show", tb.name)
	if err := os.WriteFile(wake, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if writer.Wait(patience); writer.ExitCode() != 0 {
		t.Fatalf("the writer has failed:\n%s", writer.Out())
	}
	tb.says("COMMITTED", "index", "drop", tb.name, "text_idx", "--wait")
	tb.says("fresh handles", "keep", "local/**", "--fresh-handles")
	programs.Eventually(t, patience, func() string { // a barrier for the compaction, and one for the writes since
		tb.says("", "table", "cleanup", tb.name, "--older-than", "1s", "--wait")
		if left := programs.Run(t, nil, python, "-c", commitMarks, tb.address); left.Stdout != "barrier barrier\n" {
			return left.String()
		}
		return ""
	})
}
