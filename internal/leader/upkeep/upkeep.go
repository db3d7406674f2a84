package upkeep

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
	"github.com/lancemaster/lancemaster/internal/leader/tables"
)

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
	Job(job.ID) (*job.Record, error)
	TableRecord(job.TableKey) (*job.TableRecord, error)
	TableRecordsAfter(after job.TableKey, limit int) ([]*job.TableRecord, error)
}

// Tables reads tables, as package tables does.
type Tables interface {
	Find(ctx context.Context, table, in string) (tables.Found, error)
	Examine(ctx context.Context, table job.Target) (*lance.Dataset, error)
	Written(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error)
	Committed(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error)
	SegmentBytes(ctx context.Context, table job.Target, uuid string) (int64, error)
	VectorDefinition(ctx context.Context, table job.Target, uuid string) (lance.Definition, error)
	List(ctx context.Context, below job.Target, effort discover.Effort) ([]tables.Found, error)
	History(ctx context.Context, table job.Target) (inspect.History, error)
	LateDelete(ctx context.Context, table job.Target, d *lance.Dataset, since inspect.Since) (string, error)
	Missing(ctx context.Context, table job.Target) (inspect.Loss, error)
	OpenHandles(ctx context.Context, table job.Target) (liveness.Handles, error)
	HoldFiles(ctx context.Context, table job.Target, now time.Time) (hold.List, error)
	MemWAL(ctx context.Context, table job.Target, d *lance.Dataset) *inspect.MemWAL
}

// Config is what a Service needs. Logger and Registerer may be nil.
type Config struct {
	State      State
	Tables     Tables
	Submit     func(context.Context, intake.Submission) (intake.SubmissionOutcome, error)
	Propose    func(context.Context, job.Command) (job.Answer, error)
	Forecaster func() spare.Forecast
	Space      func(context.Context, *job.Record) (liveness.Space, error) // see [spare.Guard.Space]
	Heartbeats func(job.BackendID) (backends.Status, bool)
	Now        func() time.Time // the cluster's time
	// PauseDeletionsIfBehind pauses deletions if a table shows that the journal is behind; nil: previews read no marks.
	PauseDeletionsIfBehind func(context.Context, job.Target) error
	// OnDemand has jobs ordered only for a catch-up.
	OnDemand   bool
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service keeps tables healthy while its node leads.
type Service struct {
	cfg     Config
	metrics *metrics
	idle    time.Duration // defaultIdle, except in tests

	verdicts atomic.Pointer[map[string]gainsVerdict] // by URI; the map is replaced, never changed

	settingsChanged atomic.Int64 // in milliseconds, when this master last saw that happen as the leader

	mu  sync.Mutex
	run *run // nil while stopped
}

// New returns a service that is not started.
func New(cfg Config) (*Service, error) {
	if cfg.State == nil || cfg.Tables == nil || cfg.Submit == nil || cfg.Propose == nil || cfg.Forecaster == nil || cfg.Heartbeats == nil || cfg.Now == nil {
		return nil, errors.New("upkeep: all of Config but Logger and Registerer are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Service{cfg: cfg, metrics: newMetrics(), idle: defaultIdle}
	if cfg.Registerer != nil {
		if err := errors.Join(cfg.Registerer.Register(collector{s}), cfg.Registerer.Register(demandCollector{s})); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Name names the service.
func (s *Service) Name() string { return "upkeep" }

// Start begins a term's maintenance.
func (s *Service) Start(ctx context.Context, _ uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run != nil {
		return errors.New("upkeep is started already; stop it first")
	}
	s.run = newRun(ctx, s)
	s.run.start()
	return nil
}

// Stop ends the term's upkeep and waits for it. Jobs that were submitted go on.
func (s *Service) Stop() {
	s.mu.Lock()
	r := s.run
	s.run = nil
	s.mu.Unlock()
	if r != nil {
		r.mu.Lock() // whoever starts a goroutine holds it, and has seen that the term goes on
		r.cancel()
		r.mu.Unlock()
		r.running.Wait()
	}
}

// halted says why no work begins anywhere, or nothing.
func (s *Service) halted(l *job.Live) reason.Reason {
	why := paused(l)
	if why.Code == "" && len(s.countFleet(l, time.Time{}).workers) == 0 {
		return report.NoWorker
	}
	return why
}

// paused says how an operator has stopped all work, or nothing.
func paused(l *job.Live) reason.Reason {
	resume := func(setting string) remedy.Step {
		return remedy.Run("resume with", remedy.Lancemaster("settings", "set", setting+"=false"))
	}
	switch settings, gate := l.Settings(), transition.CheckGate(l); {
	case settings.UpkeepPaused:
		return reason.Paused.With("maintenance is paused").Then(resume("upkeep.paused"))
	case settings.DispatchPaused:
		return reason.Paused.With("dispatch is paused").Then(resume("dispatch.paused"))
	case gate != nil:
		return reason.Paused.With(gate.Message).Then(gate.Step)
	}
	return reason.Reason{}
}

func (s *Service) current() *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run
}

// Applied is told of each change that this leader has journaled. It does not block.
func (s *Service) Applied(c job.Change) {
	if r := s.current(); r != nil {
		r.applied(c)
	}
}

// Changed says that tables were written, so that they are polled now. It returns how many of them are under a rule.
func (s *Service) Changed(locators []string) int {
	if r := s.current(); r != nil {
		return r.notified(locators)
	}
	return 0
}
