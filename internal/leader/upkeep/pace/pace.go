// Package pace says how often tables are polled, read and audited, and keeps those requests within their budget.
package pace

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/uri"
)

const (
	// SoonestPoll is the least time between two routine polls of a table.
	SoonestPoll = 10 * time.Second
	// LatestPoll is the longest one in an object store, unless the budget or change notices allow fewer polls.
	LatestPoll      = time.Hour
	latestLocalPoll = 30 * time.Second
	// A table is polled after a tenth of the time that it has been quiet, within these bounds and half of its rule's lag.
	quietParts = 10

	// Sweep is how often a manifest is read though no change was seen, since a cleanup may have removed the next version.
	Sweep       = times.Day
	localSweep  = 10 * time.Minute
	latestAudit = 7 * times.Day
	// AuditPace is the time between two audits of any tables in object stores.
	AuditPace = time.Minute

	// Requests to a disk cost only CPU time. So each table adds this much to the time between two polls, and two readings.
	localPollCost, localReadCost = 2 * time.Millisecond, 100 * time.Millisecond
	// PausePerTable is what each table adds to the least time between two polls or listings by a master on demand.
	PausePerTable = 200 * time.Millisecond
)

// Local reports whether a table or a folder is on a disk.
func Local(locator string) bool { return uri.Scheme(locator) == uri.SchemeFile }

// Longest is the time between two polls of a table that has been quiet for long, and is one of so many.
func Longest(r *rule.Rule, s settings.Settings, local bool, tables int) time.Duration {
	switch {
	case local:
		return min(max(latestLocalPoll, steps(tables, localPollCost, latestLocalPoll)), r.MaxLag()/2)
	case s.UpkeepNotices:
		return Sweep
	}
	return min(LatestPoll, r.MaxLag()/2)
}

// Poll is the time between two polls of a table that was last written and created at some times. In an object store, where they
// cost money, it also grows with the time for which the table has been under its rule: no job could follow sooner than the
// interval anyway.
func Poll(r *rule.Rule, s settings.Settings, local bool, written, created, now time.Time) time.Duration {
	pause := now.Sub(written) / quietParts
	most := Longest(r, s, local, 0)
	if !local {
		watched := now.Sub(times.Later(r.UpdatedAt.Time(), created))
		pause = max(pause, min(watched/quietParts, s.UpkeepInterval/2, most/2))
	}
	return min(max(pause, SoonestPoll), most)
}

// Reading is the time between two readings of an unchanged table, which is one of so many.
func Reading(local bool, tables int) time.Duration {
	if local {
		return min(max(steps(tables, localReadCost, localSweep), localSweep), Sweep)
	}
	return Sweep
}

// Audit is the time between two listings of a table's files. In an object store one costs up to five requests.
func Audit(local bool, tables int) time.Duration {
	if local {
		return Reading(local, tables)
	}
	return min(max(steps(tables, AuditPace, Sweep), Sweep), latestAudit)
}

// steps returns the time for some tables in whole steps. So a period seldom changes, which would move all its turns.
func steps(tables int, each, step time.Duration) time.Duration {
	return (time.Duration(tables) * each).Truncate(step)
}

// OnDemand lengthens the pause before a routine poll or listing by a master on demand. A run takes longer with each table, so
// at a fixed pace those would cost quadratic time. A catch-up, a task that becomes due and the end of a job do not wait for them.
func OnDemand(pause time.Duration, tables int) time.Duration {
	return max(pause, time.Duration(tables)*PausePerTable)
}
