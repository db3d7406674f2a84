package liveness

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// lent returns the versions of a dataset that permutations pin, and versions that together hold all its files that clones
// use. For those it prefers the ones that are kept anyway, then the ones that were cloned, then the newest.
func (s *inventory) lent(ctx context.Context, locator string, clones []discover.Clone, kept []int64) ([]int64, error) {
	if err := checkUnshared(s.Folder, locator, clones); err != nil {
		return nil, err
	}
	versions, err := s.permuted(ctx, locator, clones)
	if err != nil {
		return nil, err
	}
	needed := map[string]string{} // units, and a clone that uses each
	var free, origins, others []inspect.Manifest
	cloned := map[int64]bool{}
	var blobsUntil int64 // the blobs of any version up to this one may be in use
	for _, c := range clones {
		source := c.Locator != locator && slices.Contains(c.BlobsOf, uri.UnescapePath(path.Base(locator)))
		for u := range c.Units {
			if s.there[u] {
				needed[u], cloned[c.Origin], source = c.Locator, true, true
			}
		}
		if source && c.BlobsOf != nil {
			blobsUntil = max(blobsUntil, c.Origin)
		}
	}
	for _, m := range slices.Backward(s.manifests) {
		if m.Version <= blobsUntil {
			versions = append(versions, m.Version)
		}
		switch {
		case m.Version <= blobsUntil, slices.Contains(kept, m.Version):
			free = append(free, m)
		case cloned[m.Version]:
			origins = append(origins, m)
		default:
			others = append(others, m)
		}
	}
	for _, m := range slices.Concat(free, origins, others) {
		before := len(needed)
		if before == 0 {
			break
		}
		err := inspect.EachOutline(ctx, s.Folder, []inspect.Manifest{m}, true, func(o *lance.Outline) {
			for _, r := range o.Refs {
				delete(needed, lance.Unit(r.Path))
			}
		})
		if err != nil {
			return nil, err
		}
		if len(needed) < before {
			versions = append(versions, m.Version)
		}
	}
	for u, clone := range needed {
		return nil, fmt.Errorf("the clone %s uses %s, which no version of this table holds any more; copy the clone's rows into a table of their own",
			safetext.ShortQuote(clone), safetext.ShortQuote(u))
	}
	return ascending(versions), nil
}

// clockSkew is how far the clock of a table's writer may be ahead of that of a permutation's writer.
const clockSkew = time.Hour

// permuted returns the versions of a dataset that permutations may need.
func (s *inventory) permuted(ctx context.Context, locator string, clones []discover.Clone) (versions []int64, err error) {
	latest := map[int64]time.Time{}
	for _, c := range clones {
		for _, p := range c.Pins {
			if c.Locator != locator && p.Since.After(latest[p.Version]) {
				latest[p.Version] = p.Since
			}
		}
	}
	var candidates []inspect.Manifest
	for _, m := range s.manifests {
		if _, pinned := latest[m.Version]; pinned {
			candidates = append(candidates, m)
		}
	}
	err = inspect.EachOutline(ctx, s.Folder, candidates, false, func(o *lance.Outline) {
		if o.At.Before(latest[o.Version].Add(clockSkew)) {
			versions = append(versions, o.Version)
		}
	})
	return versions, err
}

// checkUnshared fails if another table links to a folder of this one, as a copy by `cp -r` does if that is a link itself.
// The engine's safety/links.py looks for the signs of a table that is not known here.
func checkUnshared(in tablefs.Folder, locator string, others []discover.Clone) error {
	local, onDisk := in.(tablefs.Dir)
	for _, other := range others {
		if !onDisk || len(other.Links) == 0 || other.Locator == locator {
			continue
		}
		for _, sub := range []string{lance.DataDir, lance.DeletionsDir, lance.IndicesDir, lance.ManagedBlobsDir} {
			if own, err := filepath.EvalSymlinks(filepath.Join(string(local), sub)); err == nil && slices.Contains(other.Links, own) {
				return fmt.Errorf("the table %s uses the folder %s too, through a link; give each table its own copy of that folder",
					safetext.ShortQuote(other.Locator), safetext.ShortQuote(own))
			}
		}
	}
	return nil
}
