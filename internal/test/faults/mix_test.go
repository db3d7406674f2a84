//go:build faults

package faults

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/test/await"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// At random, the test kills the leader or a follower, stops one for longer than an election, or kills the whole
// cluster. Now and then it restarts a backend.
// The masters take snapshots all the time and keep hardly any log, so kills also hit snapshots that are written or sent.
func TestMixKillsAndStops(t *testing.T) {
	t.Parallel()
	c := formed(t, "--raft-snapshot-threshold", "30", "--raft-snapshot-interval", "1s", "--raft-trailing-logs", "5")
	l := newLoad(c)
	l.start()
	l.until(5)
	r := dice(t, "faults")
	var kills, stops, outages int
	for end := time.Now().Add(mixTime); time.Now().Before(end); {
		await.Moment(between(r, 100*time.Millisecond, 2*time.Second))
		victim := c.nodes[r.IntN(len(c.nodes))]
		if r.IntN(3) > 0 {
			victim = c.leader()
		}
		switch n := r.IntN(10); {
		case n < 5:
			kills++
			victim.proc.Kill()
			await.Moment(between(r, 0, 3*time.Second))
			victim.launch()
		case n < 8:
			stops++
			victim.proc.Signal(syscall.SIGSTOP)
			await.Moment(between(r, 1500*time.Millisecond, 5*time.Second))
			victim.proc.Signal(syscall.SIGCONT)
		case n < 9:
			outages++
			for _, n := range c.nodes {
				n.proc.Shoot()
			}
			for _, n := range c.nodes {
				n.proc.Kill()
				n.launch()
			}
		default:
			c.backends[r.IntN(len(c.backends))].Restart()
		}
		c.leader()
	}
	t.Logf("%d kills, %d stops, %d outages", kills, stops, outages)
	l.until(3)
	c.judge(l)
}

// A follower was away for longer than the log reaches back. It catches up by a snapshot.
func TestLifeInstallSnapshot(t *testing.T) {
	t.Parallel()
	c := formed(t, "--raft-snapshot-threshold", "20", "--raft-snapshot-interval", "1s", "--raft-trailing-logs", "2")
	l := newLoad(c)
	l.start()
	l.until(5)
	away := c.follower()
	before := away.untilStatus("taking part", follows)
	away.proc.Kill()
	for _, n := range c.others(away) { // either may lead
		first := n.untilStatus("past a snapshot that the follower lacks", func(s api.Node) bool { return s.SnapshotIndex > before.AppliedIndex+50 })
		// The log is cut only after the snapshot is visible. The next snapshot proves that it was cut.
		n.untilStatus("rid of the log before its snapshot", func(s api.Node) bool { return s.SnapshotIndex > first.SnapshotIndex })
	}
	leader := c.leader()
	leader.proc.Kill() // what is left of the log is read from the disk
	leader.launch()
	away.launch()
	now := c.leader().untilStatus("leading", func(s api.Node) bool { return s.RaftState == "Leader" })
	away.untilStatus("caught up", func(s api.Node) bool { return s.AppliedIndex >= now.AppliedIndex })
	programs.Eventually(t, patience, func() string { // Raft logs it after the state is restored
		if strings.Contains(away.proc.Out(), "Installed remote snapshot") {
			return ""
		}
		return fmt.Sprintf("%s caught up from entry %d to %d, and its log says of no snapshot that was sent to it", away.id, before.AppliedIndex, now.AppliedIndex)
	})
	l.until(3)
	c.judge(l)
}
