package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// AddNonvoter adds a member that gets the log and has no vote, or gives a member another address. A
// voter stays one.
//
// This and the other changes of the member list work on the leader only, and return when the new list is committed.
// Raft makes one change at a time, and keeps at least one voter. An error that wraps ErrNotAppended says that the list
// certainly stays as it was. After any other error the change may have been made, and may yet be.
func (n *Node) AddNonvoter(ctx context.Context, id, address string) error {
	return n.change(ctx, "add "+id+" without a vote", func(r *raft.Raft) raft.Future {
		return r.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), 0, enqueueTimeout)
	})
}

// AddVoter adds a member with a vote, gives a member the vote, or a voter another address.
func (n *Node) AddVoter(ctx context.Context, id, address string) error {
	return n.change(ctx, "add "+id+" with a vote", func(r *raft.Raft) raft.Future {
		return r.AddVoter(raft.ServerID(id), raft.ServerAddress(address), 0, enqueueTimeout)
	})
}

// RemoveServer removes a member. A leader that is removed steps down once the new list is committed; transfer the
// leadership first. The removed node goes on running, so that its operator can ask it what happened.
func (n *Node) RemoveServer(ctx context.Context, id string) error {
	return n.change(ctx, "remove "+id, func(r *raft.Raft) raft.Future {
		return r.RemoveServer(raft.ServerID(id), 0, enqueueTimeout)
	})
}

// change makes one change of the member list.
func (n *Node) change(ctx context.Context, what string, begin func(*raft.Raft) raft.Future) error {
	ctx, cancel := context.WithTimeoutCause(ctx, n.config.barrierTimeout,
		fmt.Errorf("%w: not committed within %s", ErrTimeout, n.config.barrierTimeout))
	defer cancel()
	if err := proposalError(n.ask(ctx, "the new member list", begin)); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// ask has Raft do something, and returns Raft's own answer, at the latest when ctx ends.
func (n *Node) ask(ctx context.Context, what string, begin func(*raft.Raft) raft.Future) error {
	r := n.running()
	if r == nil || !n.proposals.enter() {
		return ErrStopped
	}
	done := make(chan error, 1)
	n.background.Go(func() {
		defer n.proposals.leave()
		done <- n.await(begin(r))
	})
	select {
	case err := <-done:
		return err
	case <-n.disk.troubled:
		return n.disk.Err()
	case <-ctx.Done():
		return waitError(ctx, what)
	}
}

// failedTransfer may have left a request with the member's replication, which has room for one. A second one would block
// Raft's transfer, and with it all commands: for good, if the term ends meanwhile. So the next transfer has to wait.
type failedTransfer struct {
	term uint64
	at   time.Time
}

// defaultTransferPause is longer than replication to a member that is back can pause and wait for an answer.
const defaultTransferPause = 30 * time.Second

var errTransferPause = errors.New("the last try has just failed")

// TransferLeadership hands the leadership to the member whose log is most complete, and returns when
// this node has ceased to lead. It fails when there is no other voter.
func (n *Node) TransferLeadership(ctx context.Context) error {
	return n.TransferLeadershipTo(ctx, "")
}

// TransferLeadershipTo hands the leadership to a voter, and returns when this node has ceased to lead.
// Who is not in the member list means the member whose log is most complete. Another member may win the
// election all the same: ask Leader.
func (n *Node) TransferLeadershipTo(ctx context.Context, id string) error {
	term, leads := n.Term()
	if last := n.failedTransfer.Load(); leads && last != nil && last.term == term && time.Since(last.at) < n.config.transferPause {
		return fmt.Errorf("transfer leadership: %w; wait for %s", errTransferPause, n.config.transferPause)
	}
	err := n.ask(ctx, "the leadership to be transferred", func(r *raft.Raft) raft.Future {
		for _, s := range n.Servers() {
			if s.ID == id {
				return r.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(s.Address))
			}
		}
		return r.LeadershipTransfer()
	})
	if err != nil {
		if !notAppended(err) { // else Raft has not begun
			n.failedTransfer.Store(&failedTransfer{term, time.Now()})
		}
		return fmt.Errorf("transfer leadership: %w", translate(err))
	}
	return nil
}
