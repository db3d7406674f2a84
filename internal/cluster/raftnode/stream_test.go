package raftnode

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/test/memnet"
)

// These tests run nodes over identified connections, as the daemon does.

// world is who is who, as every node knows it.
type world struct {
	host      *memnet.Host
	mu        sync.Mutex
	addresses map[string]string
}

func newWorld() *world {
	return &world{host: memnet.New(1).Host(netip.MustParseAddr("127.0.0.1")), addresses: map[string]string{}}
}

func (w *world) address(id string) (string, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	address, ok := w.addresses[id]
	return address, ok
}

func (w *world) move(id, address string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.addresses[id] = address
}

// identified makes the endpoint of a node of the cluster's incarnation, and tells everybody where it is.
func (w *world) identified(t *testing.T, id string, incarnation int64, log *slog.Logger) *peer.Endpoint {
	t.Helper()
	self := peer.Identity{ClusterID: 1, Incarnation: incarnation, NodeID: id, InstanceID: "disk-" + id, RegisteredAt: 1, Level: 1, MaxLevel: 1}
	known := func(nodeID string) (string, uint64, bool) { return "disk-" + nodeID, 1, true }
	e, err := peer.Listen(peer.Config{
		Listener: must(w.host.Listen(t.Context(), "tcp", "127.0.0.1:0"))(t), Dial: w.host.Dial,
		Self: func() peer.Identity { return self }, Logger: log,
		Judge: func(kind peer.Kind, other peer.Identity) (bool, error) {
			return peer.Decide(kind, peer.Check(self, known, 100, other))
		},
	})
	ok(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		if err := e.Close(ctx); err != nil {
			t.Errorf("close of %s: %v", id, err)
		}
	})
	w.move(id, e.Addr())
	return e
}

// node makes a node over identified connections. Its endpoint outlives it.
func (w *world) node(t *testing.T, id, dir string, incarnation int64, fsm raft.FSM) *Node {
	t.Helper()
	config, _ := testConfig(t, id, dir, fsm)
	steady(&config)
	config.Stream = w.identified(t, id, incarnation, config.Logger).RaftStream()
	config.MemberAddress = w.address
	n := must(New(config))(t)
	t.Cleanup(func() { stop(t, n) })
	return n
}

func TestMembersOverIdentifiedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		c := &cluster{}
		var members []Server
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		for i, dir := range dirs {
			fsm := &recorder{}
			n := w.node(t, fmt.Sprint("m", i+1), dir, 1, fsm)
			c.nodes, c.fsms = append(c.nodes, n), append(c.fsms, fsm)
			// The list holds what was true at formation and is not any more.
			members = append(members, Server{ID: n.config.ID, Address: fmt.Sprintf("gone-%d.invalid:1", i), Voter: true})
		}
		for _, n := range c.nodes {
			ok(t, n.Bootstrap(members))
			ok(t, n.Start())
		}
		c.propose(t, "x")
		for i, fsm := range c.fsms {
			eventually(t, "a member does not follow", func() bool { return slices.Equal(fsm.applied(), []string{"x"}) })
			eventually(t, "the leader is not known by its plain address", func() bool {
				lead := c.nodes[c.leader(t)]
				id, address := c.nodes[i].Leader()
				return id == lead.config.ID && address == lead.config.Stream.Addr().String()
			})
		}
		c.transfer(t)

		// All come back at other addresses. Their votes were for members, not for addresses.
		for _, n := range c.nodes {
			stop(t, n)
		}
		var votes []string
		for i, dir := range dirs {
			config, fsm := c.nodes[i].config, &recorder{}
			disk := must(openStorage(config.Dir, newRaftLogger(config.Logger)))(t)
			if vote, err := disk.stable.Get(keyVoteCandidate); err == nil {
				votes = append(votes, string(vote))
			}
			ok(t, disk.close())
			c.fsms[i] = fsm
			c.nodes[i] = w.node(t, config.ID, dir, 1, fsm)
		}
		for _, vote := range votes {
			id, address, found := strings.Cut(vote, "@")
			if _, _, err := net.SplitHostPort(address); !found || !strings.HasPrefix(id, "m") || err != nil {
				t.Errorf("a vote for %q does not say for whom", vote)
			}
		}
		if len(votes) < 2 {
			t.Errorf("only %d have voted", len(votes))
		}
		for _, n := range c.nodes {
			ok(t, n.Start())
		}
		c.propose(t, "y")
		for _, fsm := range c.fsms {
			eventually(t, "a member does not follow", func() bool { return slices.Contains(fsm.applied(), "y") })
		}
	})
}

// The lost members of a recovered cluster come back and elect a leader among themselves. They win terms that the
// recovered node has never heard of, and must not reach it.
func TestMembersOfBeforeARecoveryAreKeptOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		c := &cluster{}
		var members []Server
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		for i, dir := range dirs {
			fsm := &recorder{}
			n := w.node(t, fmt.Sprint("m", i+1), dir, 1, fsm)
			c.nodes, c.fsms = append(c.nodes, n), append(c.fsms, fsm)
			members = append(members, Server{ID: n.config.ID, Address: address(n), Voter: true})
		}
		for _, n := range c.nodes {
			ok(t, n.Bootstrap(members))
			ok(t, n.Start())
		}
		c.propose(t, "a")
		// Two are enough to commit it, and the one that is recovered may be the third.
		eventually(t, "the first member does not follow", func() bool { return slices.Contains(c.fsms[0].applied(), "a") })
		for _, n := range c.nodes {
			stop(t, n)
		}

		config, fsm := restoring(t, t.TempDir())
		ok(t, Plant(config.Dir, members[0], 10, 1, text("a")))
		steady(&config)
		config.Stream = w.identified(t, "m1", 2, config.Logger).RaftStream()
		survivor := startSingle(t, config)
		term := waitLead(t, survivor)
		_, _, changed := survivor.Leadership()

		lost := &cluster{fsms: []*recorder{{}, {}}}
		for i, id := range []string{"m2", "m3"} {
			n := w.node(t, id, dirs[i+1], 1, lost.fsms[i])
			lost.nodes = append(lost.nodes, n)
			ok(t, n.Start())
		}
		// Terms of their own, higher and higher.
		for range 2 {
			lost.propose(t, "b")
			lost.transfer(t)
		}
		if theirs, _ := lost.nodes[lost.leader(t)].Term(); theirs <= term {
			t.Fatalf("the others lead in term %d only", theirs)
		}
		select {
		case <-changed:
			t.Error("the recovered node has lost its term")
		default:
		}
		propose(t, survivor, "d")
		if got := fsm.applied(); !slices.Equal(got, []string{"a", "d"}) {
			t.Errorf("applied are %q", got)
		}
	})
}
