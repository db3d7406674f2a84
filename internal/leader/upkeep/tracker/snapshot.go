package tracker

import (
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// Snapshot is all that the tracker knows at one moment. It stays as it is, so reports need no lock.
type Snapshot struct {
	Now    time.Time
	Policy policy.Policy
	// Tables are those in memory that are known to exist, and Absent the locators of the others.
	Tables []Table
	Absent []string
	// Idle has the tables that are not in memory.
	Idle idle.View
	// Started is when a job was last submitted.
	Started time.Time

	byLocator func() map[string]*Table
}

// Table is one of a snapshot.
type Table struct {
	*visit.Table
	Catalog     string
	NextPoll    time.Time      // it may be past; zero: not known
	Wanted      []planner.Task // see [scheduler.Ticket.Wanted]
	Unreachable bool
	Progress    report.Progress // only in the snapshot of a catch-up
}

// Snapshot takes time in proportion to the tables in memory.
func (k *Tracker) Snapshot() *Snapshot {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.snapshot(nil)
}

// snapshot notes the progress of a catch-up, which may be nil.
func (k *Tracker) snapshot(c *catchUp) *Snapshot {
	s := &Snapshot{Now: k.env.Now(), Policy: k.policy, Tables: make([]Table, 0, len(k.tables)), Started: k.scheduler.Started()}
	for _, t := range k.tables {
		if t.absent {
			s.Absent = append(s.Absent, t.Locator)
			continue
		}
		shown := t.shown(s.Now)
		if c != nil {
			shown.Progress = c.progress(t)
		}
		s.Tables = append(s.Tables, shown)
	}
	s.byLocator = sync.OnceValue(func() map[string]*Table {
		all := make(map[string]*Table, len(s.Tables)+len(s.Absent))
		for i := range s.Tables {
			all[s.Tables[i].Locator] = &s.Tables[i]
		}
		for _, locator := range s.Absent {
			all[locator] = nil
		}
		return all
	})
	if k.idle != nil && k.idle.Count() > 0 {
		s.Idle = k.idle.Snapshot(func(locator string) bool {
			_, loaded := s.byLocator()[locator]
			return loaded
		})
	}
	return s
}

func (t *table) shown(now time.Time) Table {
	shown := Table{Table: t.known(), Catalog: t.catalog.name, NextPoll: t.pollAt, Wanted: t.ticket.Wanted(), Unreachable: t.unreachable}
	if t.pollAt.Equal(background.Never) { // it is being polled
		shown.NextPoll = now
	}
	return shown
}

// Count is how many tables there are.
func (s *Snapshot) Count() int {
	n := len(s.Tables)
	for _, g := range s.Idle.Groups {
		n += int(g.Tables)
	}
	return n
}

// Table returns one that is in memory or not.
func (s *Snapshot) Table(locator string) (_ Table, found bool) {
	if t := s.byLocator()[locator]; t != nil {
		return *t, true
	}
	return idleTable(&s.Idle, locator, s.Now)
}

// Table is [Snapshot.Table] without the cost of a snapshot.
func (k *Tracker) Table(locator string) (_ Table, found bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if t := k.tables[locator]; t != nil {
		return t.shown(k.env.Now()), true
	}
	if k.idle == nil || k.idle.Count() == 0 {
		return Table{}, false
	}
	stored := k.idle.Snapshot(func(string) bool { return false })
	return idleTable(&stored, locator, k.env.Now())
}

func idleTable(stored *idle.View, locator string, now time.Time) (_ Table, found bool) {
	known, period := stored.Table(locator)
	if known == nil {
		return Table{}, false
	}
	catalog, _, _ := strings.Cut(known.Name, "/")
	next := times.Earlier(pace.NextTurn(locator, period, now), visit.NextTask(&known.Outlook, now))
	return Table{Table: known, Catalog: catalog, NextPoll: next}, true
}
