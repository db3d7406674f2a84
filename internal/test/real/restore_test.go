//go:build real && linux

package real

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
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
			tb.answers(3, "reclaim local/kept --yes", "lancemaster rule confirm")
			tb.answers(0, "table cleanup local/items --older-than 1d --wait") // it puts off the next one of that table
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

// backedUp is a folder whose rule keeps versions for a second, with a backup of its journal. Its tables come after the backup.
type backedUp struct {
	*table
	t                    *testing.T
	journal, backup, run string
}

func newBackedUp(t *testing.T) *backedUp {
	t.Helper()
	tb := newTable(t, 100, nil)
	b := &backedUp{table: tb, t: t, journal: tb.folder + "/.lancemaster", backup: t.TempDir(), run: "run " + tb.folder + " --python " + python}
	b.answers(0, b.run+" --keep-versions 1s --fresh-handles")
	must(t, os.CopyFS(b.backup, os.DirFS(b.journal)))
	b.writeHistories()
	return b
}

func (b *backedUp) putBack() {
	b.t.Helper()
	must(b.t, os.RemoveAll(b.journal))
	must(b.t, os.CopyFS(b.journal, os.DirFS(b.backup)))
}

// fallBehind has the journal lose a protection, and the builds that ran under it.
func (b *backedUp) fallBehind() {
	b.t.Helper()
	b.answers(0, b.run+" --never cleanup --index id", "built id_idx")
	b.putBack()
}

func (b *backedUp) expectHistories(kept, spare bool) {
	b.t.Helper()
	if got := [2]bool{b.hasHistory("kept"), b.hasHistory("spare")}; got != [2]bool{kept, spare} {
		b.t.Fatalf("kept and spare have their first versions: %v, want %t and %t", got, kept, spare)
	}
}

func TestACopyOfAJournalCleansUp(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t)
	b.putBack()

	b.answers(0, b.run)

	b.expectHistories(false, false)
}

func TestAJournalGoesOnBesideAnotherOne(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t)
	b.answers(0, b.run+" --never cleanup --index id --data "+t.TempDir(), "built id_idx")

	b.answers(0, b.run)

	b.expectHistories(false, false)
}

func TestNothingIsDeletedUnderAJournalThatIsBehind(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t)
	b.fallBehind()

	confirm := "lancemaster rule confirm " + b.folder
	b.answers(3, "reclaim --yes "+b.folder, confirm)
	b.putBack()
	b.answers(3, b.run+" --quiet", confirm)
	b.answers(0, b.run+" --dry-run", confirm, "Until the rules are confirmed")
	b.answers(0, "status "+b.folder, confirm)
	b.answers(3, b.run+" --tables kept --never cleanup")
	b.expectHistories(true, true)

	b.answers(0, "rule confirm "+b.folder+" --preview "+b.preview(b.folder), "does not know job", "local/spare now", "deletions resume")
	b.answers(0, b.run)
	b.expectHistories(true, false)
}

func TestAPreviewFindsThatAJournalIsBehind(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t)
	b.fallBehind()

	b.answers(2, "rule confirm "+b.folder, "does not know job", " of 20", "local/spare now", "no terminal")
	b.putBack()
	b.answers(0, b.run+" --dry-run", "lancemaster rule confirm", "Until the rules are confirmed")
	b.putBack()
	b.answers(0, "rule confirm "+b.folder+" --preview "+b.preview(b.folder), "deletions resume")
	b.expectHistories(true, true)
	b.putBack()
	b.answers(0, b.run+" --keep-versions 1s", "only the deletions that this command asks for go on")
}

func TestWhatACommandAsksForIsNotHeld(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		command     string
		status      int
		kept, spare bool
	}{
		"no cleanup":      {"RUN --never cleanup", 0, true, true},
		"a retention":     {"RUN --keep-versions 1s", 0, false, false},
		"for one table":   {"RUN --tables spare --keep-versions 1s", 3, true, false},
		"a file":          {"RUN --rules FILE", 0, false, false},
		"another flag":    {"RUN --lag 1m", 3, true, true},
		"a reclaim's age": {"reclaim FOLDER --older-than 1s --yes --python " + python, 0, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, file := newBackedUp(t), t.TempDir()+"/rules.yaml"
			must(t, os.WriteFile(file, []byte("rules: [{tables: '**', keep_versions: 1s, fresh_handles: true}]"), 0o600))
			b.fallBehind()

			b.answers(c.status, strings.NewReplacer("RUN", b.run, "FILE", file, "FOLDER", b.folder).Replace(c.command))

			b.expectHistories(c.kept, c.spare)
		})
	}
}

func TestAScriptMayAlwaysConfirm(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t)
	b.answers(0, "rule confirm --yes "+t.TempDir(), "found no journal")
	b.answers(0, "rule confirm --yes "+b.folder+" --data "+t.TempDir()+"/none", "found no journal")
	b.answers(0, "rule confirm --yes "+b.folder, "nothing waits")
	b.fallBehind()

	b.answers(0, "rule confirm --yes "+b.folder, "local/spare now", "deletions resume")
	b.answers(0, b.run)

	b.expectHistories(false, false)
}

// The cleanup was admitted before the backup, and cancelled after it.
func TestAnOpenCleanupOfAJournalThatIsBehindDeletesNothing(t *testing.T) {
	t.Parallel()
	tb, backup := newTable(t, 100, nil), t.TempDir()
	journal := tb.folder + "/.lancemaster"
	tb.writeHistories()
	master := tb.up()
	tb.answers(0, "settings set dispatch.paused=true")
	tb.answers(0, "table cleanup local/kept --older-than 1s --fresh-handles")
	master.Terminate()
	must(t, os.CopyFS(backup, os.DirFS(journal)))
	master = tb.up()
	tb.answers(0, "job cancel 1")
	tb.answers(0, "settings set dispatch.paused=false")
	tb.answers(0, "index create local/kept id --wait")
	master.Terminate()
	must(t, os.RemoveAll(journal))
	must(t, os.CopyFS(journal, os.DirFS(backup)))

	tb.up()
	tb.answers(0, "settings set dispatch.paused=false")

	await.Until(t, patience, "the end of the cleanup", func() bool { return strings.Contains(tb.answers(0, "job show 1"), "COMMITTED") })
	tb.answers(0, "status", "lancemaster rule confirm")
	if !tb.hasHistory("kept") {
		t.Error("versions were deleted before the confirmation")
	}
}
