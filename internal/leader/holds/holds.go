// Package holds ends the holds whose holders are silent. It is a service of the leader.
//
// The journal has only the beginning and the end of a hold. Renewals stay in this leader's memory, so a new leader gives
// each hold a full term.
package holds

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// tick is the step in which terms run down. Counting steps leaves out the time for which this process was frozen, in which
// no holder could reach it.
const tick = time.Second

// Config is what a Service needs, all of it.
type Config struct {
	Read    func(func(*job.Live))
	Propose func(context.Context, job.Command) (job.Answer, error)
	Now     func() time.Time
	Logger  *slog.Logger
}

// Service counts down the terms of holds while its node leads.
type Service struct {
	cfg     Config
	running sync.WaitGroup

	mu     sync.Mutex
	cancel context.CancelFunc
	silent map[string]time.Duration // for how long each holder has been; nil while stopped
	past   []span                   // the holds that were released last, the oldest first
}

// span is a hold that its holder has released.
type span struct {
	hold.Hold
	ended times.Millis
}

// mostPast bounds the holds that are remembered after their end.
const mostPast = 1024

// New returns a service that is not started.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Name names the service.
func (s *Service) Name() string { return "holds" }

// Start begins a full term for each hold.
func (s *Service) Start(ctx context.Context, _ uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silent != nil {
		return errors.New("the service of holds is started already; stop it first")
	}
	s.silent = map[string]time.Duration{}
	ctx, s.cancel = context.WithCancel(ctx)
	s.running.Go(func() { s.run(ctx) })
	return nil
}

// Stop leaves the holds to the next leader.
func (s *Service) Stop() {
	s.mu.Lock()
	if s.silent != nil {
		s.cancel()
	}
	s.silent = nil
	s.mu.Unlock()
	s.running.Wait()
}

// Renew gives a hold a full term, and returns it. It is false if the hold has ended, or is about to.
func (s *Service) Renew(id string) (_ hold.Hold, stands bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silent == nil {
		return hold.Hold{}, false, fmt.Errorf("%w: this master does not lead", job.ErrNotAppended)
	}
	all := s.standing()
	i := all.Index(id)
	if i < 0 || s.silent[id] > hold.Term {
		return hold.Hold{}, false, nil
	}
	s.silent[id] = 0
	return all[i], true, nil
}

// Release ends a hold for its holder, if it still stands.
func (s *Service) Release(ctx context.Context, by job.Header, id string) error {
	all := s.standing()
	i := all.Index(id)
	if i < 0 {
		return nil
	}
	s.mu.Lock()
	s.past = append(s.past[max(len(s.past)-mostPast+1, 0):], span{all[i], by.At}) // before the work starts that has waited
	s.mu.Unlock()
	_, err := s.cfg.Propose(ctx, job.EndHold{Header: by, Hold: id})
	return err
}

// LastHeld returns when the last released hold on a table began and ended, or zeros. After a failover it is not known, and a
// worker judges the table's writer as if it took no holds.
func (s *Service) LastHeld(locators ...string) [2]times.Millis {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, held := range slices.Backward(s.past) {
		if held.Covers(locators...) {
			return [2]times.Millis{held.Since, held.ended}
		}
	}
	return [2]times.Millis{}
}

func (s *Service) standing() (all hold.List) {
	s.cfg.Read(func(l *job.Live) { all = l.Cluster().Holds })
	return all
}

func (s *Service) run(ctx context.Context) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for _, l := range s.countDown() {
			if err := s.end(ctx, l); err != nil {
				break // the next step tries again
			}
			s.cfg.Logger.Warn("a hold has ended, as its holder no longer renews it", "hold", l.ID, "holder", l.Holder)
		}
	}
}

// countDown takes one step, and returns the holds that have expired.
func (s *Service) countDown() (expired hold.List) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.silent == nil {
		return nil
	}
	all := s.standing()
	maps.DeleteFunc(s.silent, func(id string, _ time.Duration) bool { return all.Index(id) < 0 })
	for _, l := range all {
		s.silent[l.ID] += tick
		if s.silent[l.ID] > hold.Term {
			expired = append(expired, l)
		}
	}
	return expired
}

func (s *Service) end(ctx context.Context, l hold.Hold) error {
	_, err := s.cfg.Propose(ctx, job.EndHold{Header: job.Header{At: times.MillisOf(s.cfg.Now()), Actor: job.ActorSystem}, Hold: l.ID})
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.silent, l.ID) // its holder may take it again at once
	}
	return err
}

// EndAll is for a master that no holder can reach, such as that of a run. Each short run would give the holds that an
// earlier master has left a new term, and so never end them.
func (s *Service) EndAll(ctx context.Context) error {
	for _, l := range s.standing() {
		if err := s.end(ctx, l); err != nil {
			return fmt.Errorf("cannot end %s: %w", l, err)
		}
	}
	return nil
}
