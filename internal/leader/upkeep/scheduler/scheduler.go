// Package scheduler decides which due tasks become jobs next, as far as the workers have slots. It starts no goroutine and
// sends nothing: tables are offered to it, and a pass returns the tasks to submit.
package scheduler

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/queue"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// Retry is the time between two passes while tasks wait for a slot.
	Retry = time.Second
	// fairTurn: every so many jobs, the table that has waited longest comes first, and not the one with the most rows.
	fairTurn = 4
)

// ticketState says where the due tasks of a table are on their way to becoming jobs:
//
//	idle --> queued --> submitting --> idle
//	          ^ |
//	          | v
//	       throttled
//
// Whatever outdates the plan takes queued and throttled tasks back to idle.
type ticketState uint8

const (
	idle       ticketState = iota // none is due, or the plan is outdated
	queued                        // in the lanes for a slot; or out of them until a lock's release or a poll offers it again
	throttled                     // too many of the catalog's jobs wait already
	submitting                    // admission has one of them
)

// Ticket is the place of one table with the scheduler. The zero value has no tasks.
type Ticket struct {
	// Ready are the tasks that were due when the table was planned, and are not yet submitted. The list is replaced, never changed.
	Ready    []planner.Task
	DueSince time.Time
	PutOff   int // submissions in a row that were postponed

	state  ticketState
	needs  [workers.Kinds]bool // as it was offered
	table  *visit.Table        // as it was offered
	target job.Target
}

// Submitting reports whether admission has one of the tasks.
func (t *Ticket) Submitting() bool { return t.state == submitting }

// Wanted returns the tasks that more workers would begin sooner.
func (t *Ticket) Wanted() []planner.Task {
	if t.state == throttled || t.PutOff > 0 {
		return nil
	}
	return t.Ready
}

// Scheduler has the tables whose tasks are due. It is not safe for concurrent use.
type Scheduler struct {
	heartbeats workers.Heartbeats
	fleet      workers.Fleet

	lanes     [workers.Kinds]lane
	throttled map[string]*queue.Queue[Ticket] // by catalog; each by Ticket.DueSince
	waiting   [workers.Kinds]map[string]int   // the queued and throttled tickets of each catalog
	ordering  [workers.Kinds]int              // jobs that are being submitted
	started   time.Time
}

// New returns an empty scheduler.
func New(heartbeats workers.Heartbeats) *Scheduler {
	return &Scheduler{heartbeats: heartbeats, throttled: map[string]*queue.Queue[Ticket]{}, waiting: [workers.Kinds]map[string]int{{}, {}}}
}

// lane has the tables that wait for one kind of slot.
type lane struct {
	byRows, byAge queue.Queue[Ticket]
	turns         int
}

// first returns the table with the most rows that wait. So that none waits for ever, some turns go by age.
func (l *lane) first() *Ticket {
	if l.turns%fairTurn == fairTurn-1 {
		return l.byAge.First()
	}
	return l.byRows.First()
}

func (l *lane) remove(t *Ticket) {
	l.byRows.Remove(t)
	l.byAge.Remove(t)
}

// Started is when a job was last submitted.
func (s *Scheduler) Started() time.Time { return s.started }

// Waiting counts the tables of a catalog whose tasks wait for one kind of slot.
func (s *Scheduler) Waiting(catalog string, kind workers.Kind) int { return s.waiting[kind][catalog] }

func (s *Scheduler) countWaiting(t *Ticket, sign int) {
	for kind, isNeeded := range t.needs {
		if isNeeded {
			s.waiting[kind][t.target.Catalog] += sign
		}
	}
}

// Idle reports whether a pass would find nothing to do.
func (s *Scheduler) Idle() bool {
	return s.lanes[workers.Build].first() == nil && s.lanes[workers.Short].first() == nil && len(s.throttled) == 0
}

// Offer queues a table for the slots that its due tasks need, and reports whether it has any. Its plan must be current.
func (s *Scheduler) Offer(t *Ticket, table *visit.Table, target job.Target, now time.Time) bool {
	s.Withdraw(t)
	if t.state == submitting {
		return false
	}
	if len(t.Ready) == 0 {
		*t = Ticket{PutOff: t.PutOff}
		return false
	}
	t.table = table
	t.target = target
	t.DueSince = cmp.Or(t.DueSince, now)
	t.state = queued
	clear(t.needs[:])
	rows := slices.MaxFunc(t.Ready, func(a, b planner.Task) int { return cmp.Compare(a.Rows, b.Rows) }).Rows
	for _, c := range t.Ready {
		kind := workers.KindFor(c.Mutation)
		t.needs[kind] = true
		s.lanes[kind].byRows.Put(t, -rows)
		s.lanes[kind].byAge.Put(t, t.DueSince.UnixNano())
	}
	s.countWaiting(t, 1)
	return true
}

// Withdraw takes a table out of the queues for slots.
func (s *Scheduler) Withdraw(t *Ticket) {
	switch t.state {
	case queued:
		s.leaveLanes(t)
	case throttled:
		s.throttled[t.target.Catalog].Remove(t)
	case idle, submitting:
		return
	}
	t.state = idle
	s.countWaiting(t, -1)
}

func (s *Scheduler) leaveLanes(t *Ticket) {
	for i := range s.lanes {
		s.lanes[i].remove(t)
	}
}

// Order is a task to submit. Submitted must follow.
type Order struct {
	Locator    string
	Task       planner.Task
	Submission intake.Submission
}

// Pass is what one pass has decided.
type Pass struct {
	Orders []Order
	// Outdated are the tables to plan again: their rule's hours are over, or the workers are others.
	Outdated []string
}

// Pass orders due tasks as far as the workers have slots, of the tables that are allowed jobs. People's jobs are dispatched
// before these.
func (s *Scheduler) Pass(l *job.Live, now time.Time, allowed func(*visit.Table) bool) (out Pass) {
	if workers.Paused(l).Code != "" {
		return out
	}
	room := s.room(l, now)
	s.requeueThrottled(room, now)
	for kind := range s.lanes {
		for lane := &s.lanes[kind]; room.slots[kind] > 0 && lane.first() != nil; {
			t := lane.first()
			lane.remove(t) // if nothing is ordered, the release of a lock or its next poll offers it again
			anyHour := slices.ContainsFunc(t.Ready, func(c planner.Task) bool { return c.AnyHour })
			switch {
			case !allowed(t.table):
			case !anyHour && t.table.Rule.Opens(now).After(now), room.fleet.Differs(&t.table.Cache.Evidence):
				s.Withdraw(t)
				out.Outdated = append(out.Outdated, t.target.Locator)
			case room.waiting[t.target.Catalog] >= room.mayWait:
				s.throttle(t)
			case 2*l.UnresolvedAtTable(t.target.TableKey()) >= l.Settings().MaxUnresolvedPerTable: // the other half is for people
			default:
				if order, found := s.order(t, l, room); found {
					out.Orders = append(out.Orders, order)
					s.started = now
					lane.turns++
				}
			}
		}
	}
	return out
}

// order takes the first of a table's tasks that has a slot, and that no lock is in the way of.
func (s *Scheduler) order(t *Ticket, l *job.Live, room *room) (_ Order, found bool) {
	for _, c := range t.Ready {
		submission := c.Submission(t.target, t.table.RuleInForce())
		kind := workers.KindFor(c.Mutation)
		lock := t.target
		lock.IndexName = submission.IndexName
		lock.IndexKey = job.FenceName(submission.Mutation, submission.IndexName)
		if room.slots[kind] <= 0 || transition.CheckFence(l, lock) != nil || building(l, lock) {
			continue
		}
		s.Withdraw(t)
		room.take(kind)
		s.ordering[kind]++
		t.state = submitting
		t.DueSince = time.Time{}
		return Order{t.target.Locator, c, submission}, true
	}
	return Order{}, false
}

// Submitted ends an order. The tasks that an admitted job does are no longer ready.
func (s *Scheduler) Submitted(t *Ticket, c planner.Task, v visit.Verdict) {
	s.ordering[workers.KindFor(c.Mutation)]--
	t.state = idle
	switch v {
	case visit.Admitted:
		t.PutOff = 0
		t.Ready = slices.DeleteFunc(slices.Clone(t.Ready), func(o planner.Task) bool { return c.Covers(o) || o.Covers(c) })
	case visit.Postponed, visit.Misplaced:
		t.PutOff++
	case visit.Outdated:
	}
}

// building reports whether a build of the target's index is under way. A check needs no lock on the index, and must wait all
// the same: between the build's commit and its report, the index looks as if nobody had measured it.
func building(l *job.Live, target job.Target) bool {
	target.IndexKey = indextype.NormalizeName(target.IndexName)
	id, locked := l.FenceOwner(target.Fence())
	return locked && l.Job(id).Spec.Mutation.Builds() && !l.Job(id).State.Terminal()
}

// throttle puts a table aside until fewer of its catalog's jobs wait.
func (s *Scheduler) throttle(t *Ticket) {
	s.leaveLanes(t)
	t.state = throttled
	if s.throttled[t.target.Catalog] == nil {
		s.throttled[t.target.Catalog] = &queue.Queue[Ticket]{}
	}
	s.throttled[t.target.Catalog].Put(t, t.DueSince.UnixNano())
}

// requeueThrottled queues the throttled tables for which their catalogs have room again, those that have waited longest first.
func (s *Scheduler) requeueThrottled(room *room, now time.Time) {
	for catalog, q := range s.throttled {
		for n := room.mayWait - room.waiting[catalog]; n > 0 && q.First() != nil; n-- {
			t := q.First()
			s.Offer(t, t.table, t.target, now)
		}
		if q.First() == nil {
			delete(s.throttled, catalog)
		}
	}
}
