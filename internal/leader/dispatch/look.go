package dispatch

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// state is what one round looks at. The records are immutable; all lists but waiting are in ascending order of their ids.
type state struct {
	settings   settings.Settings
	holds      job.Rulebook // has only the holds on tables
	open       []*job.Record
	waiting    []*job.Record // to be sent, in this order
	running    []*job.Record
	inSlots    []*job.Record // a slot, in any state
	refreshing []*job.Record
	backends   []*job.Backend
	catalogs   map[string]*catalog.Catalog // of the waiting and refreshing
}

// look reads the open jobs, and no history.
func (r *run) look() *state {
	r.mu.Lock()
	r.justReserved = nil
	maps.DeleteFunc(r.attempting, func(_ job.ID, atWork bool) bool { return !atWork })
	r.mu.Unlock()
	s := &state{catalogs: make(map[string]*catalog.Catalog)}
	r.d.cfg.Reader.Read(func(live *job.Live) {
		s.settings, s.backends, s.open = live.Settings(), live.Backends(), live.Jobs()
		if leases := live.Cluster().Holds; len(leases) > 0 {
			s.holds = job.Rulebook{Catalogs: live.Catalogs(), Holds: leases}
		}
		s.running, s.inSlots = make([]*job.Record, 0, len(s.open)), make([]*job.Record, 0, len(s.open))
		for _, rec := range s.open {
			s.sort(rec, live)
		}
	})
	slices.SortStableFunc(s.waiting, func(a, b *job.Record) int { return rank(a) - rank(b) })
	r.mu.Lock()
	r.rpcTimeout = max(r.rpcTimeout, s.settings.RPCTimeout)
	r.mu.Unlock()
	return s
}

// rank puts the jobs of people before maintenance. Within each, stalled jobs go last: many slow failures on one store
// would take every slot.
func rank(rec *job.Record) (n int) {
	if rec.Creator == job.ActorSystem {
		n += 2
	}
	if rec.Stalled() {
		n++
	}
	return n
}

// sort puts a record into the lists it belongs to.
func (s *state) sort(rec *job.Record, live *job.Live) {
	if rec.HoldsSlot() {
		s.inSlots = append(s.inSlots, rec)
	}
	if rec.State == job.StateRunning {
		s.running = append(s.running, rec)
	}
	switch {
	case rec.Waiting():
		s.waiting = append(s.waiting, rec)
	case owesRefresh(rec):
		s.refreshing = append(s.refreshing, rec)
	default:
		return
	}
	name := rec.Target.Catalog
	if _, known := s.catalogs[name]; !known {
		s.catalogs[name] = live.Catalog(name)
	}
}

// hasSlot reports whether a job is seen to hold a slot.
func (s *state) hasSlot(id job.ID) bool { return find(s.inSlots, id) != nil }

// find returns a job from a list in ascending order, or nil.
func find(list []*job.Record, id job.ID) *job.Record {
	if i, found := slices.BinarySearchFunc(list, id, func(r *job.Record, id job.ID) int { return cmp.Compare(r.ID, id) }); found {
		return list[i]
	}
	return nil
}
