package scheduler

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

// Fleet returns the workers. Counting them asks for the heartbeat of each, so the answer is used for a second.
func (s *Scheduler) Fleet(l *job.Live, now time.Time) workers.Fleet {
	if now.Sub(s.fleet.Counted).Abs() >= Retry || len(s.fleet.Workers) == 0 {
		s.fleet = workers.Count(l, s.heartbeats, now)
	}
	return s.fleet
}

// room is what one pass of the scheduler may order.
type room struct {
	fleet workers.Fleet
	jobs  [workers.Kinds]int // that hold a slot, or are about to
	slots [workers.Kinds]int // that are left
	// waiting counts the maintenance jobs of each catalog that need no slot now: they wait for their store, for a worker that
	// can do them, or for a refresh. So they hold up no other table, up to mayWait.
	waiting map[string]int
	mayWait int
}

func (s *Scheduler) room(l *job.Live, now time.Time) *room {
	s.Fleet(l, now)
	open := l.Jobs()
	m := &room{fleet: s.fleet, waiting: map[string]int{}, mayWait: max(l.Settings().MaxUnresolvedPerCatalog/2, 1)}
	for _, rec := range open {
		if rec.HoldsSlot() && s.fleet.Workers[rec.Dispatch.BackendID] {
			m.jobs[workers.KindOf(rec)]++
		}
	}
	unused := s.fleet.Free(m.jobs)
	for _, rec := range open {
		if rec.Creator != job.ActorSystem || !rec.HoldsFence() {
			continue
		}
		queued := rec.State == job.StatePending && (unused[workers.KindOf(rec)] == 0 || now.Sub(rec.CreatedAt.Time()) < workers.Patience)
		if queued {
			m.jobs[workers.KindOf(rec)]++
		}
		if !queued && !rec.HoldsSlot() && now.Sub(rec.UpdatedAt.Time()) >= Retry {
			m.waiting[rec.Target.Catalog]++
		}
	}
	for kind, n := range s.ordering {
		m.jobs[kind] += n
	}
	m.fleet.Own[workers.Short] *= 2 // one job runs while the next is admitted; a build would hold its lock for too long meanwhile
	m.slots = m.fleet.Free(m.jobs)
	return m
}

func (m *room) take(kind workers.Kind) {
	m.jobs[kind]++
	m.slots = m.fleet.Free(m.jobs)
}
