package members

import (
	"errors"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
)

// A master that was restarted meanwhile, in order or by a crash, still knows an old copy of another one's disk. It takes
// the disk as it was, and the member that has run all the while.
func TestAnOldCopyIsRefusedAfterARestart(t *testing.T) {
	for name, end := range map[string]func(a *node){
		"stopped": func(a *node) { ok(a.w.t, a.Stop(within(a.w.t))) },
		"crashed": func(a *node) {
			a.w.until("a to miss c", func() bool { return a.peers.get("c").err != "" })
			a.w.pass(2 * pollInterval)
			a.w.mu.Lock()
			defer a.w.mu.Unlock()
			a.crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *world) {
				nodes := w.cluster("a", "b", "c")
				a, b, c := nodes[0], nodes[1], nodes[2]
				w.mu.Lock()
				w.state.Position.Index += 10
				w.mu.Unlock()
				w.pass(2 * pollInterval)
				c.stop()
				end(a)
				a = a.restart()
				w.until("a to know the members", func() bool { return a.Identity().Level > 0 })

				whole, old := c.rebooted(), c.rebooted()
				old.committed = 1
				for _, id := range []peer.Identity{b.Identity(), whole.make().Identity()} {
					if member, err := a.Judge(peer.KindRaft, id); !member || err != nil {
						t.Errorf("a refuses the disk of %s: %v", id.NodeID, err)
					}
				}
				member, err := a.Judge(peer.KindRaft, old.make().Identity())
				if refusal, ok := errors.AsType[*peer.Refusal](err); member || !ok || refusal.Code != peer.CodeOldDisk || len(err.Error()) > 200 {
					t.Errorf("a says of an old copy of the disk of c: %v, %v", member, err)
				}
			})
		})
	}
}
