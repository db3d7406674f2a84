// Package jobtest holds a whole state of lancemaster in memory, for tests. It applies commands to job.Live and keeps
// the history, which Live does not. It is as pure as job itself and imported by tests only.
package jobtest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/inventory"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/settings"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/transition"
)

// State is everything that a state file holds. It is a job.View.
type State struct {
	*job.Live
	// Records are all jobs, open or not.
	Records map[job.ID]*job.Record
	// Events are each job's transitions, oldest first, none dropped.
	Events map[job.ID][]job.Event
	// Changes are the changes of settings, oldest first.
	Changes []job.SettingChange
	// Position is that of the newest command.
	Position job.Position

	requests map[request]job.ID
	stored   map[job.TableKey]*job.TableRecord
	entries  map[string]*inventory.Entry
	groups   map[inventory.GroupID]*inventory.Group
}

type request struct{ creator, id string }

// New returns an empty state, before formation.
func New() *State {
	return &State{
		Live:     job.NewLive(),
		Records:  map[job.ID]*job.Record{},
		Events:   map[job.ID][]job.Event{},
		Position: job.Position{Term: 1},
		requests: map[request]job.ID{},
		stored:   map[job.TableKey]*job.TableRecord{},
		entries:  map[string]*inventory.Entry{},
		groups:   map[inventory.GroupID]*inventory.Group{},
	}
}

// Formed returns a state after a formation with the default settings.
func Formed() *State { return FormedAt(job.CurrentLevel) }

// FormedAt is Formed at a feature level.
func FormedAt(level int32) *State {
	s := New()
	if _, refusal := s.Apply(job.Form{
		Header: job.Header{At: 1, Actor: job.ActorSystem}, ClusterID: 1, Level: level, Settings: settings.LevelDefaults(0, level),
		Members: Members("master-1"),
	}); refusal != nil {
		panic(refusal.Error()) // the defaults form a cluster
	}
	return s
}

// Members makes members of node ids, as a formation or a quarantine brings them.
// Instance id and address follow from the node id.
func Members(nodeIDs ...string) []job.Member {
	members := make([]job.Member, 0, len(nodeIDs))
	for _, id := range nodeIDs {
		members = append(members, job.Member{NodeID: id, InstanceID: "instance-" + id, Address: id + ".example:9010"})
	}
	slices.SortFunc(members, func(a, b job.Member) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return members
}

// Apply applies a command at the next position of the log. A refused command
// takes a position too and changes nothing else.
func (s *State) Apply(c job.Command) (job.Change, *refuse.Refusal) {
	s.Position.Index++
	change, refusal := transition.Apply(s, s.Position, c)
	if refusal == nil {
		s.Write(change)
	}
	return change, refusal
}

// Write takes over a change.
func (s *State) Write(c job.Change) {
	for _, j := range c.Jobs {
		if j.New == nil {
			delete(s.Records, j.Old.ID)
			delete(s.Events, j.Old.ID)
			delete(s.requests, request{j.Old.Creator, j.Old.RequestID})
			continue
		}
		s.Records[j.New.ID] = j.New
		s.Events[j.New.ID] = append(s.Events[j.New.ID], *j.Event)
		if j.New.RequestID != "" {
			s.requests[request{j.New.Creator, j.New.RequestID}] = j.New.ID
		}
	}
	s.Changes = append(s.Changes, c.Settings...)
	for _, stored := range c.Tables {
		if s.stored[stored.Table] = stored.New; stored.New == nil {
			delete(s.stored, stored.Table)
		}
	}
	s.writeInventory(c.Inventory)
	s.Live.Apply(c)
}

func (s *State) writeInventory(c inventory.Change) {
	for _, e := range c.Entries {
		if e.New == nil {
			delete(s.entries, e.Old.Locator)
		} else {
			s.entries[e.New.Locator] = e.New
		}
	}
	for _, g := range c.Groups {
		s.groups[g.ID] = &g
		if g.Tables == 0 {
			delete(s.groups, g.ID)
		}
	}
}

// InventoryEntry returns that of a table, or nil.
func (s *State) InventoryEntry(locator string) *inventory.Entry { return s.entries[locator] }

// InventoryGroup returns a group, or nil.
func (s *State) InventoryGroup(id inventory.GroupID) *inventory.Group { return s.groups[id] }

// Job returns a job, open or not, or nil.
func (s *State) Job(id job.ID) *job.Record { return s.Records[id] }

// Request returns the job that this creator admitted under this request id.
func (s *State) Request(creator, id string) (job.ID, bool) {
	j, ok := s.requests[request{creator, id}]
	return j, ok
}

// TableRecords returns what is known of all tables, by locator.
func (s *State) TableRecords() []*job.TableRecord {
	return slices.SortedFunc(maps.Values(s.stored), func(a, b *job.TableRecord) int { return cmp.Compare(a.Locator, b.Locator) })
}

// TableRecord returns what the journal keeps of a table, or nil.
func (s *State) TableRecord(t job.TableKey) *job.TableRecord { return s.stored[t] }

// Closed lists up to limit jobs that are not open and were closed before a time,
// the one closed longest ago first.
func (s *State) Closed(before times.Millis, limit int) []job.ID {
	closed := []*job.Record{}
	for _, r := range s.All() {
		if !r.Open() && r.ClosedAt < before {
			closed = append(closed, r)
		}
	}
	slices.SortStableFunc(closed, func(a, b *job.Record) int { return cmp.Compare(a.ClosedAt, b.ClosedAt) })
	ids := []job.ID{}
	for _, r := range closed[:min(limit, len(closed))] {
		ids = append(ids, r.ID)
	}
	return ids
}

// All returns every job, ascending.
func (s *State) All() []*job.Record {
	all := make([]*job.Record, 0, len(s.Records))
	//order: sorted below
	for _, r := range s.Records {
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b *job.Record) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Rebuilt returns a Live built from what a state file would hold, as a master does
// when it starts.
func (s *State) Rebuilt() (*job.Live, error) {
	live := job.NewLive()
	live.LoadCluster(s.Cluster())
	for _, v := range s.SettingValues() {
		if err := live.LoadSetting(v); err != nil {
			return nil, fmt.Errorf("setting %s: %w", v.Name, err)
		}
	}
	for _, c := range s.Catalogs() {
		live.LoadCatalog(c)
	}
	for _, b := range s.Backends() {
		live.LoadBackend(b)
	}
	for _, m := range s.Members() {
		live.LoadMember(m)
	}
	for _, t := range s.Tokens() {
		live.LoadToken(t)
	}
	for _, r := range s.Rules() {
		live.LoadRule(r)
	}
	live.LoadObserved(s.Observed())
	for _, r := range s.All() {
		live.LoadJob(r)
	}
	return live, nil
}
