package upkeep

import (
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/leader/dispatch"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// slotKind is what a job needs of a worker.
type slotKind int

const (
	buildSlot slotKind = iota
	shortSlot
	slotKinds
)

func slotFor(m mutation.Kind) slotKind {
	if !m.Short() {
		return buildSlot
	}
	return shortSlot
}

// patience is how long a job may wait beside a free slot. After that, no worker is taken to be able to do it.
const patience = 5 * time.Second

// fleet is the slots of the workers that take jobs.
type fleet struct {
	counted time.Time
	own     [slotKinds]int
	shared  int // of workers that have one limit for both kinds
	workers map[job.BackendID]bool
	checks  bool // one of them measures indexes
	verify  bool // one of them verifies and repairs
}

// tell notes what no worker can do. Without workers that is nothing: one that is about to come will most likely do it all.
func (f fleet) tell(e *planner.Evidence) {
	e.NoChecks = len(f.workers) > 0 && !f.checks
	e.NoVerify = len(f.workers) > 0 && !f.verify
}

// differs reports whether a plan was made for workers that can do other things.
func (f fleet) differs(planned *planner.Evidence) bool {
	var now planner.Evidence
	f.tell(&now)
	return now.NoChecks != planned.NoChecks || now.NoVerify != planned.NoVerify
}

// countFleet asks for the heartbeat of each worker, so its answer is used for a second.
func (s *Service) countFleet(l *job.Live, now time.Time) fleet {
	f := fleet{counted: now, workers: map[job.BackendID]bool{}}
	for _, b := range l.Backends() {
		status, ok := s.cfg.Heartbeats(b.ID)
		if !ok || !status.Alive || !b.Worker || b.State != job.BackendActive {
			continue
		}
		f.workers[b.ID] = true
		f.checks = f.checks || status.Worker != nil && slices.Contains(status.Worker.Mutations, mutation.Check.String())
		f.verify = f.verify || status.Worker != nil && slices.Contains(status.Worker.Mutations, mutation.Verify.String())
		if limits := dispatch.LimitsOf(b, status.Worker, l.Settings()); limits.Short == 0 {
			f.shared += limits.Slots
		} else {
			f.own[buildSlot] += limits.Slots
			f.own[shortSlot] += limits.Short
		}
	}
	return f
}

// free returns how many more jobs of each kind fit beside some.
func (f fleet) free(jobs [slotKinds]int) (free [slotKinds]int) {
	shared := f.shared
	for kind, n := range jobs {
		shared -= max(n-f.own[kind], 0)
	}
	for kind, n := range jobs {
		free[kind] = max(f.own[kind]-n, 0) + max(shared, 0)
	}
	return free
}

// room is what one pass of the scheduler may order.
type room struct {
	fleet fleet
	jobs  [slotKinds]int // that hold a slot, or are about to
	slots [slotKinds]int // that are left
	// waiting counts the maintenance jobs of each catalog that need no slot now: they wait for their store, for a worker that
	// can do them, or for a refresh. So they hold up no other table, up to mayWait.
	waiting map[string]int
	mayWait int
}

func (r *run) updateFleet(l *job.Live, now time.Time) {
	if now.Sub(r.fleet.counted).Abs() >= retry || len(r.fleet.workers) == 0 {
		r.fleet = r.countFleet(l, now)
	}
}

func (r *run) room(l *job.Live, now time.Time) *room {
	r.updateFleet(l, now)
	s, open := l.Settings(), l.Jobs()
	m := &room{fleet: r.fleet, waiting: map[string]int{}, mayWait: max(s.MaxUnresolvedPerCatalog/2, 1)}
	for _, rec := range open {
		if rec.HoldsSlot() && r.fleet.workers[rec.Dispatch.BackendID] {
			m.jobs[slotOf(rec)]++
		}
	}
	unused := r.fleet.free(m.jobs)
	for _, rec := range open {
		if rec.Creator != job.ActorSystem || !rec.HoldsFence() {
			continue
		}
		queued := rec.State == job.StatePending && (unused[slotOf(rec)] == 0 || now.Sub(rec.CreatedAt.Time()) < patience)
		if queued {
			m.jobs[slotOf(rec)]++
		}
		if !queued && !rec.HoldsSlot() && now.Sub(rec.UpdatedAt.Time()) >= retry {
			m.waiting[rec.Target.Catalog]++
		}
	}
	for kind, n := range r.ordering {
		m.jobs[kind] += n
	}
	m.fleet.own[shortSlot] *= 2 // one job runs while the next is admitted; a build would hold its lock for too long meanwhile
	m.slots = m.fleet.free(m.jobs)
	return m
}

func slotOf(rec *job.Record) slotKind {
	if rec.Short() {
		return shortSlot
	}
	return buildSlot
}

func (m *room) take(kind slotKind) {
	m.jobs[kind]++
	m.slots = m.fleet.free(m.jobs)
}
