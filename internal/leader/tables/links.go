package tables

import (
	"cmp"
	"context"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Symbolic links give a local table several paths. It is known by one of them, its home:
//
//  1. its path in the catalog that really holds it; of catalogs with the same folder, the oldest counts,
//  2. else its path through the oldest link to it in a catalog,
//  3. else its real path.

// linksTime is how long the links in a catalog are remembered.
const linksTime = 10 * time.Second

// door is a locator, and the real locator of what it leads to.
type door struct{ locator, actual string }

// through returns the locator by which a real one is reached through the door, if it is.
func (d door) through(actual string) (string, bool) {
	return d.locator + strings.TrimPrefix(actual, d.actual), d.actual != "" && uri.Within(actual, d.actual)
}

type link struct {
	door
	made time.Time
}

// links remembers the links in local catalogs.
type links struct {
	mu    sync.Mutex
	at    time.Time
	doors map[string][]link // by root
}

// homes returns what tells the home of each table that a listing of a folder has found, and its names by other links.
// It asks the disk only about links.
func (r *Reader) homes(ctx context.Context, all []*catalog.Catalog, folder string) func(discover.Table) (home string, names []string) {
	listed := door{tablefs.RealLocator(ctx, folder), folder} // the other way round
	roots := sync.OnceValue(func() (doors []door) {
		for _, c := range all {
			doors = append(doors, door{c.Root, tablefs.RealLocator(ctx, c.Root)})
		}
		return doors
	})
	return func(t discover.Table) (string, []string) {
		actual, inside := listed.through(t.Locator)
		if t.Link || !inside || listed.locator == "" {
			actual = tablefs.RealLocator(ctx, t.Locator)
		}
		if actual == "" {
			return t.Locator, nil
		}
		best, home := -1, ""
		for i, root := range roots() {
			locator, leads := root.through(actual)
			if leads && (best < 0 || len(root.actual) > len(roots()[best].actual) || root.actual == roots()[best].actual && all[i].CreatedAt < all[best].CreatedAt) {
				best, home = i, locator
			}
		}
		if best >= 0 {
			return home, nil
		}
		if catalog.Above(all, t.Locator) != nil {
			home = t.Locator // its link may be newer than what is remembered
		}
		return r.oldestLink(ctx, all, actual, home)
	}
}

// oldestLink returns the locator by which the oldest link in a catalog leads to a real one, and the names by all links. The
// caller may know of one.
func (r *Reader) oldestLink(ctx context.Context, all []*catalog.Catalog, actual, known string) (home string, names []string) {
	var oldest time.Time
	for _, c := range all {
		for _, l := range r.linksIn(ctx, c.Root) {
			if locator, leads := l.through(actual); leads {
				if names = append(names, catalog.TableName(all, locator)); home == "" || cmp.Or(l.made.Compare(oldest), cmp.Compare(locator, home)) < 0 {
					home, oldest = locator, l.made
				}
			}
		}
	}
	return cmp.Or(home, known, actual), names
}

// linksIn lists the links that lead out of a root.
func (r *Reader) linksIn(ctx context.Context, root string) []link {
	if uri.Scheme(root) != "file" {
		return nil
	}
	r.links.mu.Lock()
	defer r.links.mu.Unlock()
	if time.Since(r.links.at) > linksTime {
		r.links.at, r.links.doors = time.Now(), map[string][]link{}
	}
	doors, known := r.links.doors[root]
	if !known {
		found, _ := r.finder.List(ctx, root, root, nil, discover.Effort{Trust: func(string) bool { return true }}) // a rule's listing reports it
		for _, t := range found {
			if path, _ := uri.LocalPath(t.Locator); t.Link {
				if info, err := os.Lstat(path); err == nil {
					doors = append(doors, link{door{t.Locator, tablefs.RealLocator(ctx, t.Locator)}, info.ModTime()})
				}
			}
		}
		if ctx.Err() == nil {
			r.links.doors[root] = doors
		}
	}
	return doors
}
