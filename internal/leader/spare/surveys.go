package spare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
)

// To search a catalog for each job would take quadratic time. So the survey of a large one is reused, for a time that grows
// with its tables: beyond cheapSearch for a hint, and beyond smallCatalog where no later search checks it.
const (
	cheapSearch   = 16
	smallCatalog  = 100
	reusePerTable = 250 * time.Millisecond
)

const pausePerTable, longestPause = 500 * time.Microsecond, 100 * time.Millisecond

// freshness says how old a survey may be. With less slack than the cleanup's retention, a clone that the survey lacks is
// safe all the same, if it was made of the version that was the newest then.
type freshness struct {
	asked  time.Time
	slack  time.Duration
	hint   bool // no file is deleted on its word, so it is reused for at least the slack
	urgent bool // a job waits in its slot
}

// survey is the latest search of one catalog.
type survey struct {
	turn  chan struct{} // a lock that can be waited for within a context
	began time.Time
	found discover.Survey
	cost  atomic.Int64                     // of the next one
	known atomic.Pointer[[]discover.Clone] // those of found, for whoever must not wait for the turn
	// tooSlow is when a search for a hint last ran out of time.
	tooSlow atomic.Pointer[time.Time]
}

// pause is how long a search waits before it begins. All that ask meanwhile share it.
func (s *survey) pause(f freshness) time.Duration {
	if f.urgent {
		return 0
	}
	return min(time.Duration(s.found.Tables)*pausePerTable, longestPause)
}

func (s *survey) serves(f freshness) bool {
	reuse := min(f.slack, time.Duration(max(s.found.Tables-smallCatalog, 0))*reusePerTable)
	if f.hint && s.found.Tables > cheapSearch {
		reuse = max(f.slack, time.Duration(s.found.Tables)*reusePerTable)
	}
	if s.found.Doubt != nil {
		reuse = min(reuse, time.Minute)
	}
	return s.began.After(f.asked.Add(-reuse))
}

type surveys struct {
	mu sync.Mutex
	of map[*catalog.Catalog]*survey // a changed catalog is another one
}

// get returns the survey of a catalog, and forgets those of catalogs that are gone.
func (s *surveys) get(c *catalog.Catalog, all []*catalog.Catalog) *survey {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = map[*catalog.Catalog]*survey{}
	}
	if s.of[c] == nil {
		maps.DeleteFunc(s.of, func(old *catalog.Catalog, _ *survey) bool { return !slices.Contains(all, old) })
		s.of[c] = &survey{turn: make(chan struct{}, 1)}
	}
	return s.of[c]
}

// cost estimates that of searching all catalogs again, in tables that are read.
func (s *surveys) cost() (sum int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.of {
		sum += one.cost.Load()
	}
	return sum
}

// known returns the clones that the last searches have found.
func (s *surveys) known() (clones []discover.Clone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.of {
		if found := one.known.Load(); found != nil {
			clones = append(clones, *found...)
		}
	}
	return clones
}

// clones returns the clones in all catalogs. It also fails if something in the table's store cannot be read. Clones in other
// stores are rare, and an outage there should not stop all cleanups.
func (g *Guard) clones(ctx context.Context, table job.Target, fresh freshness) (clones []discover.Clone, err error) {
	var all []*catalog.Catalog
	var own *catalog.Catalog
	g.state.Read(func(l *job.Live) { all, own = l.Catalogs(), l.Catalog(table.Catalog) })
	for _, c := range all {
		if c.Root == "" {
			continue
		}
		found := g.search(ctx, c, g.surveys.get(c, all), fresh)
		if found.Doubt != nil && c.MayShareFiles(own, table.Store, table.Locator) {
			cure := "let the master read it"
			if lance.CodeOf(found.Doubt) == lance.TooNew {
				cure = "upgrade lancemaster"
			}
			err = fmt.Errorf("catalog %s may have a clone of this table in a place that cannot be read: %w; %s, move it out of the catalog, or remove the catalog", c.Name, found.Doubt, cure)
		}
		clones = append(clones, found.Clones...)
	}
	return clones, cmp.Or(ctx.Err(), err)
}

func (g *Guard) search(ctx context.Context, c *catalog.Catalog, s *survey, fresh freshness) discover.Survey {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return discover.Survey{Doubt: ctx.Err()}
	}
	if s.serves(fresh) {
		return s.found
	}
	select {
	case <-time.After(s.pause(fresh)):
	case <-ctx.Done():
		return discover.Survey{Doubt: ctx.Err()}
	}
	began := time.Now()
	found := g.tables.Clones(ctx, c, s.found)
	if found.Doubt != nil {
		found.Clones = withKnown(found.Clones, s.found.Clones)
	}
	if ctx.Err() == nil {
		s.began = began
		s.found = found
		s.known.Store(&found.Clones)
		s.cost.Store(int64(found.Cost()))
	}
	return found
}

// withKnown adds to an incomplete survey the clones that an earlier one found.
func withKnown(found, known []discover.Clone) []discover.Clone {
	for _, old := range known {
		if !slices.ContainsFunc(found, func(c discover.Clone) bool { return c.Locator == old.Locator }) {
			found = append(found, old)
		}
	}
	return found
}
