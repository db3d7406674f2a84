package members

import (
	"strings"
	"testing"
	"time"
)

// awaiting starts founders that await an init.
func (w *world) awaiting(ids ...string) []*node {
	nodes := w.founders(ids...)
	for _, n := range nodes {
		n.awaitInit = true
		n.start()
	}
	return nodes
}

func wantNoInit(t *testing.T, n *node, why string) {
	t.Helper()
	if _, err := n.Found(t.Context()); err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("%s should refuse with %q: %v", n.id, why, err)
	}
}

func TestEmptyDisksWaitForAnInit(t *testing.T) {
	for _, ids := range [][]string{{"a"}, {"a", "b", "c"}} {
		bubble(t, func(t *testing.T, w *world) {
			nodes := w.awaiting(ids...)
			w.pass(time.Minute)
			for _, n := range nodes {
				if why := n.Waiting(); w.boots != 0 || !strings.Contains(why, "lancemaster cluster init --from") {
					t.Fatalf("%d clusters formed, and %s waits: %s", w.boots, n.id, why)
				}
			}

			id, err := nodes[0].Found(t.Context())
			ok(t, err)
			w.until("a cluster", formed(nodes...))
			if got := w.state.Cluster().ClusterID; got != id {
				t.Errorf("cluster %d was announced, and %d formed", id, got)
			}
			wantNoInit(t, nodes[0], "has the data of a cluster already")
		})
	}
}

func TestARefusedInitDoesNotApplyLater(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.awaiting("a", "b", "c")
		wantNoInit(t, nodes[1], "run this on a")
		nodes[2].stop()
		wantNoInit(t, nodes[0], "every member must run")

		nodes[2].restart()
		w.pass(time.Minute)
		if w.boots != 0 {
			t.Error("a cluster formed")
		}
	})
}

func TestOneSurvivingDiskRefusesAnInit(t *testing.T) {
	bubble(t, func(t *testing.T, w *world) {
		nodes := w.cluster("a", "b", "c")
		nodes[0].stop()
		nodes[1].stop()
		var emptied []*node
		for _, id := range []string{"a", "b"} {
			n := w.machine(id)
			n.awaitInit = true
			emptied = append(emptied, n.start())
		}
		wantNoInit(t, emptied[0], "member c is of cluster")
	})
}
