package planner

import (
	"cmp"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// cleanup removes old versions once a day, if there can be some. It is overdue when it has missed a turn.
func (p *planner) cleanup() (list []Chore, overdue bool) {
	keep := max(p.Rule.Keeps(), job.LeastRetention(p.Level, p.Settings))
	last := p.last(mutation.Cleanup)
	cleaned := cmp.Or(p.status.CleanedBefore.Time(), last.Add(-time.Duration(keep)))
	// The last cleanup may have kept versions for open handles, which the rule has released since.
	released := p.Rule.FreshHandles && !last.IsZero() && p.Rule.UpdatedAt.Time().After(last)
	cleanedUp := !last.IsZero() && p.Written.Before(cleaned) && !released
	if !p.Rule.Allows(mutation.Cleanup) || p.Manifest.Version <= 1 || p.OnlyVersion || cleanedUp {
		return nil, false
	}
	every := min(24*time.Hour, time.Duration(keep))
	c := Chore{
		Mutation: mutation.Cleanup, Text: "remove versions older than " + keep.InDays(), Reason: "the rule keeps versions for " + keep.InDays(),
		OlderThan: keep,
	}
	switch {
	case released:
		c.At = p.Rule.UpdatedAt
	case !last.IsZero() && last.Add(every/2).Before(p.CatchUp): // or a daily run would miss every other turn
		c.At = times.MillisOf(times.Earlier(last.Add(every), p.CatchUp))
	case !last.IsZero():
		c.At = times.MillisOf(last.Add(every))
	case !p.FirstWritten.IsZero():
		c.At = times.MillisOf(p.FirstWritten.Add(time.Duration(keep)))
	}
	c.notBefore(p.Record.CleanupFrom(p.Rule, times.MillisOf(cmp.Or(p.Retained, p.Now))).Time(), "a table's first cleanup waits a day")
	return []Chore{c}, c.At != 0 && p.Now.Sub(c.At.Time()) > every
}
