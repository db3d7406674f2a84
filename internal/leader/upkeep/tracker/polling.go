package tracker

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// atOnce is how many tables of one catalog are polled at the same time.
	atOnce = 32
	// patientPolls is how often a table is tried that has vanished, or whose store is down, before it leaves memory.
	patientPolls = 5
)

// startPolls starts those of a catalog that are due.
func (k *Tracker) startPolls(c *catalogQueue, now time.Time) time.Time {
	for c.polling < atOnce {
		t, next := c.next(now)
		if t == nil {
			return next
		}
		c.queues[t.lane].Remove(t)
		c.last = t.lane
		c.polling++
		var fleet workers.Fleet
		k.env.State.Read(func(l *job.Live) { fleet = k.scheduler.Fleet(l, now) })
		v := k.visit(t, fleet)
		events := t.events
		t.poll = pollProbing
		if events.Outdated() {
			t.poll = pollPlanning
		}
		t.events = visit.Events{}
		t.pollAt = background.Never
		k.term.Go(func() {
			plan, err := v.Poll()
			k.mu.Lock()
			defer k.mu.Unlock()
			c.polling--
			c.poller.Send()
			t.poll = pollQueued
			if k.tracks(t) && !k.term.Ended() {
				k.polled(t, v, events, plan, err)
			}
		})
	}
	return background.Never
}

// visit begins one for the loop.
func (k *Tracker) visit(t *table, fleet workers.Fleet) *visit.Visit {
	v := k.env.Begin(k.term.Context(), k.policy, k.target(t), t.Rule).Routine(k.loop, fleet, t.events)
	if t.events.Ended != visit.NoJob && t.faults == 0 {
		v.ForJob()
	}
	v.Recall(t.known())
	v.Tables = k.count()
	v.CatchUp, v.Asked = k.catchUps.working(t, v.Began)
	return v
}

// polled takes in what a poll has found. events are those that it began with.
func (k *Tracker) polled(t *table, v *visit.Visit, events visit.Events, plan *planner.Plan, err error) {
	now := k.env.Now()
	t.unreachable = false
	if (plan != nil || err != nil) && t.entry == entryCurrent {
		t.entry = entryStale
	}
	switch {
	case refuse.Is(err, refuse.CodeRevisionMismatch): // a job has ended meanwhile
		t.events.Restore(events)
		k.hurry(t)
		return
	case err != nil && plan != nil:
		k.unopened(t, v, plan, err, now)
	case err != nil:
		t.planned = v.Began
		k.pollFailed(t, events, err, now)
	default:
		k.pollSucceeded(t, v, plan, now)
	}
	// While a store is down, its tables keep their places in the background lanes, so that no others come to fail.
	if t.unreachable && t.Failed.Code == reason.StoreUnreachable && t.faults < patientPolls {
		return
	}
	k.promote(t)
	k.pollBy(t, t.pollAt)
	k.settle(t, now)
}

func (k *Tracker) pollSucceeded(t *table, v *visit.Visit, plan *planner.Plan, now time.Time) {
	isFirst := t.lane != foreground || t.Polled.IsZero()
	if !t.Polled.IsZero() && !t.Cache.SameVersion(&v.Cache) {
		t.active = times.Later(t.active, v.Began)
	}
	k.noteOutage(t, reason.Reason{})
	t.update(func(known *visit.Table) { v.Update(known, plan) })
	t.faults = 0
	k.setAbsent(t, false)
	if plan != nil {
		t.planned = v.Began
		t.ticket.Ready = planner.Candidates(plan.Tasks, v.ReadAt)
	}
	pause := t.Pace(k.policy.Settings, now)
	if k.env.OnDemand {
		pause = pace.OnDemand(pause, len(k.tables))
	}
	if isFirst { // spread the tables that came together
		pause -= time.Duration(pace.Offset(inventory.Phase(t.Locator), pause/2)) * time.Millisecond
	}
	if !t.events.Outdated() { // a notice that came during the poll
		t.pollAt = times.Later(t.pollAt, now.Add(min(pace.SoonestPoll, pause)))
	}
	next := now.Add(pause)
	if t.Local() && pause >= pace.SoonestPoll { // waking up costs more than such a poll, so many share one instant
		next = next.Round(pace.SoonestPoll / 2)
	}
	if len(v.HoldFiles) > 0 { // nobody may tell of their end
		next = times.Earlier(next, now.Add(hold.Renewal))
	}
	k.pollBy(t, times.Earlier(next, visit.NextTask(&t.Outlook, v.ReadAt)))
	k.offer(t)
}

// unopened takes in the plan for a table whose newest manifest is damaged.
func (k *Tracker) unopened(t *table, v *visit.Visit, plan *planner.Plan, err error, now time.Time) {
	t.planned = v.Began
	k.noteFailure(t, err, now)
	k.setAbsent(t, false)
	t.update(func(known *visit.Table) { v.UpdateUnopened(known, plan) })
	t.ticket.Ready = planner.Candidates(plan.Tasks, v.ReadAt)
	k.pollBy(t, times.Earlier(now.Add(t.retryPause()), visit.NextTask(&t.Outlook, v.ReadAt)))
	t.faults++
	k.offer(t)
}

func (k *Tracker) noteFailure(t *table, err error, now time.Time) {
	why := visit.Failure(err)
	if why.Code != t.Failed.Code {
		k.env.Logger.Warn("a table could not be polled; it is tried again", "table", t.Name, "error", err.Error())
	}
	k.noteOutage(t, why)
	t.update(func(known *visit.Table) {
		known.Failed = why
		known.FailedAt = times.MillisOf(now)
	})
}

// noteOutage has the folders above a table listed soon if its outage begins or ends. That tells a store's outage from a table's.
func (k *Tracker) noteOutage(t *table, why reason.Reason) {
	if report.IsOutage(why) != report.IsOutage(t.Failed) {
		k.folders.Recheck(t.catalog.name, t.Place())
	}
}

func (t *table) retryPause() time.Duration {
	return min(pace.SoonestPoll<<min(t.faults, 10), max(t.Rule.MaxLag()/2, pace.SoonestPoll), pace.LatestPoll)
}

func (k *Tracker) pollFailed(t *table, events visit.Events, err error, now time.Time) {
	switch {
	case !lance.Deleted(err):
		k.noteFailure(t, err, now)
	case !t.absent:
		t.faults = 0
		t.update(func(known *visit.Table) {
			known.Cache = visit.Cache{}
			known.Outlook = report.Outlook{}
		})
		k.setAbsent(t, true)
	}
	if t.absent && (t.Polled.IsZero() || t.faults >= patientPolls) {
		k.drop(t) // a listing finds it if it comes back
		k.folders.Doubt(t.Locator)
		return
	}
	t.events.Restore(events)
	t.unreachable = true
	t.pollAt = background.Never
	t.ticket.Ready = nil
	t.ticket.DueSince = time.Time{}
	t.events.Plan = visit.PlanOutdated // and no longer urgent
	k.refresh(t, now.Add(t.retryPause()))
	t.faults++
}
