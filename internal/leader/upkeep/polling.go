package upkeep

import (
	"cmp"
	"context"
	"hash/crc32"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/hold"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

const (
	// A table is polled after a tenth of the time that it has been quiet, within these bounds and half of its rule's lag.
	soonestPoll                 = 10 * time.Second
	latestPoll, latestLocalPoll = time.Hour, 30 * time.Second
	quietParts                  = 10
	// readEvery is how often a manifest is read though no change was seen: a cleanup may have removed the next version.
	readEvery, readLocally = 24 * time.Hour, 10 * time.Minute
	// atOnce is how many tables of one catalog are polled at the same time.
	atOnce = 32
	// absentPolls is how often a table that has vanished is looked for, since it may be about to be created again.
	absentPolls = 5
	// pausePerTable is what each table adds to the least time between two polls or listings by a master on demand.
	pausePerTable = 200 * time.Millisecond
)

// never is later than any poll.
var never = time.Unix(1<<40, 0)

// startPolls starts those of a catalog that are due.
func (r *run) startPolls(c *catalogQueue, now time.Time) (next time.Time) {
	for t := c.next(now); t != nil && c.polling < atOnce; t = c.next(now) {
		if t.pollAt.After(now) && !t.events.urgent() {
			return t.pollAt
		}
		c.dequeue(t)
		r.cfg.State.Read(func(l *job.Live) { r.updateFleet(l, now) })
		c.polling++
		c.turns++
		v := r.visit(t)
		t.poll = pollProbing
		if t.events.outdated() {
			t.poll = pollPlanning
		}
		t.events = events{}
		t.pollAt = never
		r.running.Go(func() {
			plan, err := v.poll()
			r.mu.Lock()
			defer r.mu.Unlock()
			c.polling--
			c.poller.send()
			t.poll = pollQueued
			if r.tracks(t) && r.ctx.Err() == nil {
				r.polled(t, v, plan, err)
			}
		})
	}
	return now.Add(r.idle)
}

// poll plans the table again if it has changed, or if its plan is outdated. Otherwise the plan is nil.
func (v *visit) poll() (*planner.Plan, error) {
	if !v.events.outdated() && !v.expired() && (len(v.holdFiles) == 0 || !v.readHoldFiles()) {
		if changed, err := v.probe(); !changed || err != nil {
			return nil, err
		}
	}
	return v.reconcile()
}

// expired reports whether an unchanged table needs a new plan: a task has become due, the workers are others, or it was not
// read for long, or did not open.
func (v *visit) expired() bool {
	every := readEvery
	if local(v.target.Locator) {
		every = readLocally
	}
	return v.version == 0 || v.began.Sub(v.read) >= every || v.fleet.differs(&v.Evidence) || v.auditDue(false) || !nextTask(&v.before, v.read).After(v.began)
}

// nextTask is when the first task becomes due that was not at a time.
func nextTask(o *report.Outlook, after time.Time) time.Time {
	next := never
	if o.VerifyAt.After(after) {
		next = o.VerifyAt
	}
	for _, c := range o.Tasks {
		if !c.State.Stopped() && !c.Due(after) {
			next = times.Earlier(next, c.At.Time())
		}
	}
	return next
}

// probe asks for the next version, and for the known one: a table that was created again has it no more, or a newer file
// of its name. Both requests together cost a sixth of a listing.
func (v *visit) probe() (changed bool, err error) {
	next, err := v.written(v.version + 1)
	if err != nil || !next.IsZero() {
		if next.After(v.ChangedAt) && v.ChangedAt.Equal(v.polled) {
			v.ChangedAt = times.Earlier(next, v.began)
		}
		return true, err
	}
	known, err := v.written(v.version)
	changed = known.IsZero() || !known.Equal(v.stored) && !known.Equal(v.probed)
	if err == nil {
		v.probed = known
	}
	return changed, err
}

func (v *visit) written(version int64) (time.Time, error) {
	return paid(v, func(ctx context.Context) (time.Time, error) {
		return v.cfg.Tables.Written(ctx, v.target, version, v.scheme)
	})
}

// polled takes in what a poll has found.
func (r *run) polled(t *table, v *visit, plan *planner.Plan, err error) {
	now := r.cfg.Now()
	t.unreachable = false
	switch {
	case refuse.Is(err, refuse.CodeRevisionMismatch): // a job has ended meanwhile
		t.events.restore(v.events)
		r.hurry(t)
	case err != nil && plan != nil:
		t.planned = v.began
		r.unopened(t, v, plan, err, now)
	case err != nil:
		t.planned = v.began
		r.pollFailed(t, v, err, now)
	default:
		first := t.Polled.IsZero()
		if plan == nil && v.ChangedAt.Equal(v.polled) {
			v.ChangedAt = v.began
		}
		t.cache = v.cache
		t.Polled = v.began
		r.setFailure(t, reason.Reason{})
		t.faults = 0
		if v.Audited.Equal(v.began) {
			t.Unused = v.unused
		}
		r.setAbsent(t, false)
		if plan != nil {
			t.Outlook = report.OutlookOf(*plan)
			t.planned = v.began
			t.Outlook.Revision = v.revision
			t.ready = planner.Candidates(plan.Tasks, v.read)
		}
		pause := r.sparing(t.pace(r.places.settings, now))
		if first { // spread the tables that were found together
			pause -= pause / 2000 * time.Duration(crc32.ChecksumIEEE([]byte(t.Locator))%1000)
		}
		if !t.events.outdated() { // a notice that came during the poll
			t.pollAt = times.Later(t.pollAt, now.Add(min(soonestPoll, pause)))
		}
		next := now.Add(pause)
		if t.local() && pause >= soonestPoll { // waking up costs more than such a poll, so many share one instant
			next = next.Round(soonestPoll / 2)
		}
		if len(v.holdFiles) > 0 { // nobody may tell of their end
			next = times.Earlier(next, now.Add(hold.Renewal))
		}
		r.pollBy(t, times.Earlier(next, nextTask(&t.Outlook, v.read)))
		r.offer(t)
	}
}

// unopened takes in the plan for a table whose newest manifest is damaged. Reports keep its last figures.
func (r *run) unopened(t *table, v *visit, plan *planner.Plan, err error, now time.Time) {
	r.noteFailure(t, err)
	r.setAbsent(t, false)
	t.cache = v.cache
	t.Outlook.Tasks = plan.Tasks
	t.Outlook.Holds = plan.Holds
	t.Outlook.VerifyAt = time.Time{}
	t.Outlook.Revision = v.revision
	t.ready = planner.Candidates(plan.Tasks, v.read)
	r.pollBy(t, times.Earlier(now.Add(t.retryPause()), nextTask(&t.Outlook, v.read)))
	t.faults++
	r.offer(t)
}

func (r *run) noteFailure(t *table, err error) {
	why := failure(err)
	if why.Code != t.Failed.Code {
		r.cfg.Logger.Warn("a table could not be polled; it is tried again", "table", t.Name, "error", err.Error())
	}
	r.setFailure(t, why)
}

func (r *run) setFailure(t *table, why reason.Reason) {
	if inOutage(why) != inOutage(t.Failed) {
		r.recheck(t)
	}
	t.Failed = why
	t.FailedAt = times.MillisOf(r.cfg.Now())
}

func (t *table) retryPause() time.Duration {
	return min(soonestPoll<<min(t.faults, 10), max(t.Rule.MaxLag()/2, soonestPoll), latestPoll)
}

func (r *run) pollFailed(t *table, v *visit, err error, now time.Time) {
	if !lance.Deleted(err) {
		r.noteFailure(t, err)
	} else {
		if !t.absent {
			t.faults = 0
			t.cache = cache{}
			t.Outlook = report.Outlook{}
		}
		r.setAbsent(t, true)
	}
	if t.absent && (t.Polled.IsZero() || t.faults >= absentPolls) {
		r.drop(t) // a listing finds it if it comes back
		r.doubt(t.Locator)
		return
	}
	t.events.restore(v.events)
	t.unreachable = true
	t.pollAt = never
	t.ready = nil
	t.DueSince = time.Time{}
	t.events.plan = planOutdated // and no longer urgent
	r.refresh(t, now.Add(t.retryPause()))
	t.faults++
}

// pace is the time between two polls. In an object store, where they cost money, it also grows with the time for which the
// table has been under its rule: no job could follow sooner than the interval anyway.
func (t *table) pace(s settings.Settings, now time.Time) time.Duration {
	pause := now.Sub(t.cache.Written) / quietParts
	most := min(latestLocalPoll, t.Rule.MaxLag()/2)
	if !t.local() {
		most = min(latestPoll, t.Rule.MaxLag()/2)
		created := t.cache.FirstWritten
		if t.cache.version == 1 {
			created = cmp.Or(created, t.cache.Written)
		}
		watched := now.Sub(times.Later(t.Rule.UpdatedAt.Time(), created))
		pause = max(pause, min(watched/quietParts, s.UpkeepInterval/2, most/2))
	}
	return min(max(pause, soonestPoll), most)
}

// sparing lengthens the pause before a routine poll or listing by a master on demand. A run takes longer with each table, so
// at a fixed pace those would cost quadratic time. A catch-up, a task that becomes due and the end of a job do not wait for them.
func (r *run) sparing(pause time.Duration) time.Duration {
	if !r.cfg.OnDemand {
		return pause
	}
	return max(pause, time.Duration(len(r.tables))*pausePerTable)
}
