package members

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/job"
)

func TestTheLevelIsRaisedWhenAllSupportIt(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		level := func() int32 { return w.state.Cluster().Level }
		tend := func() {
			t.Helper()
			ok(t, w.nodes[w.leaderID()].tend(within(t)))
		}
		if tend(); level() != job.OldestLevel {
			t.Fatalf("level %d", level())
		}
		for i, n := range nodes { // a rolling upgrade
			next := n.rebooted()
			next.maxLevel = job.OldestLevel + 1
			next.start()
			nodes[i] = next
			w.until("all to be heard", func() bool {
				l := w.nodes[w.leaderID()]
				if l == nil {
					return false
				}
				for _, n := range nodes {
					if n.id != l.id && (!l.reachable(n.id) || l.peers.get(n.id).status.Identity.MaxLevel != n.maxLevel) {
						return false
					}
				}
				return formed(nodes...)()
			})
			if i < 2 {
				if tend(); level() != job.OldestLevel {
					t.Fatalf("level %d with a member that knows no higher one", level())
				}
			}
		}
		leader := w.nodes[w.leaderID()]
		last := nodes[0]
		if last == leader {
			last = nodes[1]
		}
		last.stop()
		w.until("a member to be missed", func() bool { return !leader.reachable(last.id) })
		if tend(); level() != job.OldestLevel {
			t.Fatalf("level %d though %s was not heard", level(), last.id)
		}
		last.restart()
		w.until("it to be heard", func() bool { return leader.reachable(last.id) })
		if tend(); level() != job.OldestLevel+1 {
			t.Errorf("level %d", level())
		}
		before := w.state.Position
		if tend(); w.state.Position != before {
			t.Error("raised again")
		}
		if got := leader.Identity().Level; got != job.OldestLevel+1 {
			t.Errorf("the leader says level %d", got)
		}
	})
}

// The others may be down, or too old to be let in.
func TestALeaderRaisesAnOldLevelWithoutHearingFromAll(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.founders("a", "b", "c")
		for _, n := range nodes {
			n.maxLevel = job.OldestLevel + 1
			n.start()
		}
		w.until("a cluster", formed(nodes...))
		leader := w.nodes[w.leaderID()]
		absent := nodes[slices.IndexFunc(nodes, func(n *node) bool { return n != leader })]
		absent.stop()
		w.until("a member to be missed", func() bool { return !leader.reachable(absent.id) })
		old := w.state.Cluster()
		old.Level = 3
		w.state.Write(job.Change{Cluster: &old})

		ok(t, leader.RaiseLevel(within(t)))

		if got := w.state.Cluster().Level; got != job.OldestLevel {
			t.Errorf("level %d", got)
		}
	})
}

func TestAnOlderMasterIsRefusedWithTheUpgradeStep(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		old := nodes[1].Identity()
		old.Level = job.OldestLevel - 1
		old.MaxLevel = job.OldestLevel - 1

		for _, kind := range []peer.Kind{peer.KindRaft, peer.KindCall} {
			member, err := nodes[0].Judge(kind, old)

			if text := fmt.Sprint(err); member || !strings.Contains(text, "older than release 0.8.0") || !strings.Contains(text, "start it with the new one") {
				t.Errorf("%s: %t, %v", kind, member, err)
			}
		}
	})
}

// At formation only what was heard counts.
func TestTheFirstLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.founders("a", "b", "c")
		nodes[0].maxLevel, nodes[1].maxLevel, nodes[2].maxLevel = job.OldestLevel+2, job.OldestLevel+1, job.OldestLevel+3
		for _, n := range nodes {
			n.start()
		}
		w.until("a cluster", formed(nodes...))
		if got := w.state.Cluster().Level; got != job.OldestLevel+1 {
			t.Errorf("level %d", got)
		}
		nodes[2].stop()
		w.until("c to be missed", func() bool { return !nodes[0].reachable("c") })
		if form := nodes[0].Form(); form.Level != job.OldestLevel || len(form.Members) != 3 {
			t.Errorf("level %d with %d members when one was not heard", form.Level, len(form.Members))
		}
		// The members are those of the first list, also when the configuration says otherwise by now.
		nodes[1].stop()
		ok(t, nodes[0].Stop(within(t))) // nobody reads the configuration any more
		nodes[0].cfg.Founders = nil
		if form := nodes[0].Form(); len(form.Members) != 3 || form.Members[1].InstanceID != "disk-b" || form.ClusterID != nodes[0].standing.ClusterID {
			t.Errorf("%+v", form)
		}
	})
	w := newWorld(t)
	one := w.machine("a")
	one.clusterID = 12
	one.make()
	ok(t, one.begin())
	if form := one.Form(); form.ClusterID != 12 || len(form.Members) != 1 || form.Members[0].InstanceID != "disk-a" || form.Level != job.OldestLevel {
		t.Errorf("%+v", form)
	}
	one.cfg.ClusterID = 0
	if form := one.Form(); form.ClusterID <= 0 {
		t.Errorf("%+v", form)
	}
}
