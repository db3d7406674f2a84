package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/api/auth"
	"github.com/lancemaster/lancemaster/internal/api/httpserver"
	"github.com/lancemaster/lancemaster/internal/app/backup"
	"github.com/lancemaster/lancemaster/internal/app/datadir"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/cluster/peer"
	"github.com/lancemaster/lancemaster/internal/cluster/raftnode"
	"github.com/lancemaster/lancemaster/internal/cluster/term"
	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/backendapi"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/admission"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/explain"
	"github.com/lancemaster/lancemaster/internal/leader/filters"
	"github.com/lancemaster/lancemaster/internal/leader/holds"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/leader/release"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/retention"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/leader/webhook"
	"github.com/lancemaster/lancemaster/internal/metrics"
	"github.com/lancemaster/lancemaster/internal/state/fsm"
	"github.com/lancemaster/lancemaster/internal/thrift/rpc"
	"github.com/lancemaster/lancemaster/internal/thrift/thriftnet"
)

// Options are what an App takes from its process.
type Options struct {
	Logger *slog.Logger // default: discard
	// LogLevel is the logger's level, which a reload changes; may be nil.
	LogLevel *slog.LevelVar
	// Restart asks the process to stop this App and start another on the same data directory. It must not block.
	// A node with a control socket needs it.
	Restart func()
	// WallOffset is how far the wall clock seems ahead of the system's. SinceBoot is a clock that counts suspend
	// (default the system's). Dial and Listen replace the network, and with it the check of who is at the other end.
	// All but Listen are only for tests.
	WallOffset func() time.Duration
	SinceBoot  func() (time.Duration, error)
	Dial       func(ctx context.Context, network, address string) (net.Conn, error)
	Listen     func(ctx context.Context, network, address string) (net.Listener, error)
}

// Addresses are where a node listens, with the ports that were bound.
type Addresses struct{ Report, HTTP, Raft string }

// App is one node.
type App struct {
	cfg      config.Config // as of the start; see current
	current  atomic.Pointer[config.Config]
	log      *slog.Logger
	registry *prometheus.Registry
	fatal    chan error
	started  time.Time
	reloads  reloads
	reload   sync.Mutex     // held while the configuration is reloaded
	owed     *config.Config // one that waits for the files that it names; guarded by reload
	owedFor  string         // the fault of theirs that was told last

	opts       Options
	identity   *identityStore
	certs      certificates
	auth       *auth.Authenticator
	tokens     *auth.TokenFile // nil: none
	endpoint   *peer.Endpoint
	members    *members.Cluster
	known      atomic.Pointer[members.Cluster] // members, for connections that come while it is made
	guard      atomic.Pointer[spare.Guard]
	reading    atomic.Pointer[tables.Reader]
	standsIn   bool                              // its journal is a temporary copy
	admitting  atomic.Pointer[admission.Service] // for the report service, which starts first
	reports    atomic.Pointer[rpc.Reports]       // nil until it is there, as the next
	api        atomic.Pointer[http.Handler]      // as other masters call it
	disk       *raftnode.DiskWatch
	machine    *fsm.Machine
	node       *raftnode.Node
	journal    *journalWriter
	manager    *term.Manager
	dispatcher *dispatch.Dispatcher
	monitor    *backends.Monitor
	retention  *retention.Service
	holds      *holds.Service
	admission  *admission.Service
	upkeep     *upkeep.Service
	webhook    *webhook.Service
	releaser   *release.Service
	tables     *tables.Reader
	report     *thriftnet.Server
	http       *httpserver.Server

	warnings atomic.Pointer[[]members.Warning] // what is wrong with this node

	// settingUp: a Single still journals what a first job needs.
	settingUp atomic.Bool
	// onDemand: see upkeep.Config.
	onDemand bool
	idle     bool // see SingleOptions
	// beforeServing, if set, runs at the start of a term, before the leader's services.
	beforeServing func() error

	watchEnds sync.WaitGroup // of the watches of files

	mu       sync.Mutex
	stopped  bool
	stopping chan struct{} // closed when the listeners are about to close
	// cleanups undo what was started, the newest first.
	cleanups []cleanup
}

type cleanup struct {
	name string
	undo func(context.Context) error
}

func (a *App) onStop(name string, undo func(context.Context) error) {
	a.cleanups = append(a.cleanups, cleanup{name, undo})
}

// New opens the node's data directory. Nothing is served until Start. The caller
// ends the node with Stop, started or not.
func New(cfg config.Config, opts Options) (*App, error) {
	a := &App{cfg: cfg, opts: opts, log: opts.Logger, registry: metrics.New(config.BuildInfo()), fatal: make(chan error, 1), stopping: make(chan struct{}), started: time.Now()}
	a.current.Store(&cfg)
	a.reloads = newReloads(a.registry, a.started)
	if a.log == nil {
		a.log = slog.New(slog.DiscardHandler)
	}
	if err := a.open(); err != nil {
		return nil, errors.Join(err, a.Stop(context.Background()))
	}
	return a, nil
}

func (a *App) open() (err error) {
	a.awaitWatches()
	if err := a.takeDataDir(); err != nil {
		return err
	}
	if err := backup.Upgrade(context.Background(), a.cfg.DataDir, a.log); err != nil {
		return err
	}
	fatal := func(err error) { _ = a.fail(err) }
	a.disk = raftnode.NewDiskWatch(a.cfg.DiskStallLimit, fatal)
	a.onStop("disk watch", func(context.Context) error { a.disk.Close(); return nil })
	a.machine, err = fsm.Open(fsm.Config{Path: filepath.Join(a.cfg.DataDir, datadir.StateFile), Logger: a.log.With("part", "fsm"), Fatal: fatal})
	if err != nil {
		return err
	}
	a.onStop("state machine", func(context.Context) error { return a.machine.Close() })
	a.startFlushes()
	if err := a.checkClusterID(); err != nil {
		return err
	}
	if err := a.openCertificates(); err != nil {
		return err
	}
	if err := a.openAuth(); err != nil {
		return err
	}
	if err := a.listenToPeers(); err != nil {
		return err
	}
	a.node, err = raftnode.New(raftnode.Config{
		ID: a.cfg.NodeID, Dir: filepath.Join(a.cfg.DataDir, datadir.RaftDir),
		Stream: a.endpoint.RaftStream(), MemberAddress: a.memberAddress,
		FSM:     newTimedFSM(watchedFSM{a.machine, a.disk}, a.registry),
		Prepare: func(l raft.LogStore, s raft.SnapshotStore) error { return a.machine.Prepare(l, s) },
		Disk:    a.disk, Logger: a.log.With("part", "raft"),
		HeartbeatTimeout: a.cfg.HeartbeatTimeout, ElectionTimeout: a.cfg.ElectionTimeout, LeaderLease: a.cfg.LeaderLease,
		SnapshotInterval: a.cfg.SnapshotInterval, SnapshotThreshold: a.cfg.SnapshotThreshold, TrailingLogs: a.cfg.TrailingLogs,
	})
	if err != nil {
		return err
	}
	a.onStop("raft", a.node.Shutdown)
	a.journal = newJournalWriter(a.node, a.log, a.registry, a.applied)
	a.journal.level = func() int32 { return a.formed().Level }
	a.journal.validate = validator{a.machine.DryRun, a.readBarrier}.validate
	if err := a.knowMembers(); err != nil {
		return err
	}
	a.registerNode()
	return nil
}

// Start joins the cluster and serves. It returns when the services listen, which
// may be before this node leads: see Ready.
func (a *App) Start(ctx context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stopped {
		return errStopped
	}
	for _, step := range []func(context.Context) error{a.startServers, a.startLeading, a.startMembers, a.startControl} {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := step(ctx); err != nil {
			return err
		}
	}
	a.warnOfOpenServices()
	a.startLooks()
	return nil
}

// newServices makes what the leader runs; the manager starts it.
func (a *App) newServices(ctx context.Context, client *rpc.BackendClient, sends *dispatch.Sends) error {
	references := dispatch.NewReferences()
	a.tables = tables.New(a.machine, references)
	guard := spare.New(a.machine, a.tables, a.now)
	a.guard.Store(guard)
	a.reading.Store(a.tables)
	a.onStop("searches for clones", func(context.Context) error { guard.Close(); return nil })
	token, err := backendToken(ctx, references, a.cfg)
	if err != nil {
		return err
	}
	host, port, err := splitAddress(a.reportAddress())
	if err != nil {
		return err
	}
	a.monitor, err = backends.NewMonitor(backends.Config{
		Pinger: client, Reader: a.machine, ReportHost: host, ReportPort: port, Token: token, Unauthorized: a.unauthorized,
		Changed: func() { a.dispatcher.Wake() }, Forget: a.forgetWorker, Logger: a.log.With("part", "backend"), Registerer: a.registry,
	})
	if err != nil {
		return err
	}
	registry := refreshers(references, a.certs.towardsRefreshers())
	a.releaser = release.New(release.Config{
		State: a.machine, Journal: servingJournal{leading{a}, a.journal}, Open: a.tables.Open, Refresh: refreshOnce(registry),
		Sending: sends.Active, Now: time.Now, WallOffset: a.wallOffset, ClockAgrees: a.members.AgreesWithMajority, Logger: a.log.With("part", "release"),
	})
	a.holds = holds.New(holds.Config{Read: a.machine.Read, Propose: a.journal.Propose, Now: a.now, Logger: a.log.With("part", "holds")})
	vault := filters.New(a.machine.Read)
	a.dispatcher, err = dispatch.New(dispatch.Config{
		Proposer: a.journal, Reader: a.machine, Sender: sender{client}, Liveness: a.monitor, Term: a.node, Barrier: barrier{a},
		Membership: a.members, ClockAgreement: a.members, Resolver: references, Unauthorized: a.unauthorized,
		Refreshers: registry, Sends: sends, Logger: a.log.With("part", "dispatch"), Registerer: a.registry,
		Clock: a.bootClock(), WallOffset: a.wallOffset, Spare: a.spare, Referenced: guard.Referenced, ForWorker: a.tables.ForWorker,
		Access: a.tables.Access, Unmarked: a.standsIn, LastHeld: a.holds.LastHeld, HoldFiles: a.tables.HoldFilesAgainst, Recalls: a.recalls,
		Filters: vault,
	})
	if err != nil {
		return err
	}
	a.retention, err = retention.New(retention.Config{
		Proposer: a.journal, Reader: a.machine, Clock: a.members, Now: a.now,
		Logger: a.log.With("part", "retention"), Registerer: a.registry,
	})
	if err != nil {
		return err
	}
	return a.newPlanning(guard, vault, references)
}

// newPlanning makes the services that order jobs, and the one that tells of their results.
func (a *App) newPlanning(guard *spare.Guard, vault *filters.Vault, references *dispatch.References) (err error) {
	a.admission = admission.New(a.machine, requestJournal{servingJournal{leading{a}, a.journal}}, a.tables, guard, a.now, a.members.Members, a.readBarrier)
	a.admission.Filters = vault
	a.admission.StoredWidth = a.tables.StoredWidth
	a.admission.JobMemory = func(id job.BackendID) int64 {
		if heard, _ := a.monitor.Status(id); heard.Alive && heard.Worker != nil {
			return heard.Worker.JobMemory
		}
		return 0
	}
	a.admitting.Store(a.admission)
	a.registry.MustRegister(a.admission.Collector())
	a.upkeep, err = upkeep.New(upkeep.Config{
		State: a.machine, Tables: a.tables, Submit: a.admission.Submit, Heartbeats: a.monitor.Status, Now: a.now,
		Propose: a.journal.Propose, OnDemand: a.onDemand, Logger: a.log.With("part", "upkeep"), Registerer: a.registry,
		Guard: preview.Guard{
			Forecaster: guard.Forecaster, Space: guard.Space, Clones: guard.Clones, ErasureHolders: guard.ErasureHolders,
			PauseDeletionsIfBehind: a.admission.PauseDeletionsIfBehind,
		},
	})
	if err != nil {
		return err
	}
	a.webhook, err = webhook.New(webhook.Config{
		State: a.machine, Journal: a.journal, Resolver: references, Post: refresh.HTTP{Resolver: references}.Post,
		Behind:    func() []report.Behind { return a.upkeep.Overview().Behind() },
		LowRecall: func() []report.IndexRecall { return a.upkeep.Overview().LowRecall() },
		Troubles:  func() []report.Trouble { return a.upkeep.Overview().Troubles("") },
		Describe:  describe, Now: a.now, Logger: a.log.With("part", "webhook"), Registerer: a.registry,
	})
	return err
}

func (a *App) explainer() *explain.Explainer {
	return explain.New(explain.Config{
		State: a.machine, Dispatcher: a.dispatcher, Liveness: a.monitor, Members: a.members.Members,
		ReleasableIn: a.releaser.ReleasableIn, Now: a.now,
	})
}

// refreshers are what a catalog may name.
func refreshers(references *dispatch.References, own refresh.Certificate) *refresh.Registry {
	return refresh.NewRegistry(map[string]refresh.Refresher{
		refresh.KindHTTP:  refresh.HTTP{Resolver: references, Certificate: own},
		refresh.KindDoris: refresh.NewDoris(references, own),
	})
}

func splitAddress(address string) (host string, port int32, err error) {
	host, p, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(p, 10, 16)
	return host, int32(n), err
}

func (a *App) startLeading(context.Context) error {
	services := []term.Service{a.monitor, a.dispatcher, a.retention, a.holds, a.upkeep, a.webhook, a.members.Tender()}
	if a.idle {
		services = []term.Service{a.upkeep}
	}
	manager, err := term.New(term.Config{
		Node: a.node, Services: services, OnTermStart: a.startTerm, StepDown: a.node.TransferLeadership,
		Logger: a.log.With("part", "leader"), Fatal: func(err error) { _ = a.fail(err) },
	})
	if err != nil {
		return err
	}
	a.manager = manager
	a.registerLeading(manager)
	manager.Start()
	a.onStop("waiting requests", func(context.Context) error { close(a.stopping); return nil })
	a.onStop("leadership", a.handOver)
	// The newest cleanup runs first. So the leader's services stop while everything else, above all the journal, still
	// works. Then a live peer takes over the leadership, and later requests are forwarded to it.
	a.onStop("leader's services", manager.Stop)
	return nil
}

// unauthorized says why a worker must get no job. The state machine cannot tell: it does not see the tokens file.
func (a *App) unauthorized(b *job.Backend) string {
	return b.Unauthorized(a.auth.Tokens(), a.header().At)
}

// recalls tells a worker what the indexes of a job's table must keep. Without a status, each keeps what it has.
func (a *App) recalls(rec *job.Record) *backendapi.Recalls {
	stored, _ := a.machine.TableRecord(rec.Target.TableKey())
	var inForce *rule.Rule
	a.machine.Read(func(l *job.Live) { inForce = l.RuleInForce(rec.Target) })
	return planner.Recalls(inForce, stored.PlannerStatus(), rec.Spec.OfRule())
}

// forgetWorker removes a worker that is unauthorized or gone for good.
func (a *App) forgetWorker(ctx context.Context, id job.BackendID, why string) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if _, err := a.journal.Propose(ctx, job.RemoveBackend{Header: a.header(), Backend: id}); err != nil && !refuse.Is(err, refuse.CodeNotFound) {
		a.log.Warn("a worker was not removed; it is tried again", "backend", id, "reason", why, "error", err.Error())
		return
	}
	a.log.Info("removed a worker", "backend", id, "reason", why)
}

// applied is told of each command this leader has journaled.
func (a *App) applied(r *fsm.Result) {
	if a.dispatcher == nil {
		return
	}
	if r.Changes.Backend != nil || len(r.Changes.Settings) > 0 {
		a.monitor.Wake()
	}
	if b := r.Changes.Backend; b != nil && b.Old == nil && b.New != nil {
		a.warnOfReports(b.New)
	}
	for _, c := range r.Changes.Jobs {
		if c.New != nil && c.New.State == job.StateRunning && c.New.Cancelled != nil {
			a.monitor.Ask(c.New.Dispatch.BackendID) // the worker is told at once
		}
	}
	a.releaser.Applied(r.Changes)
	a.upkeep.Applied(r.Changes)
	a.dispatcher.Wake()
}

// Done tells of a fault that the node must not survive. The process should then call
// Disconnect and end at once, without waiting for Stop.
func (a *App) Done() <-chan error { return a.fatal }

// disconnectTime bounds Disconnect. Closing takes no time; only handlers that go on do.
const disconnectTime = time.Second

// Disconnect closes the listeners of a started node and their connections. A write to disk that hangs keeps the process
// alive after its end, and its sockets with it. Clients would go on waiting for it.
func (a *App) Disconnect() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	var closing sync.WaitGroup
	for _, stop := range []func(context.Context) error{a.http.Stop, a.report.Stop, a.endpoint.Close} {
		closing.Go(func() { _ = stop(now) }) // the process ends anyway
	}
	closed := make(chan struct{})
	go func() { closing.Wait(); close(closed) }()
	select {
	case <-closed:
	case <-time.After(disconnectTime):
	}
}

// Ready says whether this node leads and serves, and why not.
func (a *App) Ready() (ok bool, reason string) {
	a.mu.Lock()
	manager, stopped := a.manager, a.stopped
	a.mu.Unlock()
	if stopped {
		return false, "the node is stopping"
	}
	if manager == nil {
		return false, "the node is starting"
	}
	if _, ok := manager.Ready(); ok {
		if a.settingUp.Load() {
			return false, "the master is being set up"
		}
		return true, ""
	}
	if waits := a.members.Waiting(); waits != "" {
		return false, a.withRefusals("this node is waiting: " + waits)
	}
	if removed := a.members.RemovedText(); removed != "" {
		return false, removed
	}
	if id, _ := a.node.Leader(); id != "" && id != a.cfg.NodeID {
		return false, "this node does not lead; the leader is " + id
	}
	return false, a.withRefusals("no leader: the cluster has not elected one, or the new one has not passed its barrier")
}

// withRefusals adds the refusals between this master and others to a reason for waiting, since no wait ends those.
func (a *App) withRefusals(reason string) string {
	if refused := a.members.RefusedText(); refused != "" {
		return reason + "; " + refused
	}
	return reason
}

// WaitReady returns once the node leads and serves.
func (a *App) WaitReady(ctx context.Context) error {
	a.mu.Lock() // Start holds it: a request that comes while the node starts waits here
	manager := a.manager
	a.mu.Unlock()
	if manager == nil {
		return errStopped
	}
	_, err := manager.Wait(ctx)
	return err
}

// Addrs returns where the node listens.
func (a *App) Addrs() Addresses {
	return Addresses{Report: a.report.Addr().String(), HTTP: a.http.Addr(), Raft: a.endpoint.Addr()}
}

func (a *App) reportAddress() string {
	if a.cfg.ReportAdvertise != "" {
		return a.cfg.ReportAdvertise
	}
	return a.report.Addr().String()
}

// ShutdownTimeout is how long Stop may take. A reload changes it.
func (a *App) ShutdownTimeout() time.Duration { return a.current.Load().ShutdownTimeout }

// Stop ends the node in the reverse order of its start, within
// ShutdownTimeout, less when ctx ends before. It may be called more than
// once; only the first call does anything.
func (a *App) Stop(ctx context.Context) error {
	a.mu.Lock()
	cleanups := a.cleanups
	a.cleanups, a.stopped = nil, true
	a.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, a.ShutdownTimeout())
	defer cancel()
	var faults []error
	for _, cleanup := range slices.Backward(cleanups) {
		if err := cleanup.undo(ctx); err != nil {
			faults = append(faults, fmt.Errorf("stopping the %s: %w", cleanup.name, err))
		}
	}
	return errors.Join(faults...)
}
