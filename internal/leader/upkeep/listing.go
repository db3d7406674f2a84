package upkeep

import (
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// listing is a folder in which tables are looked for.
type listing struct {
	at       time.Time
	began    time.Time // the last time
	repeats  bool      // it is the folder of a rule; others are listed once, after a change
	busy     bool
	complete bool  // the last time
	requests int64 // that the last time took
	skipped  []report.Skipped
	failure  reason.Reason // of the last time

	succeeded bool // at least once
	empty     bool // the last time, it had no table, or was missing below the root
	hadTables bool // also by the journal
	outages   int  // times in a row that it failed without finding anything
}

// noteListing keeps how a listing has ended. One that an outage has cut short is cheap, so it is repeated soon. Once it
// succeeds, the folder's tables need not wait out their own backoffs.
func (r *run) noteListing(folder job.Target, l *listing, found int, err error) {
	now := r.cfg.Now()
	l.failure = reason.Reason{}
	if err != nil {
		l.failure = report.ReasonOf(err)
	}
	answered := err == nil || lance.Deleted(err) && folder.Locator != r.places.catalog(folder.Catalog).Root
	l.empty = answered && found == 0
	l.hadTables = l.hadTables || found > 0
	if !answered && found == 0 && !r.cfg.OnDemand {
		if l.outages < outageTries {
			l.at = times.Earlier(l.at, now.Add(min(soonestPoll<<l.outages, outagePause)))
		}
		l.outages++
		return
	}
	if l.outages > 0 {
		for _, t := range r.tablesIn(folder.Locator, r.places) {
			if t.unreachable {
				r.pollBy(t, now)
			}
		}
	}
	l.succeeded = l.succeeded || answered
	l.outages = 0
}

// trouble says what is wrong with the folder, or nothing. A rule may wait for its first table, and a single one may be
// deleted. But a folder that has lost all of its tables is most likely not mounted.
func (l *listing) trouble(folder string) reason.Reason {
	switch {
	case !l.empty:
		return l.failure
	case l.hadTables && !strings.HasSuffix(folder, lance.Suffix):
		return reason.TablesVanished.With("all tables have vanished from " + folder)
	}
	return reason.Reason{}
}
