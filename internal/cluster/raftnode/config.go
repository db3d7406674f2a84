package raftnode

import (
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Config says how a node runs. What follows Prepare may be left out.
type Config struct {
	// ID is the member's name, unique in the cluster and never given to another disk.
	ID string
	// Dir holds raft.db (log, term and vote) and snapshots/. It is made when missing.
	Dir string
	// Stream carries the connections to other members. Its Dial is given "ID@host:port", so that it
	// can make sure of whom it reaches. Shutdown closes it.
	Stream raft.StreamLayer
	// Disk watches the writes.
	Disk *DiskWatch
	// FSM is the replicated state machine.
	FSM raft.FSM
	// Prepare is called in Start, before anything is applied. FSM keeps its own state on disk, so Raft does not restore
	// a snapshot into it at the start. Prepare checks that state against the log and the snapshots, and restores the
	// newest snapshot if the state is older. Neither store may be used after Prepare has returned.
	Prepare func(raft.LogStore, raft.SnapshotStore) error

	// MemberAddress gives a member's configured address, or false to use the one in the member
	// list. It is asked at each connection and must not block.
	MemberAddress func(id string) (address string, ok bool)
	Logger        *slog.Logger

	// These are Raft's own settings; 0 is the library's default.

	// HeartbeatTimeout is how long a follower waits for its leader. Heartbeats queue behind writes to
	// the disk, so it must exceed what a slow write takes.
	HeartbeatTimeout time.Duration
	ElectionTimeout  time.Duration // how long a candidate waits for votes
	LeaderLease      time.Duration // how long a leader that reaches no majority goes on
	SnapshotInterval time.Duration // how often the node looks whether a snapshot is due
	// SnapshotThreshold is how many entries make one due, TrailingLogs how many stay behind it.
	SnapshotThreshold, TrailingLogs uint64

	// Tests make these short, and connect members in memory.
	barrierTimeout, drainTimeout, transferPause time.Duration
	transport                                   raft.Transport
}

const (
	// maxCommandSize bounds one command, in bytes.
	maxCommandSize = raft.SuggestedMaxDataSize
	// rpcTimeout bounds one request to another member.
	rpcTimeout = 5 * time.Second
	// enqueueTimeout is how long a command may wait for Raft to take it.
	enqueueTimeout = 5 * time.Second
	// defaultBarrierTimeout bounds one shared barrier, and one change of the members.
	defaultBarrierTimeout = 10 * time.Second
	// defaultDrainTimeout is how long Shutdown lets commands under way be answered.
	defaultDrainTimeout = 2 * time.Second
	// logCacheEntries is how many recent entries stay in memory, so that replication and applying
	// need not read back what was just written.
	logCacheEntries = 128
)

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.transferPause == 0 {
		c.transferPause = defaultTransferPause
	}
	if c.barrierTimeout == 0 {
		c.barrierTimeout = defaultBarrierTimeout
	}
	if c.drainTimeout == 0 {
		c.drainTimeout = defaultDrainTimeout
	}
	return c
}

// raft is the library's configuration for this one.
func (c Config) raft(logger hclog.Logger) *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID = raft.ServerID(c.ID)
	conf.Logger = logger
	set(&conf.HeartbeatTimeout, c.HeartbeatTimeout)
	set(&conf.ElectionTimeout, c.ElectionTimeout)
	set(&conf.LeaderLeaseTimeout, c.LeaderLease)
	set(&conf.SnapshotInterval, c.SnapshotInterval)
	set(&conf.SnapshotThreshold, c.SnapshotThreshold)
	set(&conf.TrailingLogs, c.TrailingLogs)
	// One goroutine hands all commands to Raft, to keep their order; the buffer lets Raft still
	// take many of them into one write.
	conf.BatchApplyCh = true
	// A removed member stays up, so that its operator can ask it what happened.
	conf.ShutdownOnRemove = false
	// The state machine has its own state; Config.Prepare decides.
	conf.NoSnapshotRestoreOnStart = true
	conf.NoLegacyTelemetry = true
	return conf
}

func set[T comparable](field *T, value T) {
	var zero T
	if value != zero {
		*field = value
	}
}
