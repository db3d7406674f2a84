package discover

import (
	"context"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Clone is a table that uses files of other tables. Those do not know of it, so Lance's cleanup would delete the files.
// They are recognized by their names, since a clone may spell the path of its source in any way.
//
// A stored permutation depends on another table in the same way, and so may a table with a linked folder. The search for
// clones finds those too.
type Clone struct {
	Locator string
	Origin  int64           // its oldest version; a clone begins with the number of the version that was cloned
	Units   map[string]bool // that any of its versions borrows
	// BlobsOf are the folder names of its sources, if it has managed blobs. Its own data files may point to their blobs, and
	// no manifest tells which.
	BlobsOf []string
	Pins    []Pin    // if it is a permutation
	Links   []string // where its linked folders are
	plainAt string   // the manifest that shows a table to be none of these; empty if that takes more
}

// IsPermutation reports whether it is a stored LanceDB permutation, and no shallow clone.
func (c Clone) IsPermutation() bool { return len(c.Pins) > 0 && len(c.Units)+len(c.BlobsOf) == 0 }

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
func (f *Finder) Clones(ctx context.Context, locator string, options map[string]string) Survey {
	return f.ClonesAgain(ctx, locator, options, Survey{})
}

// ClonesAgain finds the same as Clones. It does not read the tables that are provably as an earlier search has found them.
func (f *Finder) ClonesAgain(ctx context.Context, locator string, options map[string]string, earlier Survey) Survey {
	var mu sync.Mutex
	found := Survey{plain: make(map[string]proof, len(earlier.plain))}
	s := &search{Effort: Effort{Trust: remote}, follow: eachFolderOnce()}
	s.skip = func(p place) bool {
		known, ok := earlier.plain[p.locator]
		if !ok || !known.isValid(p.Folder) {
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
		if err != nil && (lance.CodeOf(err) != lance.DatasetMissing || at == locator) {
			found.Doubt = err
		}
	}
	s.read = func(ctx context.Context, p place, _ Table) bool {
		began := time.Now()
		c, err := tablefs.InTime(ctx, tablefs.HistoryTime, p.locator, func(ctx context.Context) (Clone, error) { return readClone(ctx, p) })
		if p.trusted && lance.CodeOf(err) == lance.DatasetMissing {
			return false
		}
		s.failed(p.locator, err)
		var plain proof
		var proven bool
		if err == nil && strings.HasSuffix(p.locator, lance.Suffix) { // the search looks into any other folder, too
			plain, proven = prove(p.Folder, c.plainAt, began)
		}
		mu.Lock()
		defer mu.Unlock()
		found.Tables++
		if proven {
			found.plain[p.locator] = plain
		}
		if len(c.Units)+len(c.BlobsOf)+len(c.Pins)+len(c.Links) > 0 {
			found.Clones = append(found.Clones, c)
		}
		return true
	}
	s.failed(locator, f.search(ctx, locator, options, s))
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
	latest, err := inspect.LatestOutline(ctx, p.Folder, false)
	if err != nil {
		return Clone{}, err
	}
	c := Clone{Locator: p.locator, Origin: math.MaxInt64, Units: map[string]bool{}}
	var linked bool
	c.Links, linked = tablefs.LinkedFolders(p.Folder)
	if permutationOf(latest.Metadata) > 0 {
		c.Pins, err = readPins(ctx, p)
	}
	if len(latest.Bases) == 0 && permutationOf(latest.Metadata) == 0 && latest.Newest && !linked {
		c.plainAt = latest.Path
	}
	if err != nil || len(latest.Bases) == 0 {
		return c, err
	}
	if latest.Partial {
		return Clone{}, &lance.Error{Code: lance.TooNew, Reason: "it is a clone with fragment trees, which need a newer Lance"}
	}
	files, err := tablefs.ListFiles(ctx, p, lance.VersionsDir+"/", lance.BranchesDir)
	if err != nil {
		return Clone{}, err
	}
	for _, b := range latest.Bases {
		if latest.ManagedBlobs {
			c.BlobsOf = append(c.BlobsOf, uri.UnescapePath(path.Base(b.Path)), path.Base(b.Path))
		}
	}
	var list []inspect.Manifest
	for _, f := range files {
		if m, ok := inspect.AsManifest(f); ok {
			list, c.Origin = append(list, m), min(c.Origin, m.Version)
		} else if _, retired := inspect.AsRetired(f); retired || strings.Contains(path.Base(f.Path), lance.ManifestSuffix) { // detached or staged
			list = append(list, m)
		}
	}
	return c, inspect.EachOutline(ctx, p, list, true, func(o *lance.Outline) {
		for _, r := range o.Refs {
			if r.Borrowed {
				c.Units[lance.Unit(r.Path)] = true
			}
		}
	})
}
