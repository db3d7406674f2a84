package namespace

import (
	"cmp"
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/storage"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/source"
	"github.com/lancemaster/lancemaster/internal/objectstore"
)

// Clones reads each table that the namespace lists now, with the key for that table. Own keys may also reach folders below
// the root that it does not list.
func (s *Source) Clones(ctx context.Context, earlier discover.Survey) discover.Survey {
	l := s.await(ctx, since(time.Now()))
	found, whole := s.clonesInRoot(ctx, l, earlier)
	found.Doubt = cmp.Or(found.Doubt, l.err)
	all := s.env.Catalogs()
	var mu sync.Mutex
	var reading errgroup.Group
	reading.SetLimit(objectstore.AtOnce)
	for _, names := range l.known {
		t := names[0]
		searched := whole && uri.Within(t.locator, s.catalog.Root)
		foreign := !s.has(t.locator) && (catalog.Above(all, t.locator) != nil || uri.Scheme(t.locator) != uri.Scheme(s.catalog.Root))
		if searched || foreign {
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

// clonesInRoot searches the root with own keys, and reports whether that stands for its listed tables. Where those get
// vended keys, own ones need not open the root, and only an outage leaves a doubt.
func (s *Source) clonesInRoot(ctx context.Context, l *listing, earlier discover.Survey) (found discover.Survey, whole bool) {
	if catalog.IsHTTP(s.catalog.Root) || !s.ownKeysMayGoToRoot(ctx, l) {
		return found, false
	}
	found = s.folders.Clones(ctx, earlier)
	if !s.vendsInRoot(ctx, l) {
		return found, true
	}
	if !lance.StoreDown(found.Doubt) && !lance.TimedOut(found.Doubt) {
		found.Doubt = nil
	}
	return found, false
}

// vendsInRoot reports whether the tables below the root depend on vended keys. The first one tells.
func (s *Source) vendsInRoot(ctx context.Context, l *listing) bool {
	t, listed := l.firstIn(s.catalog.Root)
	if _, inStore := storage.Parse(s.catalog.Root); !listed {
		return inStore && s.catalog.Follows()
	}
	access, err := s.Access(ctx, t.target(), source.Cached)
	return err != nil || access.Vended() // an error comes again when the table is read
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
