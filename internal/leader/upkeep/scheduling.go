package upkeep

import (
	"context"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/intake"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

const (
	// retry is the time between two passes while tasks wait for a slot.
	retry = time.Second
	// fairTurn: every so many jobs, the table that has waited longest comes first, and not the one with the most rows.
	fairTurn = 4
)

// scheduling is the part of a run that turns tasks into jobs.
type scheduling struct {
	lanes    [slotKinds]lane
	crowded  map[*catalogQueue]struct{} // that have throttled tables
	ordering [slotKinds]int             // jobs that are being submitted
	fleet    fleet
	started  time.Time // when a job was last submitted
}

// lane has the tables that wait for one kind of slot.
type lane struct {
	byRows, byAge queue
	turns         int
}

// first returns the table with the most rows that wait. So that none waits for ever, some turns go by age.
func (l *lane) first() *table {
	if l.turns%fairTurn == fairTurn-1 {
		return l.byAge.first()
	}
	return l.byRows.first()
}

func (l *lane) remove(t *table) {
	l.byRows.remove(t)
	l.byAge.remove(t)
}

// offer queues a table for the slots that its due tasks need.
func (r *run) offer(t *table) {
	r.withdraw(t)
	if t.events.outdated() || t.tasks == tasksSubmitting || !r.tracks(t) {
		return
	}
	if len(t.ready) == 0 {
		t.DueSince = time.Time{}
		return
	}
	if t.DueSince.IsZero() {
		t.DueSince = r.cfg.Now()
	}
	t.tasks = tasksQueued
	rows := slices.MaxFunc(t.ready, func(a, b planner.Task) int { return int(a.Rows - b.Rows) }).Rows
	for _, c := range t.ready {
		l := &r.lanes[slotFor(c.Mutation)]
		l.byRows.put(t, -rows)
		l.byAge.put(t, t.DueSince.UnixNano())
	}
	r.scheduler.send()
}

// withdraw takes a table out of the queues for slots.
func (r *run) withdraw(t *table) {
	switch t.tasks {
	case tasksQueued:
		for i := range r.lanes {
			r.lanes[i].remove(t)
		}
	case tasksThrottled:
		t.catalog.throttled.remove(t)
	case tasksIdle, tasksSubmitting:
		return
	}
	t.tasks = tasksIdle
}

// schedule submits due tasks as far as the workers have slots. People's jobs are dispatched before these.
func (r *run) schedule(now time.Time) (next time.Time) {
	if r.lanes[buildSlot].first() == nil && r.lanes[shortSlot].first() == nil && len(r.crowded) == 0 {
		return now.Add(r.idle)
	}
	r.cfg.State.Read(func(l *job.Live) {
		if paused(l).Code != "" {
			return
		}
		room := r.room(l, now)
		r.requeueThrottled(room)
		for kind := range r.lanes {
			for lane := &r.lanes[kind]; room.slots[kind] > 0 && lane.first() != nil; {
				t := lane.first()
				lane.remove(t) // if nothing is ordered, the release of a lock or its next poll offers it again
				if r.order(t, l, room, now) {
					lane.turns++
				}
			}
		}
	})
	return now.Add(retry)
}

// order starts to submit the first of a table's tasks that has a slot, and that no lock is in the way of.
func (r *run) order(t *table, l *job.Live, room *room, now time.Time) bool {
	target := job.TargetAs(r.places.catalogs, t.Locator, t.alias)
	anyHour := slices.ContainsFunc(t.ready, func(c planner.Task) bool { return c.AnyHour })
	switch {
	case r.cfg.OnDemand && r.catchingUp(t).IsZero():
		return false
	case !anyHour && t.Rule.Opens(now).After(now), room.fleet.differs(&t.cache.Evidence):
		r.refresh(t, now)
		return false
	case room.waiting[t.catalog.name] >= room.mayWait:
		r.throttle(t)
		return false
	case 2*l.UnresolvedAtTable(target.TableKey()) >= r.places.settings.MaxUnresolvedPerTable: // the other half is for people
		return false
	}
	for _, c := range t.ready {
		s := c.Submission(target, t.RuleInForce())
		kind := slotFor(c.Mutation)
		lock := target
		lock.IndexName = s.IndexName
		lock.IndexKey = job.FenceName(s.Mutation, s.IndexName)
		if room.slots[kind] <= 0 || transition.CheckFence(l, lock) != nil || building(l, lock) {
			continue
		}
		r.withdraw(t)
		room.take(kind)
		r.ordering[kind]++
		t.tasks = tasksSubmitting
		t.DueSince = time.Time{}
		r.started = now
		v := r.visit(t)
		r.running.Go(func() { r.submitted(t, c, v.submit(s)) })
		return true
	}
	return false
}

// building reports whether a build of the target's index is under way. A check needs no lock on the index, and must wait all
// the same: between the build's commit and its report, the index looks as if nobody had measured it.
func building(l *job.Live, target job.Target) bool {
	target.IndexKey = indextype.NormalizeName(target.IndexName)
	id, locked := l.FenceOwner(target.Fence())
	return locked && l.Job(id).Spec.Mutation.Builds() && !l.Job(id).State.Terminal()
}

// throttle puts a table aside until fewer of its catalog's jobs wait.
func (r *run) throttle(t *table) {
	r.withdraw(t)
	t.tasks = tasksThrottled
	t.catalog.throttled.put(t, t.DueSince.UnixNano())
	put(&r.crowded, t.catalog, struct{}{})
}

// requeueThrottled queues the throttled tables for which their catalogs have room again, those that have waited longest first.
func (r *run) requeueThrottled(room *room) {
	for c := range r.crowded {
		for n := room.mayWait - room.waiting[c.name]; n > 0 && c.throttled.first() != nil; n-- {
			r.offer(c.throttled.first())
		}
		if c.throttled.first() == nil {
			delete(r.crowded, c)
		}
	}
}

// verdict is what became of a submission.
type verdict int

const (
	admitted  verdict = iota
	outdated          // the table is to be planned again
	postponed         // likewise, after a pause
	misplaced         // likewise, and it is listed again: it is gone, deregistered or renamed
)

// submit makes a task a job. One that admission refuses backs off like one that failed.
func (v *visit) submit(s intake.Submission) verdict {
	stored, err := v.cfg.State.TableRecord(v.target.TableKey())
	if err != nil {
		return postponed
	}
	status := stored.PlannerStatus()
	if status.Rev() != v.before.Revision { // a job has ended since the plan, and may have done this
		return outdated
	}
	v.shareListing()
	ctx, cancel := context.WithTimeout(v.ctx, submitTime)
	defer cancel()
	outcome, err := v.cfg.Submit(ctx, s)
	b := job.BackoffFor(s.Mutation, s.IndexName, s.Options, job.CurrentLevel)
	b.TriedAt = times.MillisOf(v.began)
	b.Cause = job.CauseFailed
	switch refusal, refused := refuse.As(err); {
	case err == nil && outcome.Kind != intake.SubmissionNoop:
		return admitted
	case err == nil:
		b.Message = "nothing to do: " + outcome.Detail
		b.Code = reason.TableChanged
	case refused && refusal.Code == refuse.CodeDatasetMissing:
		return misplaced
	case refuse.Is(err, refuse.CodeWrongState): // its rule has changed since the plan
		return postponed
	case !refused || passing(refusal):
		if v.ctx.Err() == nil && (!refused || refusal.Holder == 0) {
			v.cfg.Logger.Warn("a maintenance job was not submitted; it is tried again", "table", s.Table, "error", err.Error())
		}
		return postponed
	default:
		b.Message = "refused: " + refusal.Error()
		b.Code = reason.OfRefusal(refusal)
		if !overtaken(refusal) {
			b.Cause = job.CausePermanent
		}
		v.cfg.Logger.Warn("a maintenance job was refused; it is tried again", "table", s.Table, "mutation", s.Mutation.String(), "reason", refusal.Message)
	}
	b.Message = safetext.SanitizeMessage(b.Message)
	status = status.Clone()
	status.BackOff(b, times.MillisOf(v.cfg.Now()), v.places.settings.UpkeepInterval)
	if v.run.note(v.target.TableKey(), job.NoteTable{Status: status.Next()}) != nil {
		return postponed
	}
	return outdated
}

// submitTime bounds an admission, which may have to search the catalogs for clones.
const submitTime = 30 * time.Minute

// passing reports whether a refusal says nothing of the task: other jobs, an operator or an outage are in its way.
func passing(r *refuse.Refusal) bool {
	return r.Holder != 0 || slices.Contains([]refuse.Code{
		refuse.CodeGateClosed, refuse.CodeQuarantined, refuse.CodeQuotaTable, refuse.CodeQuotaCatalog, refuse.CodeQuotaGlobal,
		refuse.CodeDatasetMissing, refuse.CodeDatasetUnreadable,
	}, r.Code)
}

// overtaken reports whether a refusal most likely means that the table has changed since the plan.
func overtaken(r *refuse.Refusal) bool {
	return r.Code == refuse.CodeIndexExists || r.Code == refuse.CodeIndexMissing
}

func (r *run) submitted(t *table, c planner.Task, v verdict) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.scheduler.send()
	r.ordering[slotFor(c.Mutation)]--
	t.tasks = tasksIdle
	switch v {
	case admitted:
		t.putOff = 0
		t.ready = slices.DeleteFunc(t.ready, func(o planner.Task) bool { return c.Covers(o) || o.Covers(c) })
		r.offer(t)
	case outdated:
		r.hurry(t)
	case misplaced:
		r.doubt(t.Locator)
		r.listSoon(job.Target{Catalog: t.catalog.name, Locator: t.Locator})
		r.discoverer.send()
		fallthrough
	case postponed:
		r.refresh(t, r.cfg.Now().Add(min(soonestPoll<<min(t.putOff, 10), max(r.places.settings.UpkeepInterval, soonestPoll))))
		t.putOff++
	}
}
