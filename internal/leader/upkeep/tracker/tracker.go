// Package tracker is the reconciler: whatever happens to a table only puts it into a queue, and what to do then follows
// from its manifest and the journal. Its memory holds the busy tables. The others come from package idle for a poll or for
// their work, and go back after it.
//
//	policy.go    follows changed rules, catalogs, settings and holds
//	journal.go   follows the ends of jobs
//	found.go     takes in what listings find
//	notices.go   takes in what writers, stores and people say of tables
//	polling.go   polls the tables in memory
//	ordering.go  hands due tasks to the scheduler, and submits what it orders
//	loading.go   brings tables from the inventory into memory
//	saving.go    writes their entries, and lets them go
//	catchup.go   does all that is pending in a folder, for `lancemaster run`
//	snapshot.go  what reports are made from
//
// Each catalog has its own queues, so that a store that hangs holds up no other.
package tracker

import (
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/background"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/idle"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/policy"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/scheduler"
	"github.com/lancemaster/lancemaster/internal/leader/upkeep/visit"
)

// Limits bound what a tracker keeps in memory. Tests make them small.
type Limits struct {
	// Quiet tables stay in memory while there are no more tables than this, which spares a small fleet the inventory's lists.
	Quiet int
	// Busy ones stay up to this number. Beyond it only those stay that have a job or a catch-up, or wait for a worker.
	Busy int
	// Waiting is how many tables of one catalog may wait in memory for each kind of slot.
	Waiting int
	// Loading is how many tables of one catalog may wait in memory for a poll, in each of its background lanes.
	Loading int
}

// DefaultLimits keep a leader within about 200 MB for its tables.
var DefaultLimits = Limits{Quiet: 1000, Busy: 20_000, Waiting: 1000, Loading: 512}

// Folders is what a tracker asks of package discovery. Its methods do not block, and never call the tracker.
type Folders interface {
	Adopt(p, was policy.Policy)
	ListAgain(folder string)
	ListOnce(folder job.Target)
	Noticed(folder job.Target)
	Doubt(locator string)
	Recheck(catalog, place string)
	Listing(folder string) bool
}

// Tracker is the reconciler of one term.
type Tracker struct {
	env     *visit.Env
	loop    *visit.Loop
	term    *background.Group
	limits  Limits
	folders Folders

	adopter, orderer, loader, writer background.Signal
	writing                          chan struct{} // is full while a batch is on its way to the journal

	mu        sync.Mutex // comes before the locks of discovery and of the state
	policy    policy.Policy
	tables    map[string]*table        // those in memory, by locator
	byPlace   map[string]*table        // those of them whose place is not their locator
	catalogs  map[string]*catalogQueue // that have or had tables
	absent    int
	idle      *idle.Store // nil: there is no inventory, so all tables stay in memory
	writeAt   time.Time   // when the pending entries are due to be written, or zero
	scheduler *scheduler.Scheduler
	catchUps  catchUps
}

// New returns a tracker that is not started.
func New(env *visit.Env, loop *visit.Loop, term *background.Group, limits Limits) *Tracker {
	return &Tracker{
		env: env, loop: loop, term: term, limits: limits,
		adopter: background.NewSignal(), orderer: background.NewSignal(), loader: background.NewSignal(), writer: background.NewSignal(),
		tables: map[string]*table{}, byPlace: map[string]*table{}, catalogs: map[string]*catalogQueue{},
		scheduler: scheduler.New(env.Heartbeats), catchUps: catchUps{}, writing: make(chan struct{}, 1),
	}
}

// Use names the discovery, which in turn needs the tracker. It must be called before Start.
func (k *Tracker) Use(folders Folders) { k.folders = folders }

// Start begins the work. publish must have the journal's changes passed to Applied. It is called before the state is read, so
// that none is missed, and whoever then asks waits until the tables of the inventory are known.
func (k *Tracker) Start(publish func()) {
	k.mu.Lock()
	publish()
	k.adopt(k.env.Now())
	k.mu.Unlock()
	k.term.Loop(k.adopter, k.locked(k.adopt))
	k.term.Loop(k.orderer, k.locked(k.order))
	if !k.env.OnDemand {
		k.term.Loop(k.loader, k.locked(k.loadDue))
		k.term.Loop(k.writer, k.writeDue)
	}
}

// locked returns a step that holds the lock. It must wait for nothing.
func (k *Tracker) locked(step func(now time.Time) (next time.Time)) func() time.Time {
	return func() time.Time {
		k.mu.Lock()
		defer k.mu.Unlock()
		return step(k.env.Now())
	}
}

// Count is how many tables there are under rules, in memory or not.
func (k *Tracker) Count() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.count()
}

func (k *Tracker) count() int {
	if k.idle == nil {
		return len(k.tables)
	}
	return len(k.tables) + k.idle.Count()
}
