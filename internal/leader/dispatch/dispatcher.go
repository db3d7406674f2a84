package dispatch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/filters"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
)

// Proposer journals a command. A *refuse.Refusal means that it was not applied. An error that wraps job.ErrNotAppended
// means that it never reached the journal. After any other error it may be applied, now or later. Propose returns soon
// after its context ends.
type Proposer interface {
	Propose(ctx context.Context, command job.Command) (job.Answer, error)
}

// Reader shows the replicated state as far as this master has applied it. Job
// also finds jobs that are not open; it returns nil for one that does not exist.
type Reader interface {
	Read(show func(*job.Live))
	Job(id job.ID) (*job.Record, error)
}

// Sender reaches backends. Dial opens a fresh connection and writes nothing of
// the call. Size is the invocation's size as sent, in compact form.
type Sender interface {
	Dial(ctx context.Context, address job.Address) (Conn, error)
	Size(invocation *backendapi.Invocation) (int, error)
}

// Conn is one fresh connection, good for one call. An error of Submit that wraps backendapi.ErrUnknownMethod is a complete
// answer. After any other error the outcome is unknown. Submit returns soon after its context ends.
type Conn interface {
	Submit(ctx context.Context, invocation *backendapi.Invocation) (backendapi.Reply, error)
	// RemoteAddr returns the resolved host:port that was reached.
	RemoteAddr() string
	Close() error
}

// Term tells the present Raft term and whether this master leads it.
type Term interface {
	Term() (term uint64, leader bool)
}

// Barrier returns once everything that was appended to the journal before the
// call, and will ever be applied, is applied here.
type Barrier interface {
	Barrier(ctx context.Context) error
}

// Membership counts the members of the Raft configuration.
type Membership interface {
	Members() int
}

// ClockAgreement reports whether this master's wall clock is within a minute of a majority of the masters, itself among
// them.
type ClockAgreement interface {
	AgreesWithMajority() bool
}

// Liveness tells what the heartbeats of the present term know of a backend.
type Liveness interface {
	Status(id job.BackendID) (backends.Status, bool)
}

// Config is what a Dispatcher needs. All but the last four are required.
type Config struct {
	Proposer       Proposer
	Reader         Reader
	Sender         Sender
	Liveness       Liveness
	Term           Term
	Barrier        Barrier
	Membership     Membership
	ClockAgreement ClockAgreement
	Resolver       source.Resolver
	Refreshers     *refresh.Registry
	Spare          func(context.Context, *job.Record, bool) (job.Spared, error) // what a cleanup must keep, or why it must not run
	Referenced     func(context.Context, *job.Record) []int64                   // the versions that a repair or a compaction heeds for other tables
	Sends          *Sends                                                       // the process's one table

	// Access returns the storage options of a table whose catalog has a service.
	Access func(context.Context, job.Target, source.Need) (storage.Options, error)
	// ForWorker completes a catalog's storage options for a worker, and ends within seconds; nil: they are sent as they are.
	ForWorker func(ctx context.Context, locator string, options map[string]string, sameMachine bool) map[string]string

	// HoldFiles returns the holds that have a file in a job's table at a time; nil: only workers find those.
	HoldFiles func(context.Context, *job.Record, time.Time) (hold.List, error)

	// LastHeld returns [backendapi.Others.Held] for a table with any of some locators; nil: none is known.
	LastHeld func(locators ...string) [2]times.Millis

	// Recalls returns what a job's table must keep of its recall, or nil; nil: nothing is known.
	Recalls func(*job.Record) *backendapi.Recalls

	// Filters has those of the jobs that choose rows; nil: no such job is sent.
	Filters *filters.Vault

	// Unmarked is for a temporary copy of a journal. The marks of its jobs would show the original to be behind.
	Unmarked bool

	// Unauthorized says why a worker's credential is no longer valid, or nothing; nil: all are valid.
	Unauthorized func(*job.Backend) string

	Clock Clock // nil: BootClock
	// WallOffset is how far the cluster's time is ahead of the system's clock; nil: not at all.
	WallOffset func() time.Duration
	Random     io.Reader // nil: crypto/rand
	Logger     *slog.Logger
	Registerer prometheus.Registerer // nil: the metrics are not exported
}

// Bounds in time that are no settings.
const (
	// proposeTime bounds the wait for one journal write.
	proposeTime = 10 * time.Second
	// stopTime is how long Stop waits for sends to end by themselves and for their ends to be journaled.
	stopTime = 2 * time.Second
	// maxSettleBackoff and maxPrepareBackoff bound the wait between two tries of one
	// job's conclusion and preparation.
	maxSettleBackoff  = 10 * time.Second
	maxPrepareBackoff = 60 * time.Second
	// maxStoreBackoff bounds the wait for a store that is down, and so how long after its return a job goes on.
	maxStoreBackoff = 20 * time.Second
)

// Dispatcher is the leader's service that sends jobs to backends, ends those
// whose time is up, and drives the refreshes they owe.
type Dispatcher struct {
	cfg     Config
	metrics *metrics

	// lifecycle serializes Start and Stop. It is a channel because Stop waits while it has it. With a mutex, the clock
	// of the tests would stand still.
	lifecycle chan struct{}

	mu  sync.Mutex
	run *run // nil while stopped
}

// New returns a dispatcher that is not started.
func New(cfg Config) (*Dispatcher, error) {
	if cfg.Proposer == nil || cfg.Reader == nil || cfg.Sender == nil || cfg.Liveness == nil || cfg.Term == nil ||
		cfg.Barrier == nil || cfg.Membership == nil || cfg.ClockAgreement == nil || cfg.Resolver == nil ||
		cfg.Refreshers == nil || cfg.Sends == nil || cfg.Spare == nil || cfg.Referenced == nil {
		return nil, errors.New("the dispatcher lacks a part that it cannot do without; see dispatch.Config")
	}
	if cfg.Clock == nil {
		cfg.Clock = BootClock{}
	}
	if cfg.Random == nil {
		cfg.Random = rand.Reader
	}
	if cfg.Unauthorized == nil {
		cfg.Unauthorized = func(*job.Backend) string { return "" }
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	d := &Dispatcher{cfg: cfg, metrics: newMetrics(cfg.Refreshers.Kinds()), lifecycle: make(chan struct{}, 1)}
	if cfg.Registerer != nil {
		if err := d.register(cfg.Registerer); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// Name names the service.
func (d *Dispatcher) Name() string { return "dispatch" }

// Start begins a term's rounds. It is called once the term is won and its barrier
// has passed. The end of ctx closes every OPEN latch and ends the rounds; Stop is
// still to be called.
func (d *Dispatcher) Start(ctx context.Context, term uint64) error {
	d.lifecycle <- struct{}{}
	defer func() { <-d.lifecycle }()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.run != nil {
		return fmt.Errorf("the dispatcher of term %d has not been stopped; term %d cannot start it", d.run.term, term)
	}
	d.run = newRun(ctx, d, term)
	d.run.start()
	return nil
}

// Stop ends the term's work. Calls that are not yet written are never written. For up to two seconds it tries to
// journal what is known of the sends. When it returns, everything that Start began has ended. It is safe to call at any
// time and more than once.
func (d *Dispatcher) Stop() {
	d.lifecycle <- struct{}{}
	defer func() { <-d.lifecycle }()
	d.mu.Lock()
	r := d.run
	d.run = nil
	d.mu.Unlock()
	if r != nil {
		r.stop()
	}
}

// Wake asks for a round at once. It never blocks, and calls that come while a
// round waits to begin are one.
func (d *Dispatcher) Wake() {
	d.mu.Lock()
	r := d.run
	d.mu.Unlock()
	if r != nil {
		r.wakeUp()
	}
}
