// Package webhook tells an address what people want to hear of: jobs that ended, and tables that fall behind their rule.
// It is a service of the leader.
//
// The journal of jobs is the queue. After each accepted message the leader journals how far it has come, and the next
// leader goes on there. A message can arrive twice, with the same id. One that the receiver refuses is retried beside the
// later ones; delivery.go says when it is dropped.
package webhook

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/cluster/term"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/refresh"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// State is what is read of the replicated state.
type State interface {
	Read(func(*job.Live))
	Job(job.ID) (*job.Record, error)
	EventsAfter(after uint64, limit int) ([]job.Event, error)
	AppliedChanged() <-chan struct{}
}

// Proposer journals a command.
type Proposer interface {
	Propose(ctx context.Context, c job.Command) (job.Answer, error)
}

// Config is what a Service needs. Logger and Registerer may be nil.
type Config struct {
	State    State
	Journal  Proposer
	Resolver refresh.Resolver
	Post     func(context.Context, refresh.Message) (evidence string, err error)
	// Behind are the tables that are behind their rules, the worst first.
	Behind func() []report.Behind
	// LowRecall are the indexes whose recall is too low, the worst first.
	LowRecall func() []report.IndexRecall
	// Troubles are those of the worst tables and catalogs, the worst first.
	Troubles func() []report.Trouble
	// Describe says in a sentence how a job ended, and gives all that is known of it.
	Describe   func(*job.Record) (text string, details any)
	Now        func() time.Time // the cluster's time
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Service tells the webhook while its node leads.
type Service struct {
	cfg     Config
	metrics *metrics

	teller term.Background
	mu     sync.Mutex
	health health
}

// health is what goes wrong in this term.
type health struct {
	blocked, refused, dropped Fault
	retries                   int
	droppedAt                 time.Time
}

// failing is the fault that keeps messages from the receiver now.
func (h health) failing() Fault {
	if h.blocked.Since.IsZero() {
		return h.refused
	}
	if !h.refused.Since.IsZero() && h.refused.Since.Before(h.blocked.Since) {
		h.blocked.Since = h.refused.Since
	}
	return h.blocked
}

// Fault is why the webhook misses messages.
type Fault struct {
	Since time.Time // zero: there is none
	Text  string
}

// New returns a service that is not started.
func New(cfg Config) (*Service, error) {
	if cfg.State == nil || cfg.Journal == nil || cfg.Resolver == nil || cfg.Post == nil || cfg.Behind == nil || cfg.LowRecall == nil ||
		cfg.Troubles == nil || cfg.Describe == nil || cfg.Now == nil {
		return nil, errors.New("webhook: all of Config but Logger and Registerer are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	s := &Service{cfg: cfg}
	s.metrics = newMetrics(s)
	if cfg.Registerer != nil {
		if err := s.metrics.register(cfg.Registerer); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Name names the service.
func (s *Service) Name() string { return "webhook" }

// Start begins where the last term ended.
func (s *Service) Start(ctx context.Context, _ uint64) error {
	t := &teller{Service: s, sent: map[job.ID]bool{}, told: map[string]time.Time{}}
	return s.teller.Go(ctx, t.run)
}

// Stop ends the term's telling and waits for it.
func (s *Service) Stop() {
	s.teller.Stop()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health = health{}
}

// Fault says why the webhook misses messages, and since when. A dropped one is shown for a day.
func (s *Service) Fault() Fault {
	h := s.currentHealth()
	if f := h.failing(); !f.Since.IsZero() || time.Since(h.droppedAt) > dropShown {
		return f
	}
	return h.dropped
}

func (s *Service) currentHealth() health {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.health
}

func (s *Service) setFault(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch f := &s.health.blocked; {
	case err == nil:
		*f = Fault{}
	case f.Since.IsZero():
		*f = Fault{time.Now(), err.Error()}
	default:
		f.Text = err.Error()
	}
}

func (s *Service) setRefused(retries int, f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.retries, s.health.refused = retries, f
}

func (s *Service) setDropped(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.health.dropped, s.health.droppedAt = f, time.Now()
}
