package namespace

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// Clones reads each table that the namespace lists now, with the key for that table. Own keys also reach the folders below
// the root that it does not list.
func (s *Source) Clones(ctx context.Context, earlier discover.Survey) discover.Survey {
	l := s.await(ctx, since(time.Now()))
	var found discover.Survey
	searchesRoot := s.ownKeysOpenRoot(ctx, l)
	if searchesRoot {
		found = s.folders.Clones(ctx, earlier)
	}
	found.Doubt = cmp.Or(found.Doubt, l.err)
	all := s.env.Catalogs()
	var mu sync.Mutex
	var reading errgroup.Group
	reading.SetLimit(objectstore.AtOnce)
	for _, names := range l.known {
		t := names[0]
		above := catalog.Above(all, t.locator)
		inRoot := above != nil && above.Name == s.catalog.Name
		if above != nil && (!inRoot || searchesRoot) || uri.Scheme(t.locator) != uri.Scheme(s.catalog.Root) && !s.has(t.locator) {
			continue
		}
		reading.Go(func() error {
			more := s.clonesIn(ctx, t)
			mu.Lock()
			defer mu.Unlock()
			found.Clones = append(found.Clones, more.Clones...)
			found.Tables += more.Tables
			found.Doubt = cmp.Or(found.Doubt, more.Doubt)
			return nil
		})
	}
	_ = reading.Wait() // each failure is a doubt
	return found
}

// ownKeysOpenRoot reports whether the root is a place whose tables get no vended keys.
func (s *Source) ownKeysOpenRoot(ctx context.Context, l *listing) bool {
	if _, inStore := storage.Parse(s.catalog.Root); !inStore {
		return !catalog.IsHTTP(s.catalog.Root)
	}
	for _, t := range l.tables {
		if uri.Within(t.locator, s.catalog.Root) {
			access, err := s.Access(ctx, t.target(), source.Cached)
			return err == nil && !access.Vended() // an error comes again when the table is read
		}
	}
	own, err := s.folders.Access(ctx, job.Target{Locator: s.catalog.Root}, source.Cached)
	return err != nil || s.needsNoNamespace(ctx, s.catalog.Root, own.Options)
}

// clonesIn reads one table. One without files leaves no doubt. Nor does one outside of the catalog that own keys may not
// read: it would stop all cleanups for good.
func (s *Source) clonesIn(ctx context.Context, t table) (found discover.Survey) {
	vended := true
	_, err := source.Read(ctx, s, t.target(), func(access source.Access) (struct{}, error) {
		vended = access.Vended()
		found = s.env.Finder.Clones(ctx, t.locator, access.Options)
		return struct{}{}, found.Doubt
	})
	found.Doubt = nil
	if excused := !s.has(t.locator) && !vended && lance.AccessDenied(err); err != nil && !excused && lance.CodeOf(err) != lance.DatasetMissing {
		found.Doubt = &lance.Error{Code: cmp.Or(lance.CodeOf(err), lance.Unreadable), Dataset: t.name, Reason: "it may be a clone", Err: withoutTable(err)}
	}
	return found
}
