package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance/liveness"
)

// Under a deadline, each cleanup reports the oldest removal that is still in the table's files. Nothing is rewritten before
// the deadline needs it, and ordinary compactions may have done most of the work by then.

// triesInReserve is how often a job of an erasure can be tried between its first turn and the deadline.
const triesInReserve = 8

// Deadline is when a table misses its rule's erase_within, unless its jobs report otherwise before.
type Deadline struct {
	At  time.Time // zero: nothing waits to be erased
	Why reason.Reason
	// ErasedUntil is the time before which all removed values are proven to be gone, or 0.
	ErasedUntil times.Millis
}

// Missed returns why the table needs attention, or nothing.
func (d Deadline) Missed(now time.Time) reason.Reason {
	if d.At.IsZero() || !now.After(d.At) {
		return reason.Reason{}
	}
	return d.Why
}

// observeErasure starts the clock for commits that no cleanup has read. They may have removed values.
func (t *table) observeErasure() {
	e := &t.status.Erasure
	if t.Rule.EraseWithin == 0 {
		*e = job.ErasureStatus{}
		return
	}
	e.Since = cmp.Or(e.Since, times.MillisOf(t.Now))
	if e.Unchecked == 0 && (t.Manifest.Version != e.CheckedVersion || times.MillisOf(t.Written) > e.CheckedAt) {
		e.Unchecked = max(times.MillisOf(times.Earlier(t.changedAt(), t.Written)), e.CheckedAt, 1)
	}
	if due := t.due(); !due.IsZero() && t.Now.After(due) && e.MissedAt < times.MillisOf(due) {
		e.MissedAt = times.MillisOf(t.Now)
	}
}

func (p *planner) deadline(tasks []Task) Deadline {
	e := p.status.Erasure
	d := Deadline{At: p.due(), Why: p.overdue(), ErasedUntil: e.ErasedUntil}
	waits := func(c Task) bool { return c.Options.Erase && c.Why.Code != "" }
	if i := slices.IndexFunc(tasks, func(c Task) bool { return c.Options.Erase && c.AwaitsHold() }); i >= 0 {
		d.Why = tasks[i].Explain(d.Why).Then(remedy.Do("let that job end, or stop it; the erasure then starts at once"))
	} else if i := slices.IndexFunc(tasks, waits); i >= 0 && (e.Holder == nil || e.Holder.Severity != reason.Warning) {
		d.Why = tasks[i].Explain(d.Why)
	}
	runBegan := p.CatchUp.Add(-min(time.Minute, p.Rule.Reserve()/2)) // its master reads the tables a little before it asks
	if d.Missed(p.Now).Code == "" && !p.CatchUp.IsZero() && e.MissedAt.Time().After(runBegan) {
		d.At = p.CatchUp // the run that has caught up is the only one to tell of it
		d.Why = reason.ErasureOverdue.With("its deadline for erasure had passed before this run, which has caught up").
			Then(remedy.Do("run it at least every " + times.Duration(p.Rule.Reserve()/2).InDays()))
	}
	return d
}

// due is the deadline of the oldest removal, or zero.
func (t *table) due() time.Time {
	e := t.status.Erasure
	oldest := cmp.Or(e.Unerased, e.Unchecked)
	if oldest == 0 {
		return time.Time{}
	}
	return max(oldest, e.Since).Time().Add(time.Duration(t.Rule.EraseWithin))
}

func (p *planner) overdue() reason.Reason {
	e, within := p.status.Erasure, p.Rule.EraseWithin.InDays()
	if e.Unerased == 0 {
		return reason.ErasureOverdue.With("no cleanup has looked for removed values for over " + within)
	}
	why := reason.ErasureOverdue.With("values that were removed over " + within + " ago may still be in its files")
	switch {
	case e.Holder != nil:
		holder := e.Holder.Notice().Reason
		why.Detail += ": " + holder.Detail
		why.Step = holder.Step.Or(why.Step)
	case e.RewrittenAt > e.CheckedAt:
		now := remedy.Lancemaster("reclaim", remedy.Table, "--erase", "--ignore-rules")
		why.Step = remedy.Run("they go with the first cleanup after the retention, or now with", now)
	case e.Unwritten != 0:
		why.Detail += ": their rewrite has not ended"
	}
	return why
}

// erasureWarnings tell of what only a person can remove, while there is still time.
func (p *planner) erasureWarnings() reason.Notices {
	holder := p.status.Erasure.Holder
	if holder == nil || holder.Severity != reason.Warning || p.Now.After(p.due()) {
		return nil
	}
	why := holder.Notice().For(p.Table)
	why.Detail = "it will miss its deadline for erasure: " + why.Detail
	return reason.Notices{why.As(reason.Warning)}
}

// withErasure adds the compaction that erases to the other work. It comes first, unless new rows have had no turn since the last one.
func (p *planner) withErasure(compactions, indexing []Task) []Task {
	e := p.status.Erasure
	if e.Unwritten == 0 {
		return slices.Concat(compactions, indexing)
	}
	c := Task{
		Mutation: mutation.Compact, Text: "rewrite the fragments and indexes that have removed values",
		Reason: "the rule erases them within " + p.Rule.EraseWithin.InDays(),
		At:     times.MillisOf(max(e.Unwritten, e.Since).Time().Add(p.Rule.RewriteAfter())), Options: job.Options{Erase: true},
	}
	c.spared = p.sparedIndexes(nil)
	switch {
	case c.Due(p.Now) && slices.ContainsFunc(indexing, p.waitedForErasure):
		return slices.Concat(indexing, []Task{c}, compactions)
	case !c.Due(p.Now):
		return slices.Concat(compactions, []Task{c}, indexing)
	}
	return slices.Concat([]Task{c}, compactions, indexing)
}

// waitedForErasure reports whether a task would index new rows now, for the first time since an erasure was tried.
func (p *planner) waitedForErasure(c Task) bool {
	return c.Mutation == mutation.Optimize && p.index(c.Index).OptimizedAt < p.status.Erasure.TriedAt && p.beginsNow(c)
}

// retryAt is when a backoff ends for a task. A failed erasure does not sit out a deadline that it can still meet.
func (p *planner) retryAt(b job.Backoff, c Task) time.Time {
	tried := b.TriedAt.Time()
	if FailedItsTest(b.Mutation, b.Code) && b.Index != "" { // each try includes a rebuild
		return tried.Add(job.LongestBackoff)
	}
	if p.mayNeedCure(b) {
		return times.Earlier(b.RetryAt.Time(), tried.Add(p.Rule.MaxLag()))
	}
	if b.Postponed() { // to look again costs little, and a long backoff would miss the writer's pauses
		b.RetryAt = min(b.RetryAt, times.MillisOf(tried.Add(time.Duration(min(b.Failures, postponements))*p.interval())))
	}
	if !c.Options.Erase || b.Cause != job.CauseFailed || !tried.Before(p.due()) {
		return b.RetryAt.Time()
	}
	return times.Earlier(b.RetryAt.Time(), tried.Add(p.Rule.Reserve()/triesInReserve))
}

// erasing has the cleanup of a plan erase, and adds one or brings it forward where the deadline needs that.
func (p *planner) erasing(cleanups []Task) []Task {
	if p.Rule.EraseWithin == 0 || p.novelty.Code != "" { // an unreadable index may hold any value
		return cleanups
	}
	keep := p.retention()
	c := Task{
		Mutation: mutation.Cleanup, Text: "remove versions older than " + keep.InDays(), Options: job.Options{OlderThan: keep},
		Reason: "the rule erases removed values within " + p.Rule.EraseWithin.InDays(), At: times.MillisOf(p.nextErasingCleanup(keep)),
	}
	if len(cleanups) > 0 && cleanups[0].At <= c.At {
		c = cleanups[0]
	}
	c.Options.Erase = true
	if time.Duration(keep) < liveness.OrphanAge { // the files of a lost compaction must not outlast the versions
		c.Options.OrphanAge = max(keep, times.Duration(times.Day))
	}
	return []Task{c}
}

func (p *planner) nextErasingCleanup(keep times.Duration) time.Time {
	e := p.status.Erasure
	checked := e.CheckedAt.Time()
	if e.Unerased == 0 && e.Unchecked == 0 { // a branch can change while its table does not
		return checked.Add(p.Rule.RewriteAfter())
	}
	next := p.paced(checked, rule.CleanupEvery(keep))
	if due := p.due(); e.Unerased != e.Unwritten && checked.Before(due) { // a write in flight may be all that holds the removal
		next = times.Earlier(next, checked.Add(max(due.Sub(checked)/2, p.Rule.Reserve()/triesInReserve)))
	}
	if released := e.RewrittenAt.Time().Add(time.Duration(keep) + time.Second); e.RewrittenAt != 0 && checked.Before(released) {
		return times.Earlier(next, released)
	}
	return next
}
