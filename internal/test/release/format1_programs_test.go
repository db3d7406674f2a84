//go:build programs

package release

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/test/oracle"
	running "github.com/lancemaster/lancemaster/internal/test/programs"
)

// format1Cluster is three masters with configurations of the first release.
type format1Cluster struct {
	t         *testing.T
	dir       string
	addresses []string // admin, http, raft and report of each
	masters   [3]*running.Process
}

func (c *format1Cluster) data(i int) string { return filepath.Join(c.dir, fmt.Sprint("m", i)) }

func (c *format1Cluster) flags(i int, dataDir string) []string {
	own := c.addresses[4*i:]
	return []string{
		"serve", "--node-id", fmt.Sprint("m", i), "--data-dir", dataDir,
		"--admin-listen", own[0], "--http-listen", own[1], "--raft-listen", own[2], "--report-listen", own[3],
		"--cluster-members", fmt.Sprintf("m0=%s,m1=%s,m2=%s", c.addresses[2], c.addresses[6], c.addresses[10]),
	}
}

func (c *format1Cluster) start(b build, i int, more ...string) {
	c.masters[i] = b.start(c.t, nil, append(c.flags(i, c.data(i)), more...)...)
}

func (c *format1Cluster) env() []string {
	return []string{"LANCEMASTER_ADDR=" + strings.Join([]string{c.addresses[0], c.addresses[4], c.addresses[8]}, ",")}
}

// awaitText waits until a text has a part.
func (c *format1Cluster) awaitText(part string, text func() string) {
	c.t.Helper()
	running.Eventually(c.t, patience, func() string {
		if got := text(); !strings.Contains(got, part) {
			return fmt.Sprintf("%q in %s", part, got)
		}
		return ""
	})
}

func (c *format1Cluster) awaitOutput(b build, part string, args ...string) {
	c.t.Helper()
	c.awaitText(part, func() string { return b.try(c.t, c.env(), args...).Stdout })
}

// create has the old command line submit a job under its index's name as request id, and wants it to have an id.
func (c *format1Cluster) create(name string, id int) {
	c.t.Helper()
	c.awaitOutput(first, fmt.Sprintf(`"job_id": %d,`, id), "index", "create", name, "--request-id", name, "-o", "json",
		"--catalog", "lake", "--table", "shop.items", "--dataset", "s3://lake/items.lance", "--dataset-version", "1", "--column", "id",
		"--type", "btree", "--schema-contract", `{"scv":1,"flds":[{"fid":0,"nn":"id","nt":"int64","nul":false}]}`)
}

// The masters convert at different entries: m0 is so far behind that it needs a snapshot, and m2 has only its log.
func TestProgramsUpgradeFormat1Cluster(t *testing.T) {
	c := &format1Cluster{t: t, dir: t.TempDir(), addresses: running.FreeAddresses(t, 14)}
	c.start(first, 0)
	c.start(first, 1, "--raft-snapshot-interval", "1s", "--raft-snapshot-threshold", "1", "--raft-trailing-logs", "1")
	c.start(first, 2)
	_, port, _ := net.SplitHostPort(c.addresses[12])
	_, heartbeat, _ := net.SplitHostPort(c.addresses[13])
	running.Launch(t, "stub", nil, first.path(t, "lanceworker-stub"), "--listen", c.addresses[12], "--heartbeat-listen", c.addresses[13],
		"--simulate", "slow:status=OK", "--simulate", "report=NATIVE_OK,proof=CHILD_REAPED")
	first.await(t, c.env(), "settings", "set", "admission.enabled=true", "dispatch.interval=100ms", "backend.heartbeat_interval=200ms")
	c.awaitOutput(first, "lake", "catalog", "create", "lake")
	first.await(t, c.env(), "backend", "add", "127.0.0.1", "--be-port", port, "--heartbeat-port", heartbeat)
	c.create("slow", 1)
	c.awaitOutput(first, `"state": "RUNNING"`, "job", "show", "1", "-o", "json")

	// The two versions refuse each other, whichever calls, and the old majority goes on.
	c.masters[0].Kill()
	c.start(today, 0)
	for _, m := range c.masters[:2] {
		c.awaitText("stop every master of the old version", m.Out)
	}
	first.await(t, nil, "settings", "set", "dispatch.paused=true", "--addr", c.addresses[4]+","+c.addresses[8])
	c.masters[0].Kill()
	c.create("cancelled", 2)
	first.await(t, c.env(), "job", "cancel", "2", "--note", "wrong column")
	c.create("pending", 3)
	var history struct {
		Events []struct {
			Index uint64 `json:"raft_index"`
		}
	}
	first.decode(t, c.env(), &history, "job", "history", "3")
	c.awaitSnapshot(1, history.Events[0].Index)
	c.masters[1].Terminate() // the log is cut after the snapshot
	c.masters[2].Kill()
	check(t, os.Remove(c.data(2)+"/state.db"))
	if behind, err := oracle.OpenState("m0", c.data(0)+"/state.db"); err != nil || behind.Fault != "" {
		t.Fatalf("m0 has %+v, %v", behind, err)
	}

	// Only m1 can lead these two.
	c.start(today, 0)
	c.start(today, 1)
	today.await(t, c.env(), "settings", "set", "dispatch.paused=false")
	c.awaitSnapshot(0, history.Events[0].Index)
	c.start(today, 2)
	c.create("pending", 3)
	c.create("new", 4)
	for id, state := range map[string]string{"1": "RUNNING", "2": "NOT_COMMITTED", "3": "COMMITTED", "4": "COMMITTED"} {
		c.awaitOutput(today, fmt.Sprintf(`"state": %q`, state), "job", "show", id, "-o", "json")
	}
	c.awaitOutput(today, fmt.Sprintf(`"feature_level": %d`, journal.MaxLevel), "cluster", "status", "-o", "json")
	c.awaitEqualStates()

	for _, m := range c.masters {
		m.Kill()
	}
	c.wantOldProgramOnlyOnCopy(1)
}

// awaitSnapshot waits until a master has a Raft snapshot that holds an entry.
func (c *format1Cluster) awaitSnapshot(i int, entry uint64) {
	c.t.Helper()
	running.Eventually(c.t, patience, func() string {
		snapshots, _ := filepath.Glob(c.data(i) + "/raft/snapshots/*[0-9]")
		for _, path := range snapshots {
			var term, index uint64
			if _, err := fmt.Sscanf(filepath.Base(path), "%d-%d-", &term, &index); err == nil && index >= entry {
				return ""
			}
		}
		return fmt.Sprintf("entry %d in one of the snapshots %q", entry, snapshots)
	})
}

// awaitEqualStates compares snapshots of the masters' own states, once they are of one entry.
func (c *format1Cluster) awaitEqualStates() {
	t := c.t
	t.Helper()
	var states [3]oracle.Node
	running.Eventually(t, patience, func() string {
		for i := range states {
			file, dir := filepath.Join(t.TempDir(), "state.lms"), t.TempDir()
			if ran := today.try(t, nil, "snapshot", "save", file, "--stale", "--addr", c.addresses[4*i]); ran.Code != 0 {
				return ran.String()
			}
			var content struct {
				ClusterID int `json:"cluster_id"`
			}
			today.decode(t, nil, &content, "snapshot", "inspect", file)
			today.must(t, nil, "snapshot", "restore", file, "--data-dir", dir, "--node-id", "m", "--expect-cluster-id", fmt.Sprint(content.ClusterID))
			var err error
			states[i], err = oracle.OpenState("", filepath.Join(dir, "state.db"))
			check(t, err)
		}
		if states[0].Applied != states[1].Applied || states[1].Applied != states[2].Applied {
			return fmt.Sprintf("one position in %+v", states)
		}
		return ""
	})
	if states[0] != states[1] || states[1] != states[2] || states[0].Fault != "" {
		t.Errorf("the states differ: %+v", states)
	}
}

func (c *format1Cluster) wantOldProgramOnlyOnCopy(i int) {
	t := c.t
	t.Helper()
	if ran := first.try(t, nil, c.flags(i, c.data(i))...); ran.Code == 0 || !strings.Contains(ran.Stderr, "converted to a newer format") {
		t.Errorf("the old program on the converted folder: %s", ran)
	}
	kept, _ := filepath.Glob(c.data(i) + "/replaced-*-format1")
	if len(kept) != 1 {
		t.Fatalf("kept are %q", kept)
	}
	show := []string{"job", "show", "1", "-o", "json", "--stale", "--addr", c.addresses[4*i]}
	back := first.start(t, nil, c.flags(i, kept[0])...)
	c.awaitOutput(first, `"state": "RUNNING"`, show...)
	back.Kill()

	// The next upgrade must go on from what the old program did meanwhile.
	if ran := today.try(t, nil, c.flags(i, c.data(i))...); ran.Code == 0 || !strings.Contains(ran.Stderr, "a master has run on "+kept[0]) {
		t.Errorf("today's program on the outdated folder: %s", ran)
	}
	today.start(t, nil, c.flags(i, kept[0])...)
	c.awaitOutput(today, `"state": "RUNNING"`, show...)
}
