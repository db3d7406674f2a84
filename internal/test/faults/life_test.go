//go:build faults

package faults

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/state/journal"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// restart stops a master in order, starts it again, and waits until it has caught up.
func (c *cluster) restart(n *node) {
	c.t.Helper()
	n.proc.Terminate()
	n.launch()
	now := c.leader().untilStatus("leading", func(s api.Node) bool { return s.RaftState == "Leader" })
	n.untilStatus("caught up", func(s api.Node) bool { return follows(s) && s.AppliedIndex >= now.AppliedIndex })
}

// followersFirst returns the nodes in the order of a rolling restart.
func (c *cluster) followersFirst() []*node {
	c.t.Helper()
	leader := c.leader()
	var out []*node
	for _, n := range c.nodes {
		if n != leader {
			out = append(out, n)
		}
	}
	return append(out, leader)
}

// Each master is restarted under load, the leader last. Every call that is safe to repeat succeeds, and no outcome is
// lost.
func TestLifeRollingRestart(t *testing.T) {
	t.Parallel()
	c := formed(t)
	l := newLoad(c)
	l.gentle.Store(true)
	l.start()
	l.until(5)
	for _, n := range c.followersFirst() {
		c.restart(n)
		l.until(3)
	}
	c.judge(l)
	l.noFailures()
}

// The leader is stopped again and again. Each time it hands over and ends cleanly, and no job is harmed.
func TestLifeLeaderStops(t *testing.T) {
	t.Parallel()
	c := formed(t)
	l := newLoad(c)
	l.start()
	l.until(5)
	for range 4 {
		leader := c.leader()
		before := leader.untilStatus("leading", func(s api.Node) bool { return s.RaftState == "Leader" })
		began := time.Now()
		leader.proc.Terminate()
		stopped := time.Since(began)
		next := c.leader()
		s := next.untilStatus("leading", func(s api.Node) bool { return s.RaftState == "Leader" && s.Ready })
		if next == leader || s.RaftTerm <= before.RaftTerm {
			t.Errorf("%s leads in term %d after %s led in term %d", next.id, s.RaftTerm, leader.id, before.RaftTerm)
		}
		t.Logf("%s stopped after %s, and %s led after %s", leader.id, stopped, next.id, time.Since(began))
		leader.launch()
		l.until(3)
	}
	c.judge(l)
	l.noFailures()
}

// All masters stop and come back at new addresses. Only their configuration says so.
func TestLifeAddressesChange(t *testing.T) {
	t.Parallel()
	c := formed(t)
	l := newLoad(c)
	l.start()
	l.until(10)
	l.stop()
	for i, n := range c.nodes {
		if i == 0 { // one that does not expect it
			n.proc.Kill()
		} else {
			n.proc.Terminate()
		}
	}
	before := c.nodes[0].raft()
	for i, host := range newHosts(t, len(c.nodes)) {
		c.nodes[i].host = host
	}
	c.listMembers()
	c.api = c.newClient()
	c.startAll()
	l.start()
	l.until(10)
	programs.Eventually(t, patience, func() string {
		out := cli(t, c.nodes[0].binary, c.addresses(), "cluster", "status", "-o", "json")
		if out.Code != 0 || strings.Contains(out.Stdout, `"`+before+`"`) || !strings.Contains(out.Stdout, `"`+c.nodes[0].raft()+`"`) {
			return "cluster status does not show the new addresses: " + out.String()
		}
		return ""
	})
	c.judge(l)
}

// Masters are upgraded one by one, under load, to a build with the next feature level. The level rises once all support
// it. After that, an older build refuses to run on the data and says why.
func TestLifeRollingUpgrade(t *testing.T) {
	t.Parallel()
	const next = job.NextLevel
	if journal.MaxLevel != next {
		t.Fatalf("these tests know level %d, and must know %d to read what the new build writes: run make faults", journal.MaxLevel, next)
	}
	c := formed(t)
	old := c.nodes[0].binary
	l := newLoad(c)
	l.gentle.Store(true)
	l.start()
	l.until(5)
	nodes := c.followersFirst()
	for i, n := range nodes {
		if s := n.untilStatus("taking part", follows); s.Level != job.CurrentLevel {
			t.Errorf("with %d new masters of %d, %s is at level %d", i, len(nodes), n.id, s.Level)
		}
		n.binary = programs.Path(t, "nextlevel/lancemaster")
		c.restart(n)
		l.until(3)
	}
	for _, n := range nodes {
		n.untilStatus("at the new level", func(s api.Node) bool { return s.Level == next })
	}
	c.restart(c.leader()) // a term begins with what is new
	l.until(3)

	back := c.follower()
	back.proc.Terminate()
	back.binary = old
	back.launch()
	back.proc.Wait(patience)
	if out := back.proc.Out(); back.proc.ExitCode() == 0 || !strings.Contains(out, fmt.Sprint("level ", next)) {
		t.Errorf("an old build on new data ended with exit code %d and does not say why:\n%s", back.proc.ExitCode(), out)
	}
	back.binary = programs.Path(t, "nextlevel/lancemaster")
	back.launch()
	c.judge(l)
	l.noFailures()
}
