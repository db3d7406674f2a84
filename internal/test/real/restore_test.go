//go:build real && linux

package real

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// answers runs a command, which must end with a status and print some texts. It returns the standard output.
func (tb *table) answers(status int, command string, texts ...string) string {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), strings.Fields(command)...)
	printed := strings.Join(strings.Fields(r.Stdout+r.Stderr), " ")
	for _, text := range append(texts, "") {
		if r.Code != status || !strings.Contains(printed, text) {
			tb.t.Fatalf("%s does not end with %d and say %q: %s", command, status, text, r)
		}
	}
	return r.Stdout
}

// writeHistories gives the tables kept and spare seven versions each, which are older than a second.
func (tb *table) writeHistories() {
	tb.t.Helper()
	tb.script(`
import time, pyarrow as pa
for name in "kept", "spare":
    for n in range(7):
        lance.write_dataset(pa.table({"id": [n]}), f"{db}/{name}.lance", mode="append")
time.sleep(1.1)`)
}

// hasHistory reports whether a table still has its first version.
func (tb *table) hasHistory(name string) bool {
	_, err := os.Stat(tb.folder + "/" + name + ".lance/_versions/18446744073709551614.manifest")
	return err == nil
}

func (tb *table) preview(folder string) string {
	tb.t.Helper()
	var shown struct{ Preview string }
	if err := json.Unmarshal([]byte(tb.answers(0, "rule confirm --dry-run -o json "+folder)), &shown); err != nil {
		tb.t.Fatal(err)
	}
	return shown.Preview
}

// The old journal has a short retention and a person's cleanup, and lacks the protection that came later.
func TestNothingIsDeletedAfterARestore(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]string{
		"snapshot": "snapshot restore TOP/backup.lms --replace --expect-cluster-id",
		"recovery": "cluster recover --yes-i-know",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tb, at, top := newTable(t, 100, nil), programs.FreeAddresses(t, 4), t.TempDir()
			tb.env = []string{"LANCEMASTER_ADDR=" + at[0]}
			tb.writeHistories()
			master := tb.serve(top+"/data", at)
			tb.answers(0, "settings set admission.enabled=true local_datasets.allowed=true backend.heartbeat_interval=500ms")
			tb.answers(0, "catalog create local "+tb.folder)
			worker := tb.worker(at)
			await.Until(t, patience, "the registration", func() bool { return strings.Contains(tb.answers(0, "worker list -o json"), "backend_id") })
			worker.Kill()
			tb.answers(0, "table cleanup local/kept --older-than 1s")
			tb.answers(0, "keep local/** --keep-versions 1s --fresh-handles")
			tb.answers(0, "snapshot save "+top+"/backup.lms")
			var saved struct {
				ID int `json:"cluster_id"`
			}
			must(t, json.Unmarshal([]byte(tb.answers(0, "snapshot inspect -o json "+top+"/backup.lms")), &saved))
			master.Terminate()
			must(t, os.CopyFS(top+"/old", os.DirFS(top+"/data")))
			master = tb.serve(top+"/data", at)
			const protect = "keep local/kept --keep-versions 365d --never cleanup"
			tb.answers(0, protect)
			master.Kill()

			tb.answers(0, fmt.Sprintf("%s %d --node-id master-1 --data-dir %s/old", strings.ReplaceAll(command, "TOP", top), saved.ID, top))
			tb.serve(top+"/old", at).Kill()
			tb.serve(top+"/old", at)
			tb.worker(at)

			tb.answers(0, "keep local/** --index id")
			await.Until(t, patience, "other maintenance", func() bool {
				return strings.Contains(tb.answers(0, "job list --table local/kept --state committed"), "CREATE")
			})
			if !tb.hasHistory("kept") || !tb.hasHistory("spare") {
				t.Fatal("versions were deleted before the confirmation")
			}
			tb.answers(0, "job show 1", "NOT_COMMITTED")
			for _, report := range []string{"status", "doctor", "table show local/kept"} {
				tb.answers(0, report, "lancemaster rule confirm")
			}
			tb.answers(1, "table cleanup local/kept --older-than 1s", "lancemaster rule confirm")
			tb.answers(3, "reclaim local/kept --erase --yes", "lancemaster rule confirm")
			tb.answers(2, "rule confirm", "local/kept now", "local/spare now", "no terminal")
			outdated := tb.preview("")
			tb.answers(0, protect)
			tb.answers(1, "rule confirm --preview "+outdated, "nothing was confirmed")
			tb.answers(0, "rule confirm --preview "+tb.preview(""), "deletions resume")
			await.Until(t, patience, "the confirmed cleanup", func() bool { return !tb.hasHistory("spare") })
			if !tb.hasHistory("kept") {
				t.Error("the protected versions are gone")
			}
		})
	}
}

func TestNothingIsDeletedUnderACopyOfAFoldersJournal(t *testing.T) {
	t.Parallel()
	tb, backup := newTable(t, 100, nil), t.TempDir()
	journal, run := tb.folder+"/.lancemaster", "run "+tb.folder+" --python "+python
	tb.answers(0, run+" --keep-versions 1s --fresh-handles")
	needBirthTimes(t, journal)
	must(t, os.CopyFS(backup, os.DirFS(journal)))
	tb.writeHistories()
	tb.answers(0, run+" --never cleanup")
	must(t, os.RemoveAll(journal))
	must(t, os.CopyFS(journal, os.DirFS(backup)))

	confirm := "lancemaster rule confirm " + tb.folder
	tb.answers(3, run+" --quiet", confirm)
	tb.answers(0, run+" --dry-run", confirm, "Nothing goes before")
	tb.answers(0, "status "+tb.folder, confirm)
	tb.answers(3, "reclaim --yes "+tb.folder, confirm)
	tb.answers(3, run+" --tables kept --never cleanup")
	if !tb.hasHistory("kept") || !tb.hasHistory("spare") {
		t.Fatal("versions were deleted before the confirmation")
	}
	tb.answers(0, "rule confirm "+tb.folder+" --preview "+tb.preview(tb.folder), "local/spare now", "deletions resume")
	tb.answers(0, run)
	if !tb.hasHistory("kept") || tb.hasHistory("spare") {
		t.Error("only the protected table should have its versions")
	}
}

// The files keep their inodes, and the master has not restarted between the backup and the protection.
func TestNothingIsDeletedUnderABackupThatWasWrittenOverAJournal(t *testing.T) {
	t.Parallel()
	tb, backup := newTable(t, 100, nil), t.TempDir()
	needBirthTimes(t, tb.folder)
	journal := tb.folder + "/.lancemaster"
	master := tb.up()
	tb.answers(0, "keep local/** --keep-versions 1s --fresh-handles")
	master.Signal(syscall.SIGSTOP)
	must(t, os.CopyFS(backup, os.DirFS(journal)))
	master.Signal(syscall.SIGCONT)
	tb.answers(0, "keep local/** --never cleanup")
	master.Kill()
	tb.writeHistories()
	programs.Run(t, nil, "cp", "-a", backup+"/.", journal)

	tb.up()

	tb.answers(3, "run "+tb.folder, "lancemaster rule confirm")
	if !tb.hasHistory("kept") {
		t.Error("versions were deleted before the confirmation")
	}
}

func needBirthTimes(t *testing.T, dir string) {
	t.Helper()
	if programs.Run(t, nil, "stat", "--printf=%W", dir).Stdout == "0" {
		t.Skip("the file system keeps no birth times")
	}
}
