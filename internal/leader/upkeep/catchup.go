package upkeep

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
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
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

// catchUp is one that goes on. run.mu guards it.
type catchUp struct {
	catchUpKey
	began, heard time.Time // at this leader
	asked        []rule.Asked
	// open are the jobs whose end the loop has not heard of. The state knows it a moment sooner, before anything that follows
	// from it is planned.
	open  map[job.ID]string // their locators
	ended []*job.Record
}

func (c *catchUp) covers(t *table) bool {
	return uri.Within(t.Locator, c.folder) || uri.Within(t.place(), c.folder)
}

// CatchUp begins one, or says how far it is. The folder is a locator.
func (s *Service) CatchUp(ask report.CatchUp) (report.Backlog, error) {
	r := s.current()
	if r == nil {
		return report.Backlog{Since: ask.Since}, nil // the next leader is asked
	}
	out, err := r.catchUp(ask)
	if left := out.Report; left != nil {
		gaps, skipped := r.gaps()
		for _, g := range gaps {
			switch {
			case !overlap(g.folder, ask.Folder):
			case g.column != nil: // most likely a typing error, which would go unnoticed in a cron job
				left.Attention = append(left.Attention, report.Unread(g.rule, "", g.why))
				left.Unknown = append(left.Unknown, *g.column)
			default:
				left.Warn("", g.why)
			}
		}
		left.Skipped = slices.DeleteFunc(skipped, func(s report.Skipped) bool { return !uri.Within(s.Locator, ask.Folder) })
		left.Skipped = append(left.Skipped, r.emptyFolders(ask.Folder)...)
		left.Finish()
	}
	return out, err
}

func (r *run) catchUp(ask report.CatchUp) (report.Backlog, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.cfg.Now()
	maps.DeleteFunc(r.catchUps, func(_ catchUpKey, c *catchUp) bool { return now.Sub(c.heard) > catchUpTTL })
	key := catchUpKey{ask.Folder, min(cmp.Or(ask.Since, times.MillisOf(now)), times.MillisOf(now))}
	c := r.catchUps[key]
	if c == nil {
		if len(r.catchUps) >= maxCatchUps {
			return report.Backlog{}, &refuse.Refusal{Code: refuse.CodeQuotaGlobal, Message: "too many runs go on at once", Step: remedy.Do("try again when one has ended")}
		}
		c = r.beginCatchUp(key, ask.Asked, now)
	}
	c.heard = now
	c.ended = slices.DeleteFunc(c.ended, func(rec *job.Record) bool { return slices.Contains(ask.Seen, rec.ID) })
	out := r.backlog(c)
	if out.Done || ask.Last {
		out.Report = r.remainder(c, now)
	}
	if ask.Last {
		delete(r.catchUps, key)
	}
	return out, nil
}

// beginCatchUp has the folder listed, and its tables planned again.
func (r *run) beginCatchUp(key catchUpKey, asked []rule.Asked, now time.Time) *catchUp {
	c := &catchUp{catchUpKey: key, began: now, asked: asked, open: map[job.ID]string{}}
	put(&r.catchUps, key, c)
	r.adopt(r.placesNow(), now) // a rule may have changed just now
	r.listAgain(c.folder, r.places.folders(r.places.rules))
	r.discoverer.send()
	for _, t := range r.tables {
		if c.covers(t) {
			r.refresh(t, now)
		}
	}
	r.cfg.State.Read(func(l *job.Live) {
		for _, rec := range l.Jobs() {
			if !rec.State.Terminal() && r.concerns(c, rec) {
				c.open[rec.ID] = rec.Target.Locator
			}
		}
	})
	return c
}

func (r *run) concerns(c *catchUp, rec *job.Record) bool {
	t := r.tables[rec.Target.Locator]
	return uri.Within(rec.Target.Locator, c.folder) || t != nil && c.covers(t)
}

// catchingUp returns since when a catch-up is about a table, or zero.
func (r *run) catchingUp(t *table) (since time.Time) {
	for _, c := range r.catchUps {
		if c.worksOn(t, r.cfg.Now()) {
			since = times.Later(since, c.since.Time())
		}
	}
	return since
}

// askedOf returns what the callers of the catch-ups that are about a table ask for.
func (r *run) askedOf(t *table) (asked []rule.Asked) {
	for _, c := range r.catchUps {
		if c.worksOn(t, r.cfg.Now()) {
			asked = append(asked, c.asked...)
		}
	}
	return asked
}

func (c *catchUp) worksOn(t *table, now time.Time) bool {
	return c.covers(t) && t.caughtUp.Before(c.began) && now.Sub(c.heard) <= catchUpTTL
}

func (r *run) admitted(rec *job.Record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.catchUps {
		if !rec.State.Terminal() && r.concerns(c, rec) {
			c.open[rec.ID] = rec.Target.Locator
		}
	}
}

// collect keeps an ended job for the callers. The journal may remove it before they ask.
func (r *run) collect(rec *job.Record) {
	for _, c := range r.catchUps {
		if _, watched := c.open[rec.ID]; watched {
			delete(c.open, rec.ID)
			c.ended = append(c.ended[max(len(c.ended)-maxEnded+1, 0):], rec)
		}
	}
}

// backlog also notes the tables that are through. They stay so, or tables that are written all the time would keep a
// catch-up from ending.
func (r *run) backlog(c *catchUp) report.Backlog {
	out := report.Backlog{Since: c.since, Ended: slices.Clone(c.ended)}
	var busy map[string]bool
	r.cfg.State.Read(func(l *job.Live) {
		out.HaltedWhy = r.halted(l)
		out.Halted = out.HaltedWhy.Line()
		out.Paused = out.HaltedWhy.Code == reason.Paused
		out.Open, busy = r.awaited(c, l)
	})
	out.Work = len(out.Open) > 0
	for _, t := range r.tables {
		if t.absent || !c.covers(t) {
			continue
		}
		out.Tables++
		if !t.caughtUp.Before(c.began) {
			continue
		}
		if busy[t.Locator] || c.waitsFor(t) {
			out.Left++
			out.Work = out.Work || len(t.ready) > 0 && !t.events.outdated() && t.poll != pollPlanning
		} else {
			t.caughtUp = c.began
		}
	}
	out.Done = out.Left == 0 && len(busy) == 0 && !r.listing(c.folder)
	return out
}

// awaited returns the jobs that a catch-up waits for, and the locators of their tables. A person's job that no worker has
// may wait for ever.
func (r *run) awaited(c *catchUp, l *job.Live) (jobs []*job.Record, busy map[string]bool) {
	for _, id := range slices.Sorted(maps.Keys(c.open)) {
		rec := l.Job(id)
		t := r.tables[c.open[id]]
		open := rec != nil && !rec.State.Terminal()
		through := t != nil && !t.caughtUp.Before(c.began)
		if through && !r.cfg.OnDemand || open && rec.Creator != job.ActorSystem && !rec.HoldsSlot() {
			continue
		}
		put(&busy, c.open[id], true)
		if open {
			jobs = append(jobs, rec)
		}
	}
	return jobs, busy
}

func (c *catchUp) waitsFor(t *table) bool {
	switch {
	case t.planned.Before(c.began), t.poll == pollPlanning, t.tasks == tasksSubmitting:
		return true
	case t.Failed.Code != "" && t.unreachable, t.putOff >= mostPutOff: // the report says so
		return false
	}
	soon := c.began.Add(nearlyDue)
	return t.events.outdated() || len(t.ready) > 0 || !nextTask(&t.Outlook, t.cache.read).After(soon)
}

func overlap(a, b string) bool { return uri.Within(a, b) || uri.Within(b, a) }

// listing reports whether tables may still be found in a folder.
func (r *run) listing(folder string) bool {
	for at, l := range r.listings {
		if (l.busy || l.at.IsZero()) && overlap(folder, at.Locator) {
			return true
		}
	}
	return false
}

func (r *run) remainder(c *catchUp, now time.Time) *report.Remainder {
	out := &report.Remainder{Attention: []report.UnreadTable{}, Later: []report.PlannedJob{}}
	for at, l := range r.listings {
		if l.failure.Code != "" && overlap(c.folder, at.Locator) {
			out.Attention = append(out.Attention, report.Unread(at.Locator, "", report.NotAllFound(l.failure)))
		}
	}
	lacking := map[string][]string{} // tables, by column
	ignored := map[string][]string{} // tables, by what is wrong with their filter columns
	ignoredFor := map[string]reason.Reason{}
	columns := r.coverages()
	for _, t := range r.tables {
		if !t.absent && c.covers(t) {
			out.Add(&t.Table, t.details(now), c.progress(t), now)
			for _, column := range t.cache.lacks {
				if !columns[t.cache.origin(t.Rule, r.places.rules)].noneHas(column) { // else the rule needs attention, which says it
					lacking[column] = append(lacking[column], t.Name)
				}
			}
			if why := t.cache.ignoredFilters; why.Code != "" {
				ignored[why.Line()] = append(ignored[why.Line()], t.Name)
				ignoredFor[why.Line()] = why
			}
		}
	}
	r.reportDeletionPause(c, out)
	out.Advice = r.retentionAdvice(func(each *rule.Rule) bool { return overlap(r.places.folder(each).Locator, c.folder) }, c.covers, true)
	out.AddSimilar(r.similar(nil, c.covers))
	for line, tables := range ignored {
		out.Warn(report.FirstNames(tables), ignoredFor[line])
	}
	for column, tables := range lacking {
		out.Warn("", reason.Column.Withf("there is no column %q to index in %s", column, report.FirstNames(tables)).Then(remedy.Step{}))
	}
	return out
}

// reportDeletionPause fails a run only if the pause has kept it from some work. A cron job has no other alert.
func (r *run) reportDeletionPause(c *catchUp, out *report.Remainder) {
	pause := r.placesNow().deletionPause
	if !pause.Active() {
		return
	}
	var delayed []string
	for _, t := range r.tables {
		if t.absent || !c.covers(t) {
			continue
		}
		asked := rule.AskedFor(c.asked, t.Name) // a plan from after the table was through has not counted that
		isPaused := func(task planner.Task) bool {
			return task.DeletionsPaused(r.cfg.Now()) && !asked.Covers(t.Rule, task.Mutation, task.Options.Erase)
		}
		if slices.ContainsFunc(t.Outlook.Tasks, isPaused) {
			delayed = append(delayed, t.Name)
		}
	}
	if len(delayed) == 0 {
		out.Warn("", deletionPauseWarning(pause, c.asked))
		return
	}
	out.Attention = append(out.Attention, report.Unread(report.FirstNames(delayed), "", pause.Why()))
}

func deletionPauseWarning(pause job.DeletionPause, asked []rule.Asked) reason.Reason {
	if len(asked) > 0 {
		return pause.WhyOthersWait()
	}
	return pause.Why()
}

func (c *catchUp) progress(t *table) report.Progress {
	return report.Progress{Unfinished: t.caughtUp.Before(c.began), NotSubmitted: t.putOff >= mostPutOff}
}
