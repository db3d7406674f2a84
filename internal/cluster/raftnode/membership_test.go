package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// join adds a node with an empty disk to the transports of a cluster and starts it.
func (c *cluster) join(t *testing.T) int {
	t.Helper()
	i := len(c.nodes)
	_, below := raft.NewInmemTransportWithTimeout("", time.Second)
	fsm := &recorder{}
	config, _ := testConfig(t, fmt.Sprintf("m%d", i+1), t.TempDir(), fsm)
	steady(&config)
	config.transport = memory{below}
	n := must(New(config))(t)
	t.Cleanup(func() { stop(t, n) })
	c.nodes, c.fsms, c.transports = append(c.nodes, n), append(c.fsms, fsm), append(c.transports, below)
	c.connect(i)
	ok(t, n.Start())
	return i
}

func (c *cluster) address(i int) string { return string(c.transports[i].LocalAddr()) }

// change makes a change of members on whoever leads, trying again while it certainly was not made.
func (c *cluster) change(t *testing.T, change func(lead *Node) error) {
	t.Helper()
	for {
		err := change(c.nodes[c.leader(t)])
		if err == nil {
			return
		}
		if !errors.Is(err, ErrNotAppended) {
			t.Fatal(err)
		}
	}
}

func voters(n *Node) (ids []string) {
	for _, s := range n.Servers() {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

func TestMembersComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nil)
		c.propose(t, "x")
		i := c.join(t)
		id := c.nodes[i].config.ID
		c.change(t, func(n *Node) error { return n.AddNonvoter(within(t), id, c.address(i)) })
		eventually(t, "the new member does not follow", func() bool { return slices.Equal(c.fsms[i].applied(), []string{"x"}) })
		lead := c.nodes[c.leader(t)]
		if got := voters(lead); !slices.Equal(got, []string{"m1", "m2", "m3"}) {
			t.Errorf("%v vote", got)
		}
		c.change(t, func(n *Node) error { return n.AddVoter(within(t), id, c.address(i)) })
		c.change(t, func(n *Node) error { return n.AddVoter(within(t), id, c.address(i)) })
		c.change(t, func(n *Node) error { return n.AddNonvoter(within(t), id, c.address(i)) })
		if got := voters(c.nodes[c.leader(t)]); len(got) != 4 {
			t.Errorf("saying it again has changed something: %v vote", got)
		}
		c.change(t, func(n *Node) error { return n.RemoveServer(within(t), id) })
		if got := c.nodes[c.leader(t)].Servers(); len(got) != 3 {
			t.Errorf("the members are %v", got)
		}
	})
}

func TestChangesThatAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		ctx := within(t)
		if err := c.nodes[(lead+1)%3].RemoveServer(ctx, "m1"); !errors.Is(err, ErrNotLeader) || !errors.Is(err, ErrNotAppended) {
			t.Errorf("on a follower: %v", err)
		}
		last := c.nodes[lead].Stats().LastLogIndex
		for what, err := range map[string]error{
			"a member's address": c.nodes[lead].AddVoter(ctx, "m9", c.address(0)),
			"no address":         c.nodes[lead].AddVoter(ctx, "m9", ""),
		} {
			if err == nil {
				t.Errorf("%s is taken for a new member", what)
			}
		}
		if now := c.nodes[lead].Stats().LastLogIndex; now != last {
			t.Errorf("the log has grown from %d to %d", last, now)
		}
		single := runSingle(t, newWorld().node(t, "m1", t.TempDir(), 1, &recorder{}))
		if err := single.RemoveServer(ctx, "m1"); err == nil || len(voters(single)) != 1 {
			t.Errorf("the last voter is removed: %v", err)
		}
		stop(t, single)
		if err := single.RemoveServer(ctx, "m1"); !errors.Is(err, ErrStopped) || !errors.Is(err, ErrNotAppended) {
			t.Errorf("stopped: %v", err)
		}
	})
}

// A change that does not get through keeps the next out, and its outcome is open.
func TestOneChangeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nil)
		i := c.leader(t)
		lead := c.nodes[i]
		// A lease long enough that it leads for a while without the others.
		c.cut(i)
		ctx, cancel := context.WithTimeout(within(t), 50*time.Millisecond)
		defer cancel()
		err := lead.RemoveServer(ctx, c.nodes[(i+1)%3].config.ID)
		if err == nil || errors.Is(err, ErrNotAppended) {
			t.Fatalf("cut off: %v", err)
		}
		if err = lead.AddVoter(within(t), "m9", "elsewhere"); !errors.Is(err, ErrNotAppended) {
			t.Errorf("while another is under way: %v", err)
		}
		// The future's goroutine has an end too: shutdown, in cleanup, waits for it.
	})
}

func TestLeaderRemovesItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nil)
		i := c.propose(t, "x")
		old := c.nodes[i]
		ok(t, old.RemoveServer(within(t), old.config.ID))
		next := c.leader(t, i)
		if got := c.nodes[next].Servers(); len(got) != 2 || slices.Contains(voters(c.nodes[next]), old.config.ID) {
			t.Errorf("the members are %v", got)
		}
		if _, leads := old.Term(); leads {
			t.Error("the removed member leads")
		}
		c.propose(t, "y")
		// It stays up, knows that it is out, and does not campaign.
		if got := old.Servers(); len(got) != 2 {
			t.Errorf("the removed member knows the members as %v", got)
		}
		if s := old.Stats(); s.State != raft.Follower.String() {
			t.Errorf("%+v", s)
		}
	})
}

// A member that was down when it was removed comes back with its old list and campaigns. It wins no
// vote and raises no term: the leader stays.
func TestRemovedMemberDoesNotDisturb(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nil)
		lead := c.leader(t)
		out := (lead + 1) % 3
		stop(t, c.nodes[out])
		c.change(t, func(n *Node) error { return n.RemoveServer(within(t), c.nodes[out].config.ID) })
		lead = c.leader(t, out)
		term, _ := c.nodes[lead].Term()
		_, _, changed := c.nodes[lead].Leadership()

		config := c.nodes[out].config
		address, below := raft.NewInmemTransportWithTimeout(raft.ServerAddress(c.address(out)), time.Second)
		asked := make(chan struct{}, 100)
		config.transport = campaigning{memory{below}, asked}
		back := must(New(config))(t)
		t.Cleanup(func() { stop(t, back) })
		// One way only: the leader that removed it would still tell it, once.
		for i, other := range c.transports {
			if i != out {
				below.Connect(other.LocalAddr(), other)
			}
		}
		ok(t, back.Start())
		if got := back.Servers(); len(got) != 3 {
			t.Fatalf("%s at %s has the list %v", config.ID, address, got)
		}
		// It asks both others, several times.
		for range 6 {
			select {
			case <-asked:
			case <-time.After(patience):
				t.Fatalf("the removed member does not campaign: %+v", back.Stats())
			}
		}
		select {
		case <-changed:
			t.Error("the leader has lost its term")
		default:
		}
		if now, leads := c.nodes[lead].Term(); !leads || now != term {
			t.Errorf("term %d has become %d, led %v", term, now, leads)
		}
	})
}

// campaigning tells of requests for votes.
type campaigning struct {
	memory
	asked chan struct{}
}

func (c campaigning) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	err := c.InmemTransport.RequestPreVote(id, target, args, resp)
	if err == nil {
		c.asked <- struct{}{}
	}
	return err
}

func TestTransferToNamedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, nil)
		for range 3 {
			eventually(t, "the leadership does not get to the named member", func() bool {
				lead := c.leader(t)
				to := (lead + 1) % 3
				if err := c.nodes[lead].TransferLeadershipTo(within(t), c.nodes[to].config.ID); err != nil {
					t.Log(err)
					return false
				}
				return c.leader(t) == to
			})
		}
	})
}

// stalled holds back the entries for one member.
type stalled struct {
	memory
	member  *atomic.Value
	release <-chan struct{}
}

func (s stalled) AppendEntries(id raft.ServerID, to raft.ServerAddress, request *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	if s.member.Load() == string(id) && len(request.Entries) > 0 {
		<-s.release
	}
	return s.memory.AppendEntries(id, to, request, answer)
}

// The leader goes on taking commands, however often it is asked to hand over to a member that is stuck.
func TestTransfersToAStalledMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var member atomic.Value
		c := startCluster(t, func(below memory) raft.Transport { return stalled{below, &member, t.Context().Done()} })
		lead := c.leader(t)
		leader, to := c.nodes[lead], c.nodes[(lead+1)%3].config.ID
		member.Store(to)
		for range 3 {
			propose(t, leader, "x")
			synctest.Wait()
			if leader.TransferLeadershipTo(within(t), to) == nil {
				t.Fatal("a member that lacks entries has taken over")
			}
			synctest.Wait()
		}
	})
}
