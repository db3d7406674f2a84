//go:build real && linux

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

const (
	adasRows = "owner = 'ada@example.org'"

	twoRuns = `
import pyarrow as pa
owners = ["ada@example.org" if i in (3, 4) else "nobody" for i in range(10)]
ds = lance.write_dataset(pa.table({"id": range(10), "owner": owners}), uri, mode="overwrite")
ds.tags.create("run-1", ds.version)
ds.delete("id = 3")
`
	runsWithoutAda = `
assert lance.dataset(uri, "run-1").to_table()["id"].to_pylist() == [0, 1, 2, 5, 6, 7, 8, 9]
assert lance.dataset(uri).count_rows() == 8
`
)

// The filter comes from a file as PowerShell saves it. A clone rules the erasure out, and a loader makes it wait.
func TestEraseRows(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 10, nil)
	tb.script(twoRuns + "ds.shallow_clone(db + '/clone.lance', 'run-1')")
	filter := filepath.Join(t.TempDir(), "filter.txt")
	saved, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(adasRows + "\r\n")
	must(t, err)
	must(t, os.WriteFile(filter, []byte(saved), 0o600))
	up := tb.up()
	erase := "reclaim local/items --erase --where-file " + filter

	tb.answers(3, erase+" --yes", "tag run-1: 2 rows", "clone.lance uses files with these rows", "stays as it is")
	must(t, os.RemoveAll(tb.folder+"/clone.lance"))
	tb.answers(0, erase+" --dry-run", "branch main: 1 row", "tag run-1: 2 rows", "rewrite 1 data file", "offsets")
	tb.answers(2, erase, "give --yes")
	if !hasSecret(t, tb.address) {
		t.Fatal("the rows have gone without a confirmation")
	}

	loader := tb.pin(tb.address, "--as", "loading", "--for", "1d")
	erasure := programs.Launch(t, "reclaim", tb.env, programs.Path(t, "lancemaster"), strings.Fields(erase+" --yes")...)
	await.Until(t, patience, "the wait for the loader", func() bool {
		return strings.Contains(tb.answers(0, "job list --state pending,running -o json"), "the pin loading")
	})
	tb.script(`assert lance.dataset(uri, "loading").count_rows("` + adasRows + `") == 1`)
	endPin(t, loader, 9, "")
	erasure.Wait(patience)
	if erasure.ExitCode() != 0 || !strings.Contains(erasure.Out(), "pin loading: 1 row") {
		t.Fatalf("the erasure ends with %d: %s", erasure.ExitCode(), erasure.Out())
	}
	tb.script(runsWithoutAda)
	status := tb.answers(0, "status -o json")
	shown := up.Out() + erasure.Out() + tb.answers(0, "job list -o json") + status
	if hasSecret(t, tb.folder) || strings.Contains(shown, "ada@") {
		t.Errorf("the value is in the table or the journal, or is shown: %s", shown)
	}
	tb.answers(0, "status", "added", "freed")
	if strings.Contains(status, "NOT_ERASED") {
		t.Errorf("a finished erasure needs attention: %s", status)
	}
}

func TestAFilterEndsWithItsLeader(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 10, nil)
	tb.script(twoRuns)
	up := tb.up()
	loader := tb.pin(tb.address)
	erase := []string{"reclaim", tb.address, "--erase", "--where", adasRows, "--yes"}
	erasure := programs.Launch(t, "reclaim", tb.env, programs.Path(t, "lancemaster"), erase...)
	await.Until(t, patience, "the wait for the loader", func() bool {
		return strings.Contains(tb.answers(0, "job list --state pending -o json"), "ERASE")
	})
	erasure.Kill()
	up.Kill()
	endPin(t, loader, 9, "")

	tb.up()
	await.Until(t, patience, "the end of the job", func() bool {
		return strings.Contains(tb.answers(0, "job list -o json"), "only in the memory of the leader")
	})
	tb.says("an erasure of rows is not finished", "table", "show", tb.name)
	tb.says("Erased 1 of 1 table", erase...)
	tb.script(runsWithoutAda)
	if hasSecret(t, tb.folder) {
		t.Error("the value is in the table or the journal")
	}
}
