package raftnode

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// sendHeartbeat sends a node a heartbeat of a leader of that term, as another member would.
func sendHeartbeat(t *testing.T, n *Node, term uint64) error {
	t.Helper()
	stream := listen(t)
	other := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: stream, MaxPool: 1, Timeout: patience, Logger: newRaftLogger(n.config.Logger),
	})
	heartbeat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("m2"), Addr: []byte(stream.Addr().String()),
		},
		Term: term,
	}
	var answer raft.AppendEntriesResponse
	err := other.AppendEntries(raft.ServerID(n.config.ID), raft.ServerAddress(address(n)), heartbeat, &answer)
	return errors.Join(err, other.Close())
}

// depose makes a node see a newer leader, without waiting for an answer.
func depose(t *testing.T, n *Node) {
	t.Helper()
	term, _ := n.Term()
	done := make(chan struct{})
	go func() {
		defer close(done)
		// A node whose disk fails meanwhile does not answer.
		_ = sendHeartbeat(t, n, term+1)
	}()
	t.Cleanup(func() { <-done })
}

// A leader that a heartbeat has just deposed writes nothing in the newer term. With the fast path of the library's
// transport it would: it appends and even answers the command below in a term that it never won.
func TestHeartbeatDoesNotDeposeBehindRaftsBack(t *testing.T) {
	t.Parallel()
	config, _ := testConfig(t, "m1", t.TempDir(), &recorder{})
	// Long timeouts: an idle leader looks at its own state once a lease.
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLease = time.Second, time.Second, time.Second
	n := startSingle(t, config)
	term := waitLead(t, n)
	propose(t, n, "before")
	// Once deposed, it must not win the next election while the test still looks at it.
	reloaded := n.raft.ReloadableConfig()
	reloaded.HeartbeatTimeout = time.Hour
	reloaded.ElectionTimeout = time.Hour
	ok(t, n.raft.ReloadConfig(reloaded))
	ok(t, sendHeartbeat(t, n, term+1))
	_, index, err := n.Propose(within(t), []byte("after"))
	if !errors.Is(err, ErrNotAppended) {
		t.Fatalf("a deposed leader took a command (index %d): %v", index, err)
	}
	if got, leads := n.Term(); leads || got != term+1 {
		t.Errorf("term %d, leads %v", got, leads)
	}
	var entry raft.Log
	for i := must(n.logs.FirstIndex())(t); i <= must(n.logs.LastIndex())(t); i++ {
		ok(t, n.logs.GetLog(i, &entry))
		if entry.Term > term {
			t.Errorf("entry %d is written in term %d, which m1 never won", i, entry.Term)
		}
	}
}

func TestNothingIsPipelined(t *testing.T) {
	if _, err := (transport{}).AppendEntriesPipeline("m2", "m2:1"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("got %v", err)
	}
}
