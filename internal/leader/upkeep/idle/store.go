// Package idle keeps the tables that are not in the leader's memory. They are entries of the journal's inventory, which it
// writes lazily and in batches. It says which of them have their turn for a poll or for work, and has their running totals.
package idle

import (
	"cmp"
	"encoding/json/v2"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/pace"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// State is what is read of the replicated state.
type State interface {
	ReadInventory(func(inventory.Reader) error) error
}

// Store is the leader's side of the inventory. It knows the totals of the tables that are not in memory, and buffers the
// entries that the journal does not have yet. It is not safe for concurrent use.
type Store struct {
	View
	groups  map[inventory.GroupID]*Group
	digests map[digestKey]inventory.GroupID
	count   int
	cursors map[string]inventory.Cursor // to be written
}

// Group is the tables of one rule that were planned alike. Its totals leave out those in memory.
type Group struct {
	inventory.Group
	// Outdated says that their rule, their catalog or the settings have changed since.
	Outdated bool
	Local    bool
	// Period is the time between two polls of each, and Stretched says that the budget allows none as short as the rule wants.
	Period    time.Duration
	Stretched bool

	nextPoll times.Millis // the first moment whose turns are still to come
	// After a delay of a whole period, one round makes up for all. It ends at roundEnd, and the polls go on from resumeAt.
	roundEnd, resumeAt times.Millis
	taken              map[string]place // by list
}

// Open reads the totals. loaded tells which tables are in memory; of those that are already, the caller must Take the entries.
func Open(state State, log *slog.Logger, loaded func(locator string) bool, now time.Time) (*Store, error) {
	s := &Store{
		View:   View{state: state, log: log, loaded: loaded, pending: map[string]*inventory.Entry{}},
		groups: map[inventory.GroupID]*Group{}, digests: map[digestKey]inventory.GroupID{}, cursors: map[string]inventory.Cursor{},
	}
	return s, state.ReadInventory(func(r inventory.Reader) error {
		stored, err := r.InventoryGroups()
		for _, g := range stored {
			s.groups[g.ID] = &Group{Group: g, nextPoll: min(cmp.Or(g.PolledAt, times.MillisOf(now)), times.MillisOf(now)) + 1, taken: map[string]place{}}
			s.count += int(g.Tables)
		}
		return err
	})
}

// Count is how many tables are not in memory.
func (s *Store) Count() int { return s.count }

type digestKey struct {
	rule    *rule.Rule
	catalog string
}

// GroupFor returns the group of the tables that are planned now under a rule.
func (s *Store) GroupFor(r *rule.Rule, catalog string) inventory.GroupID {
	key := digestKey{r, catalog}
	if s.digests[key] == 0 {
		written, _ := json.Marshal(r, json.Deterministic(true)) // it has come from the journal
		basis := fmt.Sprint(visit.SavedFormat, string(written), catalog, int64(s.policy.Catalog(catalog).UpdatedAt), s.policy.Planning())
		s.digests[key] = inventory.GroupID(max(xxhash.Sum64String(basis), 1))
	}
	return s.digests[key]
}

// Adopt takes in the policy in force, and the number of all tables.
func (s *Store) Adopt(p policy.Policy, tables int) {
	if !p.SamePlaces(s.policy) || p.Planning() != s.policy.Planning() {
		clear(s.digests)
		for _, g := range s.groups {
			clear(g.taken)
		}
	}
	s.policy = p
	s.tables = tables
	s.pace()
}

// pace sets the periods. If the budget is short, the largest groups give way first.
func (s *Store) pace() {
	rate := pace.Rate(s.policy.Settings, s.tables)
	remote := 0
	for _, g := range slices.SortedFunc(maps.Values(s.groups), func(a, b *Group) int { return cmp.Compare(a.Tables, b.Tables) }) {
		r := s.policy.Rule(g.Rule)
		g.Outdated = r == nil || s.GroupFor(r, g.Catalog) != g.ID
		g.Local = pace.Local(s.policy.Catalog(g.Catalog).Root)
		wanted := max(pace.Longest(cmp.Or(r, &rule.Rule{}), s.policy.Settings, g.Local, s.tables), time.Second)
		g.Period = wanted
		if !g.Local {
			remote += int(g.Tables)
			g.Period += pace.Round(remote, rate).Truncate(wanted) // a multiple, so that it seldom changes
		}
		g.Stretched = g.Period > wanted
	}
}

// SlowPolls reports whether a change that no notice tells of may be found later than its rule allows.
func (s *Store) SlowPolls() bool {
	for _, g := range s.groups {
		if g.Stretched {
			return true
		}
	}
	return s.policy.Settings.UpkeepNotices
}

// Take counts a table out that is brought into memory, and returns what is known of it. That is nil if it has no rule.
func (s *Store) Take(e *inventory.Entry) *visit.Table {
	s.count--
	g := s.groups[e.Group]
	g.Add(e, -1)
	return s.restore(e, g)
}

// Leave counts a table in that leaves memory, or is new. Its entry must have been Put.
func (s *Store) Leave(e *inventory.Entry) {
	s.count++
	g := s.groups[e.Group]
	g.Add(e, 1)
	g.rewind(e)
}

// Put stores the entry of a table, unless the old one says the same. It returns the one that counts, or nil if the
// journal cannot hold it.
func (s *Store) Put(e, old *inventory.Entry, now time.Time) *inventory.Entry {
	isSame := old != nil && alike(*e, *old, times.MillisOf(now))
	if !isSame && !fits(job.UpdateInventory{Put: []inventory.Entry{*e}}) {
		return nil
	}
	if s.groups[e.Group] == nil {
		s.groups[e.Group] = &Group{Group: inventory.GroupOf(e), nextPoll: times.MillisOf(now) + 1, taken: map[string]place{}}
		s.pace()
	}
	if isSame {
		return old
	}
	s.pending[e.Locator] = e
	return e
}

// fits reports whether the journal takes a command. One item that it does not take would hold up all others for ever.
func fits(c job.UpdateInventory) bool {
	_, err := journal.Encode(c)
	return err == nil
}

// alike reports whether two entries differ only in when their table was read.
func alike(a, b inventory.Entry, now times.Millis) bool {
	for _, e := range []*inventory.Entry{&a, &b} {
		e.ReadAt = min(e.ReadAt, 1)
		for _, at := range []*times.Millis{&e.DueAt, &e.BuildAt} {
			if *at != 0 {
				*at = max(*at, now)
			}
		}
	}
	return reflect.DeepEqual(a, b)
}

// Remove forgets a table that is in memory.
func (s *Store) Remove(locator string) {
	if fits(job.UpdateInventory{Remove: []string{locator}}) {
		s.pending[locator] = nil
	}
}

// SetCursor stores how far a listing is. It is written after the entries that were put before.
func (s *Store) SetCursor(c inventory.Cursor) {
	if fits(job.UpdateInventory{Cursors: []inventory.Cursor{c}}) {
		s.cursors[c.Folder] = c
	}
}

// Snapshot returns a view that stays as it is, and so needs no lock. loaded has the tables that are in memory now.
func (s *Store) Snapshot(loaded func(locator string) bool) View {
	v := s.View
	v.loaded = loaded
	v.pending = maps.Clone(s.pending)
	for _, g := range s.groups {
		if g.Tables > 0 {
			v.Groups = append(v.Groups, *g)
		}
	}
	return v
}
