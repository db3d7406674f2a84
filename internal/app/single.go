package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/config"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Backend is a backend that a Single runs: a worker, or a stub.
type Backend interface {
	Start(ctx context.Context) error
	Stop(ctx context.Context) error
	Addr() net.Addr
	HeartbeatAddr() net.Addr
}

// SingleOptions are what a Single is told. All its listeners but the API's take free ports of this machine.
type SingleOptions struct {
	Tables  string           // the folder whose tables are the catalog local; an absolute path or a URI, or empty for none
	Options []catalog.Option // if Tables is the URL of a REST catalog; they change the stored ones
	DataDir string
	Listen  string  // of the API
	Backend Backend // nil: there is none before StartBackend
	Stub    bool    // the backend is no worker
	// OnDemand makes it a master for one run: it orders jobs only for a catch-up, and forgets all other workers.
	OnDemand bool
	// OfTables says that DataDir is the journal of Tables, though it is not in that folder.
	OfTables bool
	// Stays keeps the journal from taking Tables for its folder merely because that one is gone.
	Stays bool
	// Muted is for a temporary copy of a journal. It turns the webhook off for good, and its jobs leave no marks.
	Muted bool
	// Idle makes it only answer questions: it calls no backend, refresher or webhook.
	Idle bool
	// Private lets no other process call it.
	Private bool
	Logger  *slog.Logger
	// LogLevel is that of Logger and of the backend's logger; it may be nil. See Stop.
	LogLevel *slog.LevelVar
}

func (o SingleOptions) options() Options {
	if !o.Private {
		return Options{Logger: o.Logger}
	}
	return Options{Logger: o.Logger, Listen: func(ctx context.Context, _, address string) (net.Listener, error) {
		return ListenPrivately(ctx, address)
	}}
}

// AnyPort is a free port that only this machine reaches.
const AnyPort = "127.0.0.1:0"

// Single is one master and one backend in one process, ready for the first job.
type Single struct {
	app     *App
	backend Backend
	id      job.BackendID // of the backend
	level   *slog.LevelVar
}

const (
	singleActor   = "up"
	singleCatalog = "local"
	// backendStop bounds the stop of the backend, so that the master has time for its own.
	backendStop = 7 * time.Second
	// singleStart bounds the wait for a node of one to lead.
	singleStart = 30 * time.Second
)

func singleHeader() job.Header {
	return job.Header{At: times.Millis(time.Now().UnixMilli()), Actor: singleActor}
}

// singleLabel marks the backend of this process, so that the next start finds it.
const singleLabel = "lancemaster-up"

// StartSingle starts a master and its backend. Admission is open, local datasets are allowed, the backend is
// registered, and a catalog named local exists for a folder of tables.
func StartSingle(ctx context.Context, o SingleOptions) (_ *Single, err error) {
	keys := map[string]string{
		"node_id": "up", "data_dir": o.DataDir, "http.listen": o.Listen, "report.listen": AnyPort, "raft.listen": AnyPort,
	}
	cfg, err := config.Load("", nil, keys)
	if err != nil {
		return nil, err
	}
	s := &Single{level: o.LogLevel}
	s.app, err = New(cfg, o.options())
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Stop(context.WithoutCancel(ctx)))
		}
	}()
	s.app.settingUp.Store(true)
	s.app.onDemand = o.OnDemand
	s.app.idle = o.Idle
	s.app.standsIn = o.Muted
	starting, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	s.app.beforeServing = sync.OnceValue(func() error { // a later term must not remove this start's backend
		bounded, cancel := context.WithTimeout(starting, singleStart)
		defer cancel()
		tables, err := s.served(o)
		if err == nil && o.Muted {
			err = s.mute(bounded)
		}
		if err == nil {
			err = s.resume(bounded, tables)
		}
		if err == nil {
			err = s.setUp(bounded, tables, o.Options)
		}
		if err != nil {
			fail(err)
		}
		return err
	})
	if err := s.app.Start(ctx); err != nil {
		return nil, err
	}
	if err := s.app.node.LeadIfAlone(); err != nil {
		return nil, fmt.Errorf("cannot start the election: %w", err)
	}
	if o.Backend != nil { // it tests itself while the master comes to lead
		if err := o.Backend.Start(ctx); err != nil {
			return nil, err
		}
		s.backend = o.Backend
	}
	wait, cancel := context.WithTimeout(starting, singleStart)
	defer cancel()
	if err := s.app.WaitReady(wait); err != nil {
		return nil, fmt.Errorf("the master did not come to lead: %w", cmp.Or(context.Cause(starting), err))
	}
	if o.Backend != nil {
		if err := s.register(ctx, !o.Stub); err != nil {
			return nil, err
		}
	}
	s.app.settingUp.Store(false)
	return s, nil
}

// StartWorker gives a worker to a Single that has none.
func (s *Single) StartWorker(ctx context.Context, w Backend) error {
	if err := w.Start(ctx); err != nil {
		return err
	}
	s.backend = w
	return s.register(ctx, true)
}

// cancelRounds bounds how often leftovers are looked for. A job that moves on meanwhile refuses its cancellation.
const cancelRounds = 10

// CancelLeftovers cancels the open jobs that rules have ordered, those that change nothing, and those of a reclaim. Whoever
// needs one of them orders it again.
func (s *Single) CancelLeftovers(ctx context.Context) error {
	return s.cancelAll(ctx, func(r *job.Record) bool {
		return r.Creator == job.ActorSystem || r.Spec.Mutation.Def().ReadOnly || isOfReclaim(r)
	})
}

// CancelReclaims cancels the open jobs of a reclaim that was killed. No other command may finish its deletions.
func (s *Single) CancelReclaims(ctx context.Context) error {
	return s.cancelAll(ctx, isOfReclaim)
}

func isOfReclaim(r *job.Record) bool { return r.Spec.Reclaim || r.Spec.Mutation.ChoosesRows() }

// cancelAll returns the refusal of a job that it could not cancel in any round.
func (s *Single) cancelAll(ctx context.Context, which func(*job.Record) bool) (refused error) {
	header := singleHeader()
	header.Actor = job.ActorSystem
	for range cancelRounds {
		var cancels []job.Cancel
		s.app.machine.Read(func(l *job.Live) {
			for _, r := range l.Jobs() {
				if which(r) && !r.State.Terminal() && r.Cancelled == nil {
					cancels = append(cancels, job.Cancel{Header: header, Job: r.ID, Expected: r.Revision, Note: "the command that ordered it has ended"})
				}
			}
		})
		if len(cancels) == 0 {
			return nil
		}
		refused = nil
		for _, c := range cancels {
			_, err := s.app.journal.Propose(ctx, c)
			if _, isRefusal := refuse.As(err); err != nil && !isRefusal {
				return err
			}
			refused = cmp.Or(refused, err)
		}
	}
	return refused
}

// setUp journals what a first job needs, where it is not there yet. A job that comes while the worker still tests itself
// is admitted, and waits.
func (s *Single) setUp(ctx context.Context, tables string, options []catalog.Option) error {
	header := singleHeader()
	values := []settings.Value{{Name: "admission.enabled", Value: "true"}, {Name: "local_datasets.allowed", Value: "true"}}
	if tables != "" {
		values = slices.Insert(values, 1,
			settings.Value{Name: "admission.nullable_columns", Value: "allow"}, // for the stub; a worker takes them anyway
			settings.Value{Name: "backend.heartbeat_interval", Value: "1s"},    // they bring the progress of jobs
		)
	}
	commands := []job.Command{job.ChangeSettings{Header: header, Values: values}}
	var local catalog.Catalog
	var refusal *refuse.Refusal
	s.app.machine.Read(func(l *job.Live) { local, refusal = localCatalog(l, tables, options) })
	if refusal != nil {
		return refusal
	}
	commands = append(commands, job.PutCatalog{Header: header, Expected: local.Revision, Catalog: local})
	if err := s.propose(ctx, func(*job.Live) []job.Command { return commands }); err != nil {
		return fmt.Errorf("cannot set up the master: %w", err)
	}
	return nil
}

// localCatalog returns the catalog of a folder of tables, as it is to be stored.
func localCatalog(l *job.Live, tables string, options []catalog.Option) (catalog.Catalog, *refuse.Refusal) {
	local := catalog.Catalog{Name: singleCatalog, Refresher: catalog.Refresher{Kind: catalog.RefresherNone}}
	if old := l.Catalog(singleCatalog); old != nil {
		local = *old
	}
	local.Root = cmp.Or(tables, local.Root)
	if catalog.IsHTTP(tables) {
		rest, refusal := catalog.OfREST(singleCatalog, tables, slices.Concat(local.Options, options))
		if refusal != nil {
			return local, refusal
		}
		local.Options = rest.Options
	}
	local.NormalizeStore(l.Catalogs())
	return local, nil
}

func (s *Single) mute(ctx context.Context) error {
	_, err := s.app.journal.Propose(ctx, job.ChangeSettings{Header: singleHeader(), Values: []settings.Value{{Name: "webhook.url"}}})
	return err
}

// register adds the backend, which has started.
func (s *Single) register(ctx context.Context, worker bool) error {
	host, port, err := splitAddress(s.backend.Addr().String())
	if err != nil {
		return err
	}
	_, heartbeat, err := splitAddress(s.backend.HeartbeatAddr().String())
	if err != nil {
		return err
	}
	answer, err := s.app.journal.Propose(ctx, job.AddBackend{
		Header: singleHeader(), Address: job.Address{Host: host, BePort: port, HeartbeatPort: heartbeat}, Worker: worker,
		Labels: []job.Label{{Key: singleLabel, Value: "true"}},
	})
	if err != nil {
		return fmt.Errorf("cannot set up the master: %w", err)
	}
	s.id = answer.Backend.ID
	return nil
}

// endStub frees the slots of a stub, whose process is gone. A worker needs no proof.
func endStub(l *job.Live, b *job.Backend, h job.Header) (commands []job.Command) {
	for _, r := range l.Jobs() {
		if d := r.Dispatch; r.HoldsSlot() && d.BackendID == b.ID && !b.Worker {
			commands = append(commands, job.RecordTermination{
				Header: h, Identity: r.Identity(), Backend: b.ID, Proof: job.ProofProcessEpochGone,
			})
		}
	}
	return commands
}

// Done tells of a fault that the master must not survive.
func (s *Single) Done() <-chan error { return s.app.Done() }

// Disconnect closes the master's listeners and connections.
func (s *Single) Disconnect() { s.app.Disconnect() }

// Addrs returns where the master listens.
func (s *Single) Addrs() Addresses { return s.app.Addrs() }

// Stop ends the backend and then the master, which hears how its jobs ended. No job is sent meanwhile.
// From here on only errors are logged, unless more than warnings were asked for: each part would warn that another has
// stopped answering.
func (s *Single) Stop(ctx context.Context) error {
	if s.level != nil && s.level.Level() == slog.LevelWarn {
		s.level.Set(slog.LevelError)
	}
	if s.backend == nil {
		return s.app.Stop(ctx)
	}
	if s.id == 0 { // it was never registered
		return errors.Join(s.backend.Stop(ctx), s.app.Stop(ctx))
	}
	wait, cancel := context.WithTimeout(ctx, backendStop)
	defer cancel()
	drain := job.SetBackendState{
		Header: singleHeader(), Backend: s.id, State: job.BackendDraining,
	}
	if _, err := s.app.journal.Propose(wait, drain); err != nil {
		s.app.log.Warn("the backend was not drained before the stop", "error", err.Error())
	}
	return errors.Join(s.backend.Stop(wait), s.app.Stop(ctx))
}
