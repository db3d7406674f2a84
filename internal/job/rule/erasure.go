package rule

import (
	"fmt"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// cleanupTurns are the cleanups within a retention of up to a week. Expired files hold the space budget until the next one.
	cleanupTurns = 7
	// mostReserve is enough to repeat the jobs of an erasure that have failed.
	mostReserve = 3 * times.Day
)

// CleanupTurn is how long expired versions should stay at most under a retention.
func CleanupTurn(keep times.Duration) time.Duration {
	return min(times.Day, time.Duration(keep)/cleanupTurns)
}

// CleanupEvery is the time between two cleanups under a retention. Each one lists all of the table's files.
func CleanupEvery(keep times.Duration) time.Duration {
	return max(CleanupTurn(keep), min(time.Hour, time.Duration(keep)))
}

// RewriteAfter is how long a removed value may stay in the newest version. The later it is rewritten, the more removals one
// rewrite serves; but the old files then stay for the retention.
func (r *Rule) RewriteAfter() time.Duration {
	return time.Duration(r.EraseWithin-r.Keeps()) - r.Reserve()
}

// Reserve is how long before its deadline an erasure is to be done.
func (r *Rule) Reserve() time.Duration {
	return min(time.Duration(r.EraseWithin-r.Keeps())/2, mostReserve)
}

// leastDeadline leaves time for the cleanup that finds a removal, and for the one after the retention. With hours, each
// of them and the rewrite may wait for a day.
func (r *Rule) leastDeadline() times.Duration {
	wait := CleanupEvery(r.Keeps())
	if r.Hours != "" {
		wait += 2 * times.Day
	}
	return r.Keeps() + times.Duration((2*wait + time.Second - 1).Truncate(time.Second))
}

// CheckDeadline refuses a whole rule whose protections could keep a removed value beyond its erase_within.
func (r *Rule) CheckDeadline() *refuse.Refusal {
	if r.EraseWithin == 0 {
		return nil
	}
	cannot := func(why, cure string) *refuse.Refusal {
		message := fmt.Sprintf("the rule for %+q cannot erase within %s: %s", safetext.Clipped(r.Tables), r.EraseWithin.InDays(), why)
		return refuse.With(refuse.CodeInvalid, message, cure+", or give up the deadline with --erase-within ''")
	}
	for _, kind := range []mutation.Kind{mutation.Compact, mutation.Cleanup, mutation.Optimize, mutation.Replace} {
		if slices.Contains(r.Never, kind.String()) {
			return cannot("it "+r.Ban(kind), "take that out of --never")
		}
	}
	if r.KeepVersions == times.Forever {
		return cannot("it "+r.Ban(mutation.Cleanup), "give --keep-versions a duration")
	}
	if least := r.leastDeadline(); r.EraseWithin < least {
		why := "it keeps versions for " + r.Keeps().InDays()
		if r.Hours != "" {
			why += ", and works only in its hours"
		}
		return cannot(why, "allow at least "+least.InDays())
	}
	if !r.FreshHandles {
		return cannot("it keeps the last version that an application wrote, for open handles, and that has the deleted rows",
			"have your applications refresh their handles and add --fresh-handles")
	}
	return nil
}

func (r *Rule) erasesLaterThan(other *Rule) bool {
	return other.EraseWithin != 0 && (r.EraseWithin == 0 || r.EraseWithin > other.EraseWithin)
}
