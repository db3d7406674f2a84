//go:build real && linux

package real

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// ruleChange is a master and a worker for the tables of writeHistories.
type ruleChange struct {
	*table
	at             []string
	data           string
	master, runner *programs.Process
}

const (
	shortRetention = "keep local/k* --keep-versions 1s --fresh-handles --never verify,compact"
	protection     = "keep local/kept --keep-versions 365d --never cleanup"
)

// sendCleanup has a rule's cleanup, job 1, sent to a worker that has just got a signal.
func sendCleanup(t *testing.T, signal syscall.Signal) *ruleChange {
	t.Helper()
	c := &ruleChange{table: newTable(t, 100, nil), at: programs.FreeAddresses(t, 4), data: t.TempDir() + "/data"}
	c.env = []string{"LANCEMASTER_ADDR=" + c.at[0]}
	c.writeHistories()
	c.master = c.serve(c.data, c.at)
	// With rare heartbeats, the worker passes for alive.
	c.answers(0, "settings set admission.enabled=true local_datasets.allowed=true backend.heartbeat_interval=20s")
	c.answers(0, "catalog create local "+c.folder)
	c.runner = c.worker(c.at, "--trusted-network") // or it would not read a connection whose owner has died
	c.awaitText("worker list -o json", `"index_types"`)
	c.runner.Signal(signal)
	c.answers(0, shortRetention)
	c.awaitText("job list", "RUNNING")
	return c
}

func (c *ruleChange) awaitText(command, text string) {
	c.t.Helper()
	await.Until(c.t, patience, text+" in "+command, func() bool { return strings.Contains(c.answers(0, command), text) })
}

// expectStopped also sees that the job leaves no backoff.
func (c *ruleChange) expectStopped() {
	c.t.Helper()
	c.answers(0, "settings set backend.heartbeat_interval=500ms")
	c.awaitText("job show 1", "NOT_COMMITTED")
	c.answers(0, "table compact local/spare --wait") // the worker is back
	if !c.hasHistory("kept") {
		c.t.Fatal("the protected versions are gone")
	}
	c.answers(0, "job show 1 -o json", `"stopped_by_rule": true`)
	c.answers(1, "job retry 1", "not retried")
	c.answers(0, strings.Replace(shortRetention, "k*", "kept", 1)+" --hours=")
	await.Until(c.t, patience, "the next cleanup", func() bool { return !c.hasHistory("kept") })
	c.awaitText("job list --table local/kept --state committed", "CLEANUP")
}

func TestAProtectionHoldsAgainstAJobThatWasSent(t *testing.T) {
	t.Parallel()
	hour := time.Now().UTC().Hour()
	for name, change := range map[string]string{
		"never":   protection,
		"removed": "rule remove local/k*",
		"hours":   fmt.Sprintf("keep local/k* --hours %02d:00-%02d:00", (hour+6)%24, (hour+7)%24),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := sendCleanup(t, syscall.SIGKILL)
			c.answers(0, protection+" --dry-run", "would stop job 1")
			c.answers(0, change, "stopped job 1 (cleanup of local/kept)")
			c.worker(c.at)
			c.expectStopped()
		})
	}
}

// The worker has the job in its socket, and no master can tell it to stop.
func TestAWorkerThatIsCutOffDeletesNothing(t *testing.T) {
	t.Parallel()
	c := sendCleanup(t, syscall.SIGSTOP)
	c.answers(0, protection+" -o json", `"job_id": 1`, `"too_late": false`)
	c.master.Kill()
	c.runner.Signal(syscall.SIGCONT)
	c.runner.ExpectLine("waits for a leader to permit|a job ended") // a heartbeat may have been in its socket, too
	c.serve(c.data, c.at)
	c.expectStopped()
}
