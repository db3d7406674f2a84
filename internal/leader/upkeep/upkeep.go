package upkeep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/discovery"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/overview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/preview"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/tracker"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/unwatched"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// Config is what a Service needs. Logger and Registerer may be nil.
type Config struct {
	State      visit.State
	Tables     visit.Tables
	Submit     func(context.Context, intake.Submission) (intake.SubmissionOutcome, error)
	Propose    func(context.Context, job.Command) (job.Answer, error)
	Guard      preview.Guard
	Heartbeats workers.Heartbeats
	Now        func() time.Time // the cluster's time
	// OnDemand has jobs ordered only for a catch-up. Such a master keeps all tables in memory, and no inventory.
	OnDemand   bool
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// longestSleep is the longest time for which a loop sleeps.
const longestSleep = time.Minute

// Service keeps tables healthy while its node leads.
type Service struct {
	*preview.Previews
	env     *visit.Env
	metrics *metrics
	sleep   time.Duration  // longestSleep, except in tests
	limits  tracker.Limits // likewise

	changing sync.Mutex // is held by Start and Stop
	current  atomic.Pointer[term]
}

// term is the maintenance of one leadership. While there is none, it is one that has ended and knows no table.
type term struct {
	*background.Group
	tracker   *tracker.Tracker
	auditor   *tracker.Auditor
	discovery *discovery.Discovery
	unwatched *unwatched.Keeper
	overview  *overview.Overview
	leads     bool
}

// New returns a service that is not started.
func New(cfg Config) (*Service, error) {
	if cfg.State == nil || cfg.Tables == nil || cfg.Submit == nil || cfg.Propose == nil || cfg.Guard.Forecaster == nil || cfg.Heartbeats == nil || cfg.Now == nil {
		return nil, errors.New("upkeep: all of Config but Logger and Registerer are required")
	}
	s := &Service{metrics: newMetrics(), sleep: longestSleep, limits: tracker.DefaultLimits, env: &visit.Env{
		State: cfg.State, Tables: cfg.Tables, Submit: cfg.Submit, Propose: cfg.Propose, Heartbeats: cfg.Heartbeats, Now: cfg.Now,
		Clones: cfg.Guard.Clones, OnDemand: cfg.OnDemand, Logger: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)),
	}}
	s.Previews = preview.New(s.env, cfg.Guard, func() int { return s.current.Load().tracker.Count() })
	s.rest()
	if cfg.Registerer != nil {
		if err := errors.Join(cfg.Registerer.Register(collector{s}), cfg.Registerer.Register(demandCollector{s})); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *Service) newTerm(ctx context.Context) *term {
	t := &term{Group: background.New(ctx, s.env.Now, s.sleep)}
	loop := &visit.Loop{Budget: pace.NewBudget(s.metrics.requests, s.metrics.storeRequests)}
	t.tracker = tracker.New(s.env, loop, t.Group, s.limits)
	t.auditor = tracker.NewAuditor(t.tracker)
	t.discovery = discovery.New(s.env, loop.Budget, t.Group, t.tracker)
	t.tracker.Use(t.discovery)
	t.unwatched = unwatched.New(s.env, loop, t.Group, t.tracker.Tracked, t.discovery.AllFound)
	t.overview = overview.New(s.env, t.Group, t.tracker, t.discovery, t.unwatched)
	return t
}

// rest makes a term that has ended the current one, and returns the one before.
func (s *Service) rest() *term {
	ended := s.newTerm(context.Background())
	ended.Stop()
	return s.current.Swap(ended)
}

// Name names the service.
func (s *Service) Name() string { return "upkeep" }

// Start begins a term's maintenance.
func (s *Service) Start(ctx context.Context, _ uint64) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	if s.current.Load().leads {
		return errors.New("upkeep is started already; stop it first")
	}
	t := s.newTerm(ctx)
	t.leads = true
	t.tracker.Start(func() { s.current.Store(t) })
	t.discovery.Start()
	t.unwatched.Start()
	return nil
}

// Stop ends the term's upkeep and waits for it. Jobs that were submitted go on.
func (s *Service) Stop() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.rest().Stop()
}

// Applied is told of each change that this leader has journaled. It does not block.
func (s *Service) Applied(c job.Change) {
	t := s.current.Load()
	if !t.leads {
		return
	}
	for _, j := range c.Jobs {
		if j.Old != nil && j.New != nil && !j.Old.State.Terminal() && j.New.State.Terminal() {
			s.metrics.ended(j.New)
		}
	}
	t.unwatched.Applied(c.Tables)
	t.tracker.Applied(c)
}

// Changed says that tables were written; see [tracker.Tracker.Changed].
func (s *Service) Changed(ctx context.Context, locators []string) (int, error) {
	t := s.current.Load()
	if t.leads {
		return t.tracker.Changed(ctx, locators)
	}
	if !policy.Read(s.env.State).Settings.UpkeepNotices { // a poll finds the change
		return 0, nil
	}
	return 0, fmt.Errorf("%w: this master does not lead", job.ErrNotAppended) // so that the sender repeats it
}

// Reported takes in a report of learn, which the journal may not have. A table that it names is not left to the next listing.
func (s *Service) Reported(ctx context.Context, locator string, seen usage.Report, saved bool) {
	if t := s.current.Load(); !t.tracker.Reported(locator, seen, saved) && saved && !s.env.OnDemand {
		_, _ = s.Changed(ctx, []string{locator}) // else a listing finds it
	}
}

// Audit looks for missing files before a list; see [tracker.Auditor.Audit].
func (s *Service) Audit(ctx context.Context, text string) { s.current.Load().auditor.Audit(ctx, text) }

// CatchUp begins one, or says how far it is. The folder is a locator.
func (s *Service) CatchUp(ask report.CatchUp) (report.Backlog, error) {
	t := s.current.Load()
	if !t.leads {
		return report.Backlog{Since: ask.Since}, nil // the next leader is asked
	}
	out, ended, err := t.tracker.CatchUp(ask)
	if ended != nil {
		out.Report = t.overview.Remainder(ask.Folder, ended)
	}
	return out, err
}

// Overview answers the questions about tables. On a master that does not lead, it knows of none.
func (s *Service) Overview() *overview.Overview { return s.current.Load().overview }
