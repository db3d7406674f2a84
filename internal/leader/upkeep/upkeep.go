package upkeep

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/backends"
	"github.com/lancemaster/lancemaster/internal/leader/spare"
)

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
	Care(job.TableKey) (*job.Care, error)
}

// Tables reads tables, as package tables does.
type Tables interface {
	Examine(ctx context.Context, table job.Target) (*lance.Dataset, error)
	Written(ctx context.Context, table job.Target, version int64, scheme lance.NamingScheme) (time.Time, error)
	SegmentBytes(ctx context.Context, table job.Target, uuid string) (int64, error)
	List(ctx context.Context, below job.Target, turn func() error) ([]string, error)
	History(ctx context.Context, table job.Target) (lance.History, error)
	Missing(ctx context.Context, table job.Target) (lance.Loss, error)
}

// Config is what a Service needs. Logger and Registerer may be nil.
type Config struct {
	State      State
	Tables     Tables
	Submit     func(context.Context, job.Submission) (job.SubmissionOutcome, error)
	Propose    func(context.Context, job.Command) (job.Answer, error)
	Forecaster func() spare.Forecast
	Heartbeats func(job.BackendID) (backends.Status, bool)
	Now        func() time.Time // the cluster's time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service keeps tables healthy while its node leads.
type Service struct {
	cfg     Config
	metrics *metrics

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
	s := &Service{cfg: cfg, metrics: newMetrics()}
	if cfg.Registerer != nil {
		if err := cfg.Registerer.Register(collector{s}); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Name names the service.
func (s *Service) Name() string { return "upkeep" }

// Start begins a term's upkeep. What an earlier term knew of the tables is gone.
func (s *Service) Start(ctx context.Context, _ uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.run != nil {
		return errors.New("upkeep is started already; stop it first")
	}
	s.run = newRun(ctx, s)
	s.run.running.Go(s.run.loop)
	return nil
}

// Stop ends the term's upkeep and waits for it. Jobs that were submitted go on.
func (s *Service) Stop() {
	s.mu.Lock()
	r := s.run
	s.run = nil
	s.mu.Unlock()
	if r != nil {
		r.cancel()
		r.running.Wait()
	}
}

// halted says why no work begins anywhere, or nothing.
func (s *Service) halted(l *job.Live) string {
	alive := func(b *job.Backend) bool {
		status, ok := s.cfg.Heartbeats(b.ID)
		return ok && status.Alive && b.Worker && b.State == job.BackendActive
	}
	switch settings, gate := l.Settings(), job.CheckGate(l); {
	case settings.UpkeepPaused:
		return "upkeep is paused; go on with: lancemaster settings set upkeep.paused=false"
	case settings.DispatchPaused:
		return "dispatch is paused; go on with: lancemaster settings set dispatch.paused=false"
	case gate != nil:
		return gate.Message
	case !slices.ContainsFunc(l.Backends(), alive):
		return "no worker takes jobs; see: lancemaster backend list"
	}
	return ""
}

func (s *Service) current() *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.run
}

// Applied is told of each change that this leader has journaled. It does not block.
func (s *Service) Applied(c job.Change) {
	r := s.current()
	if r == nil {
		return
	}
	for _, j := range c.Jobs {
		if j.Old != nil && j.New != nil && !j.Old.State.Terminal() && j.New.State.Terminal() {
			r.ended(j.New)
			s.metrics.ended(j.New)
		}
	}
	if len(c.Rules) > 0 || c.Catalog != nil || len(c.Settings) > 0 {
		r.wakeUp()
	}
}

// Changed says that tables were written, so that they are looked at now. It returns how many of them are under a rule.
func (s *Service) Changed(locators []string) int {
	if r := s.current(); r != nil {
		return r.written(locators)
	}
	return 0
}
