package spare

import (
	"context"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// hintTime bounds the wait for a search that only serves plans and reports.
const hintTime = 10 * time.Second

// Search says how current a list of clones has to be. In a catalog of more than a few tables, each kind reuses a search for a day.
type Search uint8

// The kinds of searches.
const (
	LastSearch   Search = iota // whatever is known; nothing is read
	RecentSearch               // of the last minute
	NewSearch
)

// Clones returns those that are known, after a search of the catalogs that may share files with a table. It is for plans and
// reports: nothing is deleted on its word. A catalog that takes too long is left to the cleanups for a day.
func (g *Guard) Clones(ctx context.Context, table job.Target, search Search) []discover.Clone {
	if search == LastSearch {
		return g.surveys.known()
	}
	fresh := freshness{asked: time.Now(), slack: routineReuse, hint: true, urgent: true}
	if search == RecentSearch {
		fresh.asked = fresh.asked.Add(-verifyReuse)
	}
	var all []*catalog.Catalog
	var own *catalog.Catalog
	g.state.Read(func(l *job.Live) {
		all = l.Catalogs()
		own = l.Catalog(table.Catalog)
	})
	limited, cancel := context.WithTimeout(tablefs.WithoutListing(ctx), hintTime)
	defer cancel()
	for _, c := range all {
		if c.Root == "" || !c.MayShareFiles(own, table.Store, table.Locator) || limited.Err() != nil {
			continue
		}
		s := g.surveys.get(c, all)
		if at := s.tooSlow.Load(); at != nil && time.Since(*at) < routineReuse {
			continue
		}
		g.search(limited, c, s, fresh)
		if limited.Err() != nil && ctx.Err() == nil {
			s.tooSlow.Store(new(time.Now()))
		}
	}
	return g.surveys.known()
}

// borrowed returns the versions that clones need, whose files a compaction should spare. The plan of a rule has just searched.
func (g *Guard) borrowed(ctx context.Context, compaction *job.Record) []int64 {
	search := NewSearch
	if compaction.Creator == job.ActorSystem {
		search = LastSearch
	}
	clones := g.Clones(ctx, compaction.Target, search)
	if len(clones) == 0 {
		return nil
	}
	versions, _ := g.tables.Pinned(tablefs.WithOneListing(ctx, compaction.Target.Locator), compaction.Target, clones) // only space is at stake
	return versions
}
