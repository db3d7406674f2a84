package lance

import (
	"context"
	"fmt"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
)

// Clone is a table that uses files of other tables. Those do not know of it, so Lance's cleanup would delete the files.
// They are recognized by their names, since a clone may spell the path of its source in any way.
//
// A stored permutation depends on another table in the same way, and so may a table with a linked folder. The search for
// clones finds those too.
type Clone struct {
	Locator string
	origin  int64           // its oldest version; a clone begins with the number of the version that was cloned
	units   map[string]bool // that any of its versions borrows
	// blobsOf are the folder names of its sources, if it has managed blobs. Its own data files may point to their blobs, and
	// no manifest tells which.
	blobsOf []string
	pins    []pin    // if it is a permutation
	links   []string // where its linked folders are
	plainAt string   // the manifest that shows a table to be none of these; empty if that takes more
}

// IsPermutation reports whether it is a stored LanceDB permutation, and no shallow clone.
func (c Clone) IsPermutation() bool { return len(c.pins) > 0 && len(c.units)+len(c.blobsOf) == 0 }

// Survey is what a search for clones has found.
type Survey struct {
	Clones []Clone
	Tables int   // that were read, or proven to be unchanged
	Doubt  error // why there may be more clones

	plain map[string]proof // of local tables that are no clones, by locator
}

// proofsPerRead is how many tables are proven unchanged for the cost of reading one.
const proofsPerRead = 64

// Cost estimates that of the next search, in tables that are read.
func (s Survey) Cost() int { return s.Tables - len(s.plain) + len(s.plain)/proofsPerRead }

// Clones finds the clones at and below a locator.
func (r *Reader) Clones(ctx context.Context, locator string, options map[string]string) Survey {
	return r.ClonesAgain(ctx, locator, options, Survey{})
}

// ClonesAgain finds the same as Clones. It does not read the tables that are provably as an earlier search has found them.
func (r *Reader) ClonesAgain(ctx context.Context, locator string, options map[string]string, earlier Survey) Survey {
	var mu sync.Mutex
	found := Survey{plain: make(map[string]proof, len(earlier.plain))}
	s := &search{Effort: Effort{Trust: remote}, follow: eachFolderOnce()}
	s.skip = func(p place) bool {
		known, ok := earlier.plain[p.locator]
		if !ok || !known.holds(p.folder) {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		found.Tables++
		found.plain[p.locator] = known
		return true
	}
	s.failed = func(at string, err error) {
		mu.Lock()
		defer mu.Unlock()
		// What is missing below the root was deleted. Without the root itself, a disk may be missing.
		if err != nil && (CodeOf(err) != DatasetMissing || at == locator) && path.Base(at) != "lost+found" {
			found.Doubt = err
		}
	}
	s.read = func(ctx context.Context, p place, _ Table) bool {
		began := time.Now()
		c, err := inTime(ctx, historyTime, p.locator, func(ctx context.Context) (Clone, error) { return readClone(ctx, p) })
		if p.trusted && CodeOf(err) == DatasetMissing {
			return false
		}
		s.failed(p.locator, err)
		var plain proof
		var proven bool
		if err == nil && strings.HasSuffix(p.locator, Suffix) { // the search looks into any other folder, too
			plain, proven = prove(p.folder, c.plainAt, began)
		}
		mu.Lock()
		defer mu.Unlock()
		found.Tables++
		if proven {
			found.plain[p.locator] = plain
		}
		if len(c.units)+len(c.blobsOf)+len(c.pins)+len(c.links) > 0 {
			found.Clones = append(found.Clones, c)
		}
		return true
	}
	s.failed(locator, r.search(ctx, locator, options, s))
	return found
}

// eachFolderOnce follows links to folders, but not in circles.
func eachFolderOnce() func(link string) bool {
	var seen sync.Map
	return func(link string) bool {
		target, err := filepath.EvalSymlinks(link)
		if err != nil {
			return false
		}
		info, err := os.Stat(target)
		_, again := seen.LoadOrStore(target, true)
		return err == nil && info.IsDir() && !again
	}
}

// readClone collects what a table borrows, in all its versions and branches. A table never forgets its bases, so one
// manifest tells whether there is anything to collect.
func readClone(ctx context.Context, p place) (Clone, error) {
	latest, err := latestOutline(ctx, p.folder, false)
	if err != nil {
		return Clone{}, err
	}
	c := Clone{Locator: p.locator, origin: math.MaxInt64, units: map[string]bool{}}
	var linked bool
	c.links, linked = linkedFolders(p.folder)
	if permutationOf(latest.metadata) > 0 {
		c.pins, err = readPins(ctx, p)
	}
	if len(latest.bases) == 0 && permutationOf(latest.metadata) == 0 && latest.newest && !linked {
		c.plainAt = latest.path
	}
	if err != nil || len(latest.bases) == 0 {
		return c, err
	}
	if latest.partial {
		return Clone{}, &Error{Code: TooNew, Reason: "it is a clone with fragment trees, which need a newer Lance"}
	}
	files, err := listFiles(ctx, p, versionsDir+"/", branchesDir)
	if err != nil {
		return Clone{}, err
	}
	for _, b := range latest.bases {
		if latest.managedBlobs {
			c.blobsOf = append(c.blobsOf, uri.UnescapePath(path.Base(b.path)), path.Base(b.path))
		}
	}
	var list []manifest
	for _, f := range files {
		if m, ok := asManifest(f); ok {
			list, c.origin = append(list, m), min(c.origin, m.version)
		} else if _, retired := asRetired(f); retired || strings.Contains(path.Base(f.path), manifestSuffix) { // detached or staged
			list = append(list, m)
		}
	}
	return c, eachOutline(ctx, p, list, true, func(o *outline) {
		for _, r := range o.refs {
			if r.borrowed {
				c.units[unit(r.path)] = true
			}
		}
	})
}

// lent returns the versions of a dataset that permutations pin, and versions that together hold all its files that clones
// use. For those it prefers the ones that are kept anyway, then the ones that were cloned, then the newest.
func (s *inventory) lent(ctx context.Context, locator string, clones []Clone, kept []int64) ([]int64, error) {
	if err := checkUnshared(s.folder, locator, clones); err != nil {
		return nil, err
	}
	versions, err := s.permuted(ctx, locator, clones)
	if err != nil {
		return nil, err
	}
	needed := map[string]string{} // units, and a clone that uses each
	var free, origins, others []manifest
	cloned := map[int64]bool{}
	var blobsUntil int64 // the blobs of any version up to this one may be in use
	for _, c := range clones {
		source := c.Locator != locator && slices.Contains(c.blobsOf, uri.UnescapePath(path.Base(locator)))
		for u := range c.units {
			if s.there[u] {
				needed[u], cloned[c.origin], source = c.Locator, true, true
			}
		}
		if source && c.blobsOf != nil {
			blobsUntil = max(blobsUntil, c.origin)
		}
	}
	for _, m := range slices.Backward(s.manifests) {
		if m.version <= blobsUntil {
			versions = append(versions, m.version)
		}
		switch {
		case m.version <= blobsUntil, slices.Contains(kept, m.version):
			free = append(free, m)
		case cloned[m.version]:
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
		err := eachOutline(ctx, s.folder, []manifest{m}, true, func(o *outline) {
			for _, r := range o.refs {
				delete(needed, unit(r.path))
			}
		})
		if err != nil {
			return nil, err
		}
		if len(needed) < before {
			versions = append(versions, m.version)
		}
	}
	for u, clone := range needed {
		return nil, fmt.Errorf("the clone %s uses %s, which no version of this table holds any more; copy the clone's rows into a table of their own", quote(clone), quote(u))
	}
	return ascending(versions), nil
}
