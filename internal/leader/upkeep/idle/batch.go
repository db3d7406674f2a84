package idle

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

const (
	// batchBytes keeps a command well below the journal's limit.
	batchBytes = 384 << 10
	// How far the polls are is stored this often: a new leader repeats those since. While all tables are in memory, that is cheap.
	progressEvery, progressInMemory = time.Minute, time.Hour
)

// Batch is one command's worth of what the journal does not have yet.
type Batch struct {
	Command job.UpdateInventory
	// IsPartial says that not all that was pending has found room in it.
	IsPartial bool

	entries map[string]*inventory.Entry
}

// IsEmpty reports whether there is nothing to write.
func (b Batch) IsEmpty() bool {
	return len(b.entries)+len(b.Command.Polled)+len(b.Command.Cursors) == 0
}

// Pending counts the entries and cursors that wait to be written.
func (s *Store) Pending() int { return len(s.pending) + len(s.cursors) }

// IsPending reports whether the entry of a table waits to be written.
func (s *Store) IsPending(locator string) bool {
	_, pending := s.pending[locator]
	return pending
}

// NextBatch returns what to write next. oldestTurn has the earliest one of each group whose poll has not ended.
func (s *Store) NextBatch(oldestTurn map[inventory.GroupID]time.Time) Batch {
	b := Batch{entries: map[string]*inventory.Entry{}}
	c := &b.Command
	size := 0
	for _, locator := range slices.Sorted(maps.Keys(s.pending)) { // neighbours share their blocks in the state file
		if len(b.entries) == inventory.MaxBatch || size >= batchBytes {
			b.IsPartial = true
			return b
		}
		e := s.pending[locator]
		b.entries[locator] = e
		size += sizeOf(locator, e)
		if e == nil {
			c.Remove = append(c.Remove, locator)
		} else {
			c.Put = append(c.Put, *e)
		}
	}
	if folders := slices.Sorted(maps.Keys(s.cursors)); len(folders) > 0 { // one may be as large as a batch
		c.Cursors = []inventory.Cursor{s.cursors[folders[0]]}
		b.IsPartial = len(folders) > 1
	}
	for _, g := range s.groups {
		polled := g.nextPoll - 1
		if turn, open := oldestTurn[g.ID]; open {
			polled = min(polled, times.MillisOf(turn)-1)
		}
		every := progressInMemory
		if g.Tables > 0 {
			every = progressEvery
		}
		if !g.Outdated && polled.Time().Sub(g.PolledAt.Time()) >= every && len(c.Polled) < inventory.MaxBatch {
			c.Polled = append(c.Polled, inventory.Progress{Group: g.ID, PolledAt: polled})
		}
	}
	return b
}

// sizeOf is about how many bytes an entry, or its removal, takes in a command.
func sizeOf(locator string, e *inventory.Entry) int {
	if e == nil {
		return len(locator)
	}
	const perItem = 64
	return len(locator) + len(e.Store) + len(e.Name) + len(e.Alias) + len(e.Rule) + len(e.Seen) + perItem*(2+len(e.Counts)+len(e.Ranks))
}

// Written takes in that the journal has a batch. What has changed again meanwhile stays pending.
func (s *Store) Written(b Batch) {
	for locator, e := range b.entries {
		if again, pending := s.pending[locator]; !pending || again != e {
			continue
		}
		delete(s.pending, locator)
		if e != nil && !s.loaded(locator) {
			s.groups[e.Group].rewind(e)
		}
	}
	for _, c := range b.Command.Cursors {
		if reflect.DeepEqual(s.cursors[c.Folder], c) {
			delete(s.cursors, c.Folder)
		}
	}
	for _, p := range b.Command.Polled {
		s.groups[p.Group].PolledAt = p.PolledAt
	}
	maps.DeleteFunc(s.groups, func(_ inventory.GroupID, g *Group) bool { return g.Outdated && g.Tables == 0 })
}
