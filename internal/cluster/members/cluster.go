package members

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// Member is a master and where its Raft service is reached.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

// Standing is this node's place in the cluster, stored beside its identity. The node needs it until its state has
// caught up, and for what the state does not hold.
type Standing struct {
	ClusterID   int32 `json:"cluster_id,omitempty"`
	Incarnation int64 `json:"incarnation,omitempty"`
	// RegisteredAt is the journal index at which this disk was registered. It is 0 for a founder, whose standing is
	// only a plan until its disk holds a log or a vote.
	RegisteredAt uint64 `json:"registered_at,omitempty"`
	// Instances are the members' disks, by node id, as of the formation or of joining.
	Instances map[string]string `json:"instances,omitempty"`
	// Disks are what the other members' disks held when they were last seen, by instance id.
	Disks map[string]DiskReach `json:"disks,omitempty"`
}

// Disk keeps the standing.
type Disk interface {
	Standing() Standing
	// SetStanding returns when the standing is durable.
	SetStanding(Standing) error
}

// Raft is what the package needs of the Raft node.
type Raft interface {
	Reach() (raftnode.Reach, error)
	Bootstrap(members []raftnode.Server) error
	Start() error
	Servers() []raftnode.Server
	Stats() raftnode.Stats
	Leader() (id, address string)
	Term() (term uint64, leads bool)
	AddNonvoter(ctx context.Context, id, address string) error
	AddVoter(ctx context.Context, id, address string) error
	RemoveServer(ctx context.Context, id string) error
	TransferLeadershipTo(ctx context.Context, id string) error
}

// State is the replicated state as applied here.
type State interface {
	Read(f func(*job.Live))
	Applied() job.Position
}

// Journal proposes commands; see rpc.Journal for its errors.
type Journal interface {
	Propose(ctx context.Context, c job.Command) (job.Answer, error)
}

// Caller carries requests to other masters; see peer.Endpoint.
type Caller interface {
	http.RoundTripper
	// Recheck closes the connections of those who do not belong any more.
	Recheck()
}

// Report is what the node says of itself beyond what this package knows.
type Report struct {
	ReportAddress string `json:"report_address"`
	HTTPAddress   string `json:"http_address"` // of its API
	Ready         bool   `json:"ready"`
	Stopping      bool   `json:"stopping,omitempty"`
	// Warnings are what this master knows to be wrong with itself.
	Warnings []Warning `json:"warnings,omitempty"`
}

// Config is what a Cluster stands on. Logger and Registerer may be nil, Founders empty.
type Config struct {
	NodeID, InstanceID string
	Address            string // this node's Raft address as others reach it
	// Founders are the configured masters, sorted by id, this node among them. They count only on an
	// empty disk; none is a cluster of one.
	Founders  []Member
	Join      bool  // wait to be added; Founders do not count
	AwaitInit bool  // the Founders form the cluster only when Found is called
	ClusterID int32 // 0: chosen at formation, or whatever the cluster has
	Version   string
	MaxLevel  int32
	// LevelDefaults are the first values of the settings that levels above from, up to to, bring.
	LevelDefaults func(from, to int32) []settings.Value
	// AddressOf gives a member's configured address, which wins over the one on record.
	AddressOf func(id string) (string, bool)

	Raft    Raft
	State   State
	Journal Journal
	Disk    Disk
	Report  func() Report
	Now     func() time.Time // the wall clock

	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Cluster is this node's view of its cluster. Its methods may be called from several goroutines.
type Cluster struct {
	cfg   Config
	log   *slog.Logger
	peers *peers
	// lookup resolves a host's name.
	lookup func(ctx context.Context, host string) ([]net.IPAddr, error)

	// start names this run of the process, and began is what the disk held then.
	start string
	began raftnode.Reach

	// verbs serializes changes of the membership that this node makes. A channel, so that waiting
	// for it has a bound.
	verbs chan struct{}

	// written says that the disk holds a log, a snapshot or a vote. It never becomes false again.
	written atomic.Bool

	// inits carries the calls of Found to the formation, which answers whether it has formed the cluster.
	inits chan chan bool

	mu      sync.Mutex
	caller  Caller        // nil until Start
	raft    raftPhase     // whether Raft may have written
	waiting reason.Reason // what formation or joining waits for
	// objection is why this founder does not agree to form the cluster.
	objection    string
	accepted     chan struct{} // closed when a plan or an invitation was stored
	leavingUntil time.Time     // see PrepareStop

	cancel context.CancelFunc
	done   sync.WaitGroup
}

// New returns a Cluster that does nothing yet but answer who this node is. The Raft node has not been
// started.
func New(cfg Config) (*Cluster, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	c := &Cluster{
		cfg: cfg, log: cfg.Logger, lookup: net.DefaultResolver.LookupIPAddr, start: rand.Text(),
		verbs: make(chan struct{}, 1), accepted: make(chan struct{}), inits: make(chan chan bool),
	}
	c.peers = newPeers(c)
	// Before anybody can ask: a disk taken for empty could be given to another cluster.
	var err error
	if c.began, err = cfg.Raft.Reach(); err != nil {
		return nil, err
	}
	c.written.Store(c.began != raftnode.Reach{})
	if !cfg.Join && len(cfg.Founders) > 1 && c.standing().ClusterID == 0 {
		c.objection = "it has not heard the others yet"
	}
	if cfg.Registerer != nil {
		if err := cfg.Registerer.Register(collector{c}); err != nil {
			return nil, fmt.Errorf("register the metrics of the cluster: %w", err)
		}
	}
	return c, nil
}

// validate checks what would otherwise show only when the first member list is on disk for good.
func (cfg Config) validate() error {
	if len(cfg.Founders) == 0 {
		return nil
	}
	if len(cfg.Founders) > job.MaxMembers {
		return fmt.Errorf("cluster.members lists %d members; a cluster has at most %d", len(cfg.Founders), job.MaxMembers)
	}
	for i, m := range cfg.Founders[1:] {
		if m.ID <= cfg.Founders[i].ID {
			return errors.New("the founding members must be sorted by id, each once")
		}
	}
	own := slices.IndexFunc(cfg.Founders, func(m Member) bool { return m.ID == cfg.NodeID })
	if own < 0 {
		return fmt.Errorf("cluster.members does not list this node, %s", cfg.NodeID)
	}
	if cfg.Founders[own].Address != cfg.Address {
		return fmt.Errorf("this node advertises %s, but cluster.members lists it at %s", cfg.Address, cfg.Founders[own].Address)
	}
	return nil
}

// Start brings this node into the cluster in the background, and begins to ask the other masters for their status.
// Waiting says why a node cannot take part yet. fatal is called if it never will.
func (c *Cluster) Start(caller Caller, fatal func(error)) error {
	if err := c.checkStanding(); err != nil {
		return err
	}
	c.mu.Lock()
	if c.caller != nil {
		c.mu.Unlock()
		return errors.New("the membership was started already")
	}
	c.caller = caller
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.mu.Unlock()
	c.done.Go(func() { c.peers.run(ctx) })
	if c.alone() { // nobody to wait for: a fault of the start is the start's
		return c.begin()
	}
	c.done.Go(func() {
		if err := c.takePart(ctx); err != nil && ctx.Err() == nil {
			fatal(err)
		}
	})
	return nil
}

// Stop ends what Start began and waits for it until ctx ends. It does not stop Raft.
func (c *Cluster) Stop(ctx context.Context) error {
	c.mu.Lock()
	cancel := c.cancel
	c.mu.Unlock()
	if cancel == nil {
		return nil
	}
	cancel()
	ended := make(chan struct{})
	go func() {
		c.done.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("what the membership had begun has not ended: %w", context.Cause(ctx))
	}
}

// ask asks another master, with GET where in is nil.
func ask[Out any](ctx context.Context, c *Cluster, id, address, path string, in any) (out Out, err error) {
	c.mu.Lock()
	caller := c.caller
	c.mu.Unlock()
	if caller == nil {
		return out, errStarting
	}
	return peer.Ask[Out](ctx, caller, id+"@"+address, path, in)
}

// recheck closes the connections of those who do not belong any more.
func (c *Cluster) recheck() {
	c.mu.Lock()
	caller := c.caller
	c.mu.Unlock()
	if caller != nil {
		caller.Recheck()
	}
}

var errStarting = (&peer.Refusal{Code: peer.CodeStarting, Message: "this node is starting"}).Then(remedy.Do("try again shortly"))
