package raftnode

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// barriers lets callers share barriers. Only one barrier runs at a time. Callers that arrive meanwhile share the next
// one.
type barriers struct {
	mu     sync.Mutex
	next   *barrierRound
	closed bool
	wake   chan struct{} // holds a token while next is set
}

// barrierRound is one barrier, and what it said.
type barrierRound struct {
	done chan struct{}
	err  error // set before done is closed
}

func newBarriers() *barriers {
	return &barriers{wake: make(chan struct{}, 1)}
}

// join returns the next round, or nil when there is none any more.
func (b *barriers) join() *barrierRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil
	}
	if b.next == nil {
		b.next = &barrierRound{done: make(chan struct{})}
		b.wake <- struct{}{}
	}
	return b.next
}

// take begins the next round: whoever joins from now on gets another one.
func (b *barriers) take() *barrierRound {
	b.mu.Lock()
	defer b.mu.Unlock()
	round := b.next
	b.next = nil
	return round
}

// close lets nobody join any more, and ends the round that has not begun.
func (b *barriers) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	if b.next != nil {
		b.next.end(ErrStopped)
		b.next = nil
	}
}

func (r *barrierRound) end(err error) {
	r.err = err
	close(r.done)
}

// ReadBarrier returns nil when this node led and its state machine has applied all that any member acknowledged before
// the call. It appends and applies an entry that does nothing, unless the node is the only voter and has nothing to apply.
// All callers that wait at the same moment share one entry.
//
// Its errors are ErrNotLeader, ErrLeadershipLost, ErrBusy, ErrTimeout, ErrDisk, ErrStopped, or ctx's.
func (n *Node) ReadBarrier(ctx context.Context) error {
	term, leads := n.Term()
	if !leads {
		if n.running() == nil {
			return fmt.Errorf("read barrier: %w", ErrStopped)
		}
		return fmt.Errorf("read barrier: %w", ErrNotLeader)
	}
	if ctx.Err() == nil && n.settledAlone(term) {
		return nil
	}
	round := n.barriers.join()
	if round == nil {
		return fmt.Errorf("read barrier: %w", ErrStopped)
	}
	select {
	case <-round.done:
		if round.err != nil {
			return fmt.Errorf("read barrier: %w", round.err)
		}
		return nil
	case <-ctx.Done():
		return waitError(ctx, "a read barrier")
	}
}

// settledAlone reports whether a barrier in a term would prove nothing new. An earlier one has applied what other terms left,
// every command since has been answered, and no other member can have been elected, since none has a vote.
func (n *Node) settledAlone(term uint64) bool {
	if n.barrierTerm.Load() != term || !n.proposals.idle() || n.disk.Err() != nil {
		return false
	}
	voters := slices.DeleteFunc(n.Servers(), func(s Server) bool { return !s.Voter })
	if len(voters) != 1 || voters[0].ID != n.config.ID {
		return false
	}
	now, leads := n.Term() // the member list is that of the term only if the term has lasted
	return leads && now == term
}

// runBarriers does one barrier after the other while somebody waits for one.
func (n *Node) runBarriers(do func() error) {
	for {
		select {
		case <-n.barriers.wake:
			if round := n.barriers.take(); round != nil {
				round.end(do())
			}
		case <-n.raftEnded:
			return
		}
	}
}

// barrier does one barrier. It comes after every command that was proposed before it, even one that its caller has
// given up. After the barrier, a command that is not in this leader's log never will be.
func (n *Node) barrier(r *raft.Raft) error {
	term, leads := n.Term()
	limit := time.NewTimer(n.config.barrierTimeout)
	defer limit.Stop()
	if err := n.handedOver(limit.C); err != nil {
		return err
	}
	done := make(chan error, 1)
	n.background.Go(func() {
		done <- n.await(r.Barrier(enqueueTimeout))
	})
	select {
	case err := <-done:
		if err == nil && leads {
			n.barrierTerm.Store(term)
		}
		return translate(err)
	case <-n.disk.troubled:
		return n.disk.Err()
	case <-limit.C:
		return fmt.Errorf("%w: not applied within %s", ErrTimeout, n.config.barrierTimeout)
	}
}
