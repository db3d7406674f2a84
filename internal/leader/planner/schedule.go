package planner

import (
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// attention is after how many failures in a row a person is asked to look.
const attention = 3

// judge stops a task that must not be done, and schedules any other.
func (p *planner) judge(c *Task) {
	kind := c.Mutation
	if kind == mutation.Drop {
		kind = mutation.Replace
	}
	if !p.Rule.Allows(kind) {
		c.State = Suspended
		c.WaitFor(reason.RuleForbids.With("the rule says never " + strings.ToLower(kind.String())))
		return
	}
	p.leaveAlone(c)
	if !c.State.Stopped() {
		p.check(c)
	}
	if c.State.Stopped() {
		c.At = times.MillisOf(p.Now)
	} else {
		p.schedule(c)
	}
}

// schedule puts a task off while it backs off, until the hours of the rule, and while deletions are paused.
func (p *planner) schedule(c *Task) {
	c.At = max(c.At, times.MillisOf(p.Now))
	for _, b := range p.status.Backoffs {
		if b.Cause != job.CausePreempted && !p.appliesTo(b, *c) {
			continue
		}
		c.TriedAt = max(c.TriedAt, b.TriedAt)
		if b.Declined() && c.build != nil {
			p.decline(c, b)
			return
		}
		if b.Cause == job.CauseRejected {
			c.At = times.MillisOf(p.Now)
			why := reason.IndexRejected.With(b.Why().Text() + "; it is tried again when the rule or half of the rows have changed")
			c.Escalate(why.Then(b.Why().Step))
			return
		}
		if b.TriedAt.Time().Before(p.CatchUp) && (worthRetrying(b) || p.mayNeedCure(b)) {
			continue
		}
		c.notBefore(p.retryAt(b, *c), b.Why())
		c.noteFailures(b, p.Now)
	}
	if !c.AnyHour {
		c.notBefore(p.Rule.Opens(c.At.Time()), reason.OutsideHours.With("work may begin only in the hours "+p.Rule.HoursText()))
	}
	if c.Due(p.Now) {
		c.waitUnlessRefused(reason.Reason{})
	}
	c.asked = p.Asked.Covers(p.Rule, c.Mutation, c.Options.Erase)
	if !c.asked && p.DeletionPause.Stops(job.ActorSystem, c.Mutation, c.Options.Erase) {
		c.Suspend(reason.DeletionsHeld.With(""))
	}
}

// noteFailures gives a task the state that its backoff calls for. A later interval is not the reason then.
func (c *Task) noteFailures(b job.Backoff, now time.Time) {
	state := Retrying
	switch {
	case c.noTypeIsSafe(b) || b.Code == reason.ExposesBug || FailedItsTest(b.Mutation, b.Code):
		if c.Due(now) { // the next try may end otherwise
			state = Scheduled
		}
	case needsPerson(b):
		state = Failing
	case !keepsFailing(b) && !hasMetError(b):
		return
	}
	if c.State != Failing {
		c.State = state
	}
	c.WaitFor(b.Why())
}

// worthRetrying reports whether a catch-up ignores a backoff, since its cause may be gone. A refusal costs little to repeat,
// except that of a build, which may come at its end. Each run may have another --job-memory.
func worthRetrying(b job.Backoff) bool {
	lasts := b.Code == reason.ExposesBug || FailedItsTest(b.Mutation, b.Code)
	if lasts && b.Index != "" { // it lasts for days; that of a job on all indexes delays others, too
		return false
	}
	cheap := b.Outcome == job.OutcomeRefused && !b.Mutation.Builds() || b.Postponed()
	return b.Cause != job.CauseCancelled && (b.Failures < attention || cheap || b.OutOfMemory)
}

// mayNeedCure reports whether the application has written since an optimize was refused for its bug. That write may have
// set the bug off, and only a worker can tell, whose optimize is then the cure.
func (p *planner) mayNeedCure(b job.Backoff) bool {
	return b.Mutation == mutation.Optimize && b.Code == reason.ExposesBug && p.appWrote().After(b.TriedAt.Time())
}

// needsPerson reports whether retries are unlikely to end a backoff.
func needsPerson(b job.Backoff) bool {
	if b.Cause != job.CauseFailed {
		return b.Cause == job.CausePermanent
	}
	// A compaction loses for as long as others write, which is no fault unless a deadline depends on it.
	mayHaveLost := b.Mutation == mutation.Compact && !b.Erasure && (b.Outcome == job.OutcomeConflict || b.Outcome == "" && !b.OutOfMemory)
	yields := b.Postponed() && !b.Erasure
	return b.Outcome == job.OutcomeRefused || b.Code == reason.LastingError || keepsFailing(b) && !mayHaveLost && !yields
}

func keepsFailing(b job.Backoff) bool { return b.Cause == job.CauseFailed && b.Failures >= attention }

// hasMetError reports whether the last job has spent its attempts on an error, rather than lost to a writer or an outage.
func hasMetError(b job.Backoff) bool {
	return b.Cause == job.CauseFailed && b.Outcome == job.OutcomeFailed
}

// appliesTo reports whether a backoff is about a task. That of a job on all indexes is about each, until it was tried alone.
func (p *planner) appliesTo(b job.Backoff, c Task) bool {
	if b.Mutation != c.Mutation || b.Index != "" || c.Index == "" {
		return b.SameTask(job.BackoffFor(c.Mutation, c.Index, c.Options, job.CurrentLevel))
	}
	return max(p.index(c.Index).OptimizedAt, p.status.Backoff(c.Mutation, c.Index).TriedAt) <= b.TriedAt
}

// withoutSpentBackoffs drops the backoffs that have expired and apply to no task. If there are none, it returns p itself.
func (p *planner) withoutSpentBackoffs(tasks []Task) *planner {
	isSpent := func(b job.Backoff) bool {
		return b.RetryAt <= times.MillisOf(p.Now) && b.Cause != job.CauseRejected &&
			(b.Cause == job.CausePreempted || !slices.ContainsFunc(tasks, func(c Task) bool { return p.appliesTo(b, c) }))
	}
	if !slices.ContainsFunc(p.status.Backoffs, isSpent) {
		return p
	}
	next := *p
	next.table = p.withOwnStatus()
	next.status.Backoffs = slices.DeleteFunc(next.status.Backoffs, isSpent)
	return &next
}
