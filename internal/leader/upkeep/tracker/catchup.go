package tracker

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/workers"
)

const (
	// catchUpTTL is how long a catch-up goes on after its caller was last heard.
	catchUpTTL = 2 * time.Minute
	// nearlyDue is how soon after its start a task must be due for a catch-up to wait for it.
	nearlyDue = 5 * time.Second
	// maxCatchUps bounds those at one time, and maxEnded the jobs that are kept for each.
	maxCatchUps, maxEnded = 64, 1000
	// mostPutOff is how many submissions for a table may fail before a catch-up gives it up.
	mostPutOff = 2
)

type catchUpKey struct {
	folder string
	since  times.Millis
}

// catchUp is one that goes on. Its tables stay in memory until it ends.
type catchUp struct {
	catchUpKey
	began, heard time.Time // at this leader
	asked        []rule.Asked
	// open are the jobs whose end the loop has not heard of. The state knows it a moment sooner, before anything that follows
	// from it is planned.
	open  map[job.ID]string // their locators
	ended []*job.Record
}

func (c *catchUp) concerns(rec *job.Record, t *table) bool {
	return uri.Within(rec.Target.Locator, c.folder) || t != nil && t.In(c.folder)
}

// catchUps are all that go on.
type catchUps map[catchUpKey]*catchUp

// cover reports whether one of them is about a table.
func (all catchUps) cover(t discover.Table) bool {
	for _, c := range all {
		if uri.Within(t.Locator, c.folder) || uri.Within(t.Place(), c.folder) {
			return true
		}
	}
	return false
}

// expire ends those whose callers have gone.
func (all catchUps) expire(now time.Time) {
	maps.DeleteFunc(all, func(_ catchUpKey, c *catchUp) bool { return now.Sub(c.heard) > catchUpTTL })
}

// working returns since when a catch-up works on a table, or zero, and what the callers of those ask for.
func (all catchUps) working(t *table, now time.Time) (since time.Time, asked []rule.Asked) {
	for _, c := range all {
		if t.In(c.folder) && t.caughtUp.Before(c.began) && now.Sub(c.heard) <= catchUpTTL {
			since = times.Later(since, c.since.Time())
			asked = append(asked, c.asked...)
		}
	}
	return since, asked
}

// admitted notes a new job. Its table may be nil.
func (all catchUps) admitted(rec *job.Record, t *table) {
	for _, c := range all {
		if !rec.State.Terminal() && c.concerns(rec, t) {
			c.open[rec.ID] = rec.Target.Locator
		}
	}
}

// ended keeps an ended job for the callers. The journal may remove it before they ask.
func (all catchUps) ended(rec *job.Record) {
	for _, c := range all {
		if _, watched := c.open[rec.ID]; watched {
			delete(c.open, rec.ID)
			c.ended = append(c.ended[max(len(c.ended)-maxEnded+1, 0):], rec)
		}
	}
}

// CaughtUp is what the last answer to a catch-up is made from.
type CaughtUp struct {
	*Snapshot
	Asked []rule.Asked
}

// CatchUp begins one, or says how far it is. The folder is a locator. If it has ended, it also returns what it has left.
func (k *Tracker) CatchUp(ask report.CatchUp) (report.Backlog, *CaughtUp, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.env.Now()
	k.catchUps.expire(now)
	key := catchUpKey{ask.Folder, min(cmp.Or(ask.Since, times.MillisOf(now)), times.MillisOf(now))}
	c := k.catchUps[key]
	if c == nil {
		if len(k.catchUps) >= maxCatchUps {
			return report.Backlog{}, nil, &refuse.Refusal{Code: refuse.CodeQuotaGlobal, Message: "too many runs go on at once", Step: remedy.Do("try again when one has ended")}
		}
		c = k.beginCatchUp(key, ask.Asked, now)
	}
	c.heard = now
	c.ended = slices.DeleteFunc(c.ended, func(rec *job.Record) bool { return slices.Contains(ask.Seen, rec.ID) })
	out := k.progress(c)
	if ask.Last {
		delete(k.catchUps, key)
	}
	if out.Done || ask.Last {
		return out, &CaughtUp{k.snapshot(c), c.asked}, nil
	}
	return out, nil, nil
}

// beginCatchUp has the tables in memory planned again, and the folder listed, which brings the others.
func (k *Tracker) beginCatchUp(key catchUpKey, asked []rule.Asked, now time.Time) *catchUp {
	c := &catchUp{catchUpKey: key, began: now, heard: now, asked: asked, open: map[job.ID]string{}}
	k.catchUps[key] = c
	k.adopt(now) // a rule may have changed just now
	k.folders.ListAgain(c.folder)
	for _, t := range k.tables {
		if t.In(c.folder) {
			k.refresh(t, now)
		}
	}
	k.env.State.Read(func(l *job.Live) {
		for _, rec := range l.Jobs() {
			if !rec.State.Terminal() && c.concerns(rec, k.tables[rec.Target.Locator]) {
				c.open[rec.ID] = rec.Target.Locator
			}
		}
	})
	return c
}

// progress also notes the tables that are through. They stay so, or tables that are written all the time would keep a
// catch-up from ending.
func (k *Tracker) progress(c *catchUp) report.Backlog {
	out := report.Backlog{Since: c.since, Ended: slices.Clone(c.ended)}
	var busy map[string]bool
	k.env.State.Read(func(l *job.Live) {
		out.HaltedWhy = workers.Halted(l, k.env.Heartbeats)
		out.Halted = out.HaltedWhy.Line()
		out.Paused = out.HaltedWhy.Code == reason.Paused
		out.Open, busy = k.awaited(c, l)
	})
	out.Work = len(out.Open) > 0
	for _, t := range k.tables {
		if t.absent || !t.In(c.folder) {
			continue
		}
		out.Tables++
		if !t.caughtUp.Before(c.began) {
			continue
		}
		if busy[t.Locator] || c.waitsFor(t) {
			out.Left++
			out.Work = out.Work || len(t.ticket.Ready) > 0 && !t.events.Outdated() && t.poll != pollPlanning
		} else {
			t.caughtUp = c.began
		}
	}
	out.Done = out.Left == 0 && len(busy) == 0 && !k.folders.Listing(c.folder)
	return out
}

// awaited returns the jobs that a catch-up waits for, and the locators of their tables. A person's job that no worker has
// may wait for ever.
func (k *Tracker) awaited(c *catchUp, l *job.Live) (jobs []*job.Record, busy map[string]bool) {
	busy = map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(c.open)) {
		rec := l.Job(id)
		t := k.tables[c.open[id]]
		open := rec != nil && !rec.State.Terminal()
		through := t != nil && !t.caughtUp.Before(c.began)
		if through && !k.env.OnDemand || open && rec.Creator != job.ActorSystem && !rec.HoldsSlot() {
			continue
		}
		busy[c.open[id]] = true
		if open {
			jobs = append(jobs, rec)
		}
	}
	return jobs, busy
}

func (c *catchUp) waitsFor(t *table) bool {
	switch {
	case t.planned.Before(c.began), t.poll == pollPlanning, t.ticket.Submitting():
		return true
	case t.Failed.Code != "" && t.unreachable, t.ticket.PutOff >= mostPutOff: // the report says so
		return false
	}
	soon := c.began.Add(nearlyDue)
	return t.events.Outdated() || len(t.ticket.Ready) > 0 || !visit.NextTask(&t.Outlook, t.Cache.ReadAt).After(soon)
}

func (c *catchUp) progress(t *table) report.Progress {
	return report.Progress{Unfinished: t.caughtUp.Before(c.began), NotSubmitted: t.ticket.PutOff >= mostPutOff}
}
