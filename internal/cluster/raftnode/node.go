package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Node is one member of the cluster. Its methods may be called from several goroutines; New,
// Bootstrap and Start in this order, and not at once.
type Node struct {
	config    Config
	log       *slog.Logger
	raftLog   hclog.Logger
	disk      *DiskWatch
	guard     *guard
	storage   *storage
	logs      raft.LogStore // under the guard, with a cache
	stable    raft.StableStore
	snapshots raft.SnapshotStore

	leadership *leadership
	events     *events
	proposals  *gate
	queue      chan *proposal
	barriers   *barriers
	// barrierTerm is the term in which the newest barrier that has passed began.
	barrierTerm atomic.Uint64
	// unusable holds a token while the newest snapshot is missing or damaged.
	unusable chan struct{}

	// queueClosed is closed when no proposal is handed to Raft any more.
	queueClosed chan struct{}
	// raftEnded is closed when all of Raft's goroutines have ended: what it has not answered by
	// then it never will.
	raftEnded chan struct{}
	// background holds the node's own goroutines.
	background sync.WaitGroup

	failedTransfer atomic.Pointer[failedTransfer] // the last one, or nil

	stopOnce sync.Once
	stopped  chan struct{}
	stopErr  error // set before stopped is closed

	mu        sync.Mutex
	raft      *raft.Raft     // nil until started
	transport raft.Transport // nil until started
	stopping  bool
}

// New opens the node's disk. Nothing runs until Start. The caller ends the node with Shutdown, started or
// not.
func New(config Config) (*Node, error) {
	config = config.withDefaults()
	storage, err := openStorage(config.Dir, newRaftLogger(config.Logger))
	if err != nil {
		return nil, err
	}
	return newNode(config, storage), nil
}

// newNode builds a node on an open storage.
func newNode(config Config, storage *storage) *Node {
	n := &Node{
		config: config, log: config.Logger, raftLog: newRaftLogger(config.Logger),
		disk: config.Disk, storage: storage,
		leadership: newLeadership(), events: newEvents(), proposals: newGate(), queue: make(chan *proposal), barriers: newBarriers(),
		unusable:    make(chan struct{}, 1),
		queueClosed: make(chan struct{}), raftEnded: make(chan struct{}), stopped: make(chan struct{}),
	}
	n.guard = &guard{watch: n.disk, events: n.events, halted: func() { n.leadership.note(0) }}
	n.logs, _ = raft.NewLogCache(logCacheEntries, &guardedLog{inner: storage.logs, guard: n.guard}) // fails only without a size
	n.stable = &voteOrder{StableStore: &guardedStable{inner: storage.stable, guard: n.guard}}
	n.snapshots = &guardedSnapshots{
		SnapshotStore: storage.snapshots, guard: n.guard, dir: storage.snapshotPath, logs: n.logs, unusable: n.wantSnapshot,
	}
	return n
}

// Start lets the owner prepare its state machine and joins the cluster. A node without a member list
// (see Bootstrap) waits to be added to one. After an error the node can only be shut down.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.stopping:
		return fmt.Errorf("start raft: %w", ErrStopped)
	case n.raft != nil:
		return errors.New("start raft: it has been started already")
	}
	if err := n.finishBootstrap(); err != nil {
		return err
	}
	if n.config.Prepare != nil {
		if err := n.config.Prepare(n.logs, n.snapshots); err != nil {
			return fmt.Errorf("prepare the state machine: %w", err)
		}
	}
	n.transport = n.newTransport()
	r, err := n.newRaft()
	if err != nil {
		return err
	}
	n.guard.running.Store(true)
	n.raft = r
	n.watchLeadership(r)
	r.RegisterObserver(raft.NewObserver(nil, false, n.events.observe))
	n.background.Go(func() { n.handOver(r) })
	n.background.Go(func() { n.runBarriers(func() error { return n.barrier(r) }) })
	n.background.Go(func() { n.replaceSnapshots(r) })
	return nil
}

func (n *Node) newTransport() raft.Transport {
	if n.config.transport != nil {
		return n.config.transport
	}
	return transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Logger:          n.raftLog,
		Stream:          n.config.Stream,
		MaxPool:         3,
		MaxRPCsInFlight: 1,
		Timeout:         rpcTimeout,
	}), n.config.MemberAddress}
}

// newRaft starts Raft. The library panics when it cannot read what its start needs; that is an error
// like any other here.
func (n *Node) newRaft() (r *raft.Raft, err error) {
	defer func() {
		if fault := recover(); fault != nil {
			r, err = nil, fmt.Errorf("start raft: the log does not reach back to the newest snapshot, or cannot be read: %v", fault)
		}
	}()
	r, err = raft.NewRaft(n.config.raft(n.raftLog), n.config.FSM, n.logs, n.stable, n.snapshots, n.transport)
	if err != nil {
		return nil, fmt.Errorf("start raft: %w", err)
	}
	return r, nil
}

// running returns Raft, or nil before Start and once Shutdown has begun.
func (n *Node) running() *raft.Raft {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopping {
		return nil
	}
	return n.raft
}

// Shutdown takes the node out of the cluster and closes everything it has opened. It accepts no new commands, and gives
// the current ones a moment to finish. Shutdown waits until ctx ends. The work goes on after that, and another call
// waits for it.
func (n *Node) Shutdown(ctx context.Context) error {
	n.stopOnce.Do(func() { go n.shutDown() })
	select {
	case <-n.stopped:
		return n.stopErr
	default:
	}
	select {
	case <-n.stopped:
		return n.stopErr
	case <-ctx.Done():
		return waitError(ctx, "the raft node to stop")
	}
}

// shutDown does the work of Shutdown, in the order that each step needs.
func (n *Node) shutDown() {
	defer close(n.stopped)
	n.mu.Lock() // waits for a Start under way, and bars a later one
	n.stopping = true
	r := n.raft
	n.mu.Unlock()
	n.leadership.end()
	n.barriers.close()
	answered := n.proposals.close()
	n.drain(answered)

	close(n.queueClosed)
	n.guard.closing.Store(true)
	var ended raft.Future
	if r != nil {
		ended = r.Shutdown()
	}
	// The transport goes before Raft has ended: its goroutines may be waiting for other members.
	var faults []error
	if closer, ok := n.transport.(io.Closer); ok {
		faults = append(faults, closer.Close())
	} else if n.config.Stream != nil {
		faults = append(faults, n.config.Stream.Close())
	}
	if ended != nil {
		faults = append(faults, ended.Error())
	}
	n.guard.running.Store(false)
	close(n.raftEnded)
	<-answered
	n.background.Wait()

	n.guard.closed.Store(true)
	faults = append(faults, n.storage.close())
	if err := errors.Join(faults...); err != nil {
		n.stopErr = fmt.Errorf("stop the raft node: %w", err)
	}
}

// drain lets the commands under way be answered, for a while, unless a failed disk answers none.
func (n *Node) drain(answered <-chan struct{}) {
	limit := time.NewTimer(n.config.drainTimeout)
	defer limit.Stop()
	select {
	case <-answered:
	case <-n.disk.troubled:
	case <-limit.C:
		n.log.Warn("stopping raft with commands unanswered; their outcome stays open", "waited", n.config.drainTimeout)
	}
}
