//go:build real && linux

package real

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// hold starts a held command that runs until it is ended, and has a secret among its arguments.
func (tb *table) hold(env []string, tables string) *programs.Process {
	tb.t.Helper()
	p := programs.Launch(tb.t, "hold", slices.Concat(env, tb.lanceEnv), programs.Path(tb.t, "lancemaster"),
		"hold", tables, "--", "sh", "-c", "trap 'exit 9' TERM; echo granted; while :; do sleep 0.1; done", "s3cr3t")
	p.ExpectLine("granted")
	return p
}

func release(t *testing.T, hold *programs.Process) {
	t.Helper()
	hold.Signal(syscall.SIGTERM)
	hold.Wait(patience)
	if hold.ExitCode() != 9 || strings.Contains(hold.Out(), "warning") {
		t.Errorf("the hold ends with %d: %s", hold.ExitCode(), hold.Out())
	}
}

// A lease file defers the compaction of a run, and that of an up which starts later. Indexing goes on.
func TestHold(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"files", "s3"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			var s3 *programs.S3
			if store == "s3" {
				s3 = programs.LaunchS3(t)
			}
			tb := newTable(t, 2000, s3)
			tb.lance("append", "40")
			folder := strings.TrimSuffix(tb.address, "/items.lance")
			env := []string{"XDG_STATE_HOME=" + t.TempDir()}
			tb.env = slices.Concat(env, tb.lanceEnv)

			held := tb.hold(env, tb.address)
			run := "run " + folder + " --keep-versions 7d --python " + python
			if out := tb.answers(0, run, "deferred", "of sh on"); strings.Contains(out, "rewrote") {
				t.Errorf("the run has compacted: %s", out)
			}
			if out := tb.answers(0, "status "+folder+" -o json", `"holder": "sh on`, `"age"`); strings.Contains(out, "s3cr3t") {
				t.Errorf("the status has an argument: %s", out)
			}
			release(t, held)
			tb.answers(0, run, "rewrote")

			tb.lance("append", "40")
			held = tb.hold(env, folder)
			up := programs.Launch(t, "up", tb.env, programs.Path(t, "lancemaster"), "up", folder, "--listen", "127.0.0.1:0", "--python", python)
			address := up.ExpectLine(`(?m)^ *export LANCEMASTER_ADDR=(\S+)`)[1]
			tb.env = append(tb.env, "LANCEMASTER_ADDR="+address)
			await.Until(t, patience, "the master's lease", func() bool {
				return strings.Contains(programs.Run(t, nil, "curl", "-s", "http://"+address+"/api/v1/holds").Stdout, "sh on")
			})
			tb.answers(0, "index create local/items id --wait")
			tb.answers(0, "table show local/items", "held by sh on")
			if page := programs.Run(t, nil, "curl", "-s", "http://"+address+"/tables/local/items").Stdout; !strings.Contains(page, "Held by sh on") {
				t.Errorf("the table's page is %s", page)
			}
			program := programs.Path(t, "lancemaster")
			tb.answers(3, "hold local/items -- "+program+" table compact local/items --wait", "TABLE_HELD", "under which this command runs")
			id := strings.Fields(strings.Split(tb.answers(0, "job list --state pending", "COMPACT"), "\n")[1])[0]
			tb.answers(0, "job show "+id, "waits", "of sh on")
			release(t, held)
			tb.answers(0, "job wait "+id, "COMMITTED")
			up.Terminate()
		})
	}
}

// The holder stands still, as on a laptop that sleeps, until its lease has expired and a compaction has landed.
func TestAHoldThatHasLapsedNamesWhatHasLanded(t *testing.T) {
	t.Parallel()
	for form, want := range map[string]string{"files": "items.lance (a compaction)", "journal": "job 1 (COMPACT of local/items)"} {
		t.Run(form, func(t *testing.T) {
			t.Parallel()
			tb := newTable(t, 2000, nil)
			tb.lance("append", "40")
			up := programs.Launch(t, "up", nil, programs.Path(t, "lancemaster"), "up", filepath.Dir(tb.address), "--listen", "127.0.0.1:0", "--python", python)
			tb.env = []string{"LANCEMASTER_ADDR=" + up.ExpectLine(`(?m)^ *export LANCEMASTER_ADDR=(\S+)`)[1]}
			held := tb.hold(tb.env, map[string]string{"files": tb.address, "journal": "local/items"}[form])

			held.Signal(syscall.SIGSTOP)
			tb.answers(0, "table compact local/items --wait", "COMMITTED")
			held.Signal(syscall.SIGCONT)
			held.Signal(syscall.SIGTERM)

			held.Wait(patience)
			if held.ExitCode() != 7 || !strings.Contains(held.Out(), want) || !strings.Contains(held.Out(), "the command has ended with 9") {
				t.Errorf("the hold ends with %d: %s", held.ExitCode(), held.Out())
			}
			up.Terminate()
		})
	}
}

func TestATableThatIsCreatedUnderAHoldIsHeld(t *testing.T) {
	t.Parallel()
	tb := &table{t: t, address: filepath.Join(t.TempDir(), "db", "items.lance")}
	held := tb.hold(nil, tb.address)
	if _, err := os.Stat(filepath.Dir(tb.address)); err == nil {
		t.Error("the hold has made a folder")
	}
	files := func() int {
		found, _ := filepath.Glob(filepath.Join(tb.address, "_lancemaster", "holds", "*.hold"))
		return len(found)
	}

	tb.lance("make", "10")

	await.Until(t, patience, "the lease file", func() bool { return files() == 1 })
	release(t, held)
	if files() > 0 {
		t.Error("the lease file is left")
	}
}

// The worker has a person's cleanup in its socket when the hold is taken.
func TestAJobThatWasSentGetsNoPermitUnderAHold(t *testing.T) {
	t.Parallel()
	c := &ruleChange{table: newTable(t, 100, nil), at: programs.FreeAddresses(t, 4), data: t.TempDir() + "/data"}
	c.env = []string{"LANCEMASTER_ADDR=" + c.at[0]}
	c.writeHistories()
	c.serve(c.data, c.at)
	c.answers(0, "settings set admission.enabled=true local_datasets.allowed=true backend.heartbeat_interval=20s")
	c.answers(0, "catalog create local "+c.folder)
	worker := c.worker(c.at)
	c.awaitText("worker list -o json", `"index_types"`)
	worker.Signal(syscall.SIGSTOP)
	c.answers(0, "table cleanup local/kept --older-than 1s --fresh-handles")
	c.awaitText("job list", "RUNNING")

	held := c.hold(c.env, "local/k*")
	worker.Signal(syscall.SIGCONT)

	c.awaitText("job show 1", "TABLE_HELD")
	if !c.hasHistory("kept") {
		t.Fatal("the versions are gone")
	}
	release(t, held)
	c.answers(0, "job wait 1", "COMMITTED")
	if c.hasHistory("kept") {
		t.Error("the cleanup has not gone on")
	}
}

// The holder knows of no master, as on another machine.
func TestAPersonsJobWaitsForALeaseFile(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 2000, nil)
	tb.lance("append", "40")
	program := programs.Path(t, "lancemaster")
	up := programs.Launch(t, "up", nil, program, "up", filepath.Dir(tb.address), "--listen", "127.0.0.1:0", "--python", python)
	address := up.ExpectLine(`(?m)^ *export LANCEMASTER_ADDR=(\S+)`)[1]
	unreachable := "LANCEMASTER_ADDR=unix:" + filepath.Join(t.TempDir(), "none")
	held := tb.hold([]string{unreachable}, tb.address)

	tb.env = []string{unreachable}
	tb.answers(3, "hold "+tb.address+" -- "+program+" table compact local/items --wait --addr "+address, "TABLE_HELD", "under which this command runs")
	tb.env = []string{"LANCEMASTER_ADDR=" + address}
	tb.answers(0, "job show 1", "waits", "of sh on")
	release(t, held)

	tb.answers(0, "job wait 1", "COMMITTED")
	up.Terminate()
}

// The file's time is so far from the leader's clock that only the worker takes it for a hold, as if it had begun during the job.
func TestAnAttemptThatMeetsALeaseFileDoesNotCount(t *testing.T) {
	t.Parallel()
	tb := newTable(t, 2000, nil)
	tb.lance("append", "40")
	file := filepath.Join(tb.address, "_lancemaster", "holds", "nightly.hold")
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, nil, 0o644), os.Chtimes(file, time.Time{}, time.Now().Add(time.Hour))); err != nil {
		t.Fatal(err)
	}
	up := programs.Launch(t, "up", nil, programs.Path(t, "lancemaster"), "up", filepath.Dir(tb.address), "--listen", "127.0.0.1:0", "--python", python, "--log-level", "info")
	tb.env = []string{"LANCEMASTER_ADDR=" + up.ExpectLine(`(?m)^ *export LANCEMASTER_ADDR=(\S+)`)[1]}
	tb.answers(0, "settings set job.max_attempts=1")

	tb.answers(0, "table compact local/items")
	up.ExpectLine("the table is held by")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}

	tb.answers(0, "job wait 1", "COMMITTED")
	up.Terminate()
}
