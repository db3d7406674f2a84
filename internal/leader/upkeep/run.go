package upkeep

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// defaultIdle is the longest time for which a loop sleeps.
const defaultIdle = time.Minute

// run is the maintenance of one term.
type run struct {
	*Service
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	budget   *rate.Limiter // of requests to object stores
	asked    asked
	lineages lineages
	gains    map[rule.Scope]*memo[report.Gains]
	census   memo[census]
	loading  atomic.Bool // the remembered tables

	discoverer, scheduler, reloader signal

	mu         sync.Mutex // comes before the state's lock
	places     places
	tables     map[string]*table        // by locator
	catalogs   map[string]*catalogQueue // that have or had tables
	catchUps   map[catchUpKey]*catchUp
	remembered map[string]*remembered // by locator
	discovery
	scheduling
}

func newRun(ctx context.Context, s *Service) *run {
	r := &run{
		Service: s, budget: rate.NewLimiter(1, atOnce), asked: newAsked(), discoverer: newSignal(), scheduler: newSignal(), reloader: newSignal(),
		tables: map[string]*table{}, catalogs: map[string]*catalogQueue{},
	}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

func (r *run) start() {
	r.sweepAt = r.cfg.Now().Add(time.Hour)
	r.adopt(r.placesNow(), r.cfg.Now())
	if !r.cfg.OnDemand {
		r.loading.Store(true)
		r.running.Go(r.keepRemembered)
	}
	r.loop(r.discoverer, r.discover)
	r.loop(r.scheduler, r.schedule)
}

// signal wakes a loop. Many sends before it looks are one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// loop runs a step until the term ends: when it is woken, and at the time that the step has returned. The step holds r.mu,
// and waits for nothing.
func (r *run) loop(wake signal, step func(now time.Time) (next time.Time)) {
	r.running.Go(func() {
		timer := time.NewTimer(r.idle)
		defer timer.Stop()
		for r.ctx.Err() == nil {
			r.mu.Lock()
			now := r.cfg.Now()
			next := step(now)
			r.mu.Unlock()
			timer.Reset(min(next.Sub(now), r.idle))
			select {
			case <-timer.C:
			case <-wake:
			case <-r.ctx.Done():
			}
		}
	})
}

// applied takes in a change of the journal.
func (r *run) applied(c job.Change) {
	if len(c.Rules) > 0 || c.Catalog != nil || len(c.Settings) > 0 || c.Cluster != nil && r.holdsOrPauseDiffer(c.Cluster) {
		r.discoverer.send()
	}
	r.observed(c.Observed)
	for _, t := range c.Tables {
		r.statusChanged(t)
	}
	for _, j := range c.Jobs {
		if j.Old == nil && j.New != nil {
			r.admitted(j.New)
		}
		if j.Old == nil || j.New == nil {
			continue
		}
		ended := !j.Old.State.Terminal() && j.New.State.Terminal()
		if ended {
			r.metrics.ended(j.New)
		}
		if ended || j.Old.HoldsFence() && !j.New.HoldsFence() || j.Old.HoldsSlot() && !j.New.HoldsSlot() {
			r.released(j.New, ended)
		}
	}
}

func (r *run) holdsOrPauseDiffer(c *job.Cluster) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.places.deletionPause != c.DeletionPause || !r.places.holds.Equal(c.Holds)
}

// released follows a job that has ended, or has given up its lock or its slot.
func (r *run) released(rec *job.Record, ended bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.scheduler.send()
	if ended {
		r.collect(rec)
	}
	t := r.tables[rec.Target.Locator]
	if t == nil {
		return
	}
	if !ended {
		r.offer(t)
		return
	}
	t.Unused = unusedAfter(t.Unused, rec)
	t.events.ended = max(t.events.ended, routineJob)
	if reshapes(rec.Spec.Mutation) {
		t.events.ended = max(t.events.ended, reshapingJob)
	}
	if m := rec.Spec.Mutation; m == mutation.Repair || m == mutation.Undo {
		t.events.ended = rewindingJob
	}
	t.events.suspect = t.events.suspect || !rec.WentWell() && rec.Cancelled == nil || t.events.ended == rewindingJob
	r.hurry(t)
}
