package liveness

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// A cleanup keeps some old versions, so that stale handles still meet their conflicts. The engine's
// maintenance/witnesses.py decides that, and explains it.
const (
	mostWitnesses   = 8
	newColumns      = 31 * 24 * time.Hour
	columnsReplaced = "_lancemaster/columns-replaced/"
)

var (
	checksNullability = readers.Lance(11, 0)
	seesGaps          = readers.Lance(15, 0)
)

func replaces(c lance.Commit) bool {
	return c.Operation == lance.OpOverwrite || c.Operation == lance.OpRestore
}

// readCommits reads a sample of the versions, from the newest on. No handle is older than the first version.
func (a *account) readCommits(ctx context.Context, keyed bool) ([]lance.Commit, error) {
	sample, err1 := a.sampleCommits(ctx)
	oldest, err2 := inspect.MarkedReader(ctx, a.Folder)
	var commits []lance.Commit
	err3 := inspect.EachOutline(ctx, a.Folder, sample, false, func(o *lance.Outline) {
		oldest = readers.Older(oldest, o.Writer)
		if o.Version > 1 {
			commits = append(commits, lance.Commit{Outline: o})
		}
	})
	a.oldestReader = oldest
	slices.SortFunc(commits, func(x, y lance.Commit) int { return cmp.Compare(y.Version, x.Version) })
	err4 := inspect.InTurns(ctx, a.Folder, len(commits), func(ctx context.Context, i int) error {
		c := &commits[i]
		a.readTransaction(ctx, c, keyed)
		c.RequiresValues = c.RequiresValues && c.Writer >= checksNullability
		return nil
	})
	return commits, cmp.Or(err1, err2, err3, err4)
}

// sampleCommits returns the newest versions. Of the others it adds the oldest, which an earlier cleanup may have kept,
// and the one that brought the columns of the first of the newest.
func (a *account) sampleCommits(ctx context.Context) ([]inspect.Manifest, error) {
	start := len(a.manifests) - expirySamples
	if start <= mostWitnesses {
		return a.manifests, nil
	}
	wanted, err := a.columnsAt(ctx, start)
	brought := sort.Search(start, func(i int) bool {
		columns, failed := a.columnsAt(ctx, i)
		err = cmp.Or(err, failed)
		return columns == wanted
	})
	sample := slices.Concat(a.manifests[:mostWitnesses], a.manifests[start:])
	if !slices.Contains(sample, a.manifests[brought]) {
		sample = append(sample, a.manifests[brought])
	}
	return sample, err
}

func (a *account) columnsAt(ctx context.Context, i int) (columns string, _ error) {
	err := inspect.EachOutline(ctx, a.Folder, a.manifests[i:i+1], true, func(o *lance.Outline) { columns = string(o.Columns) })
	return columns, err
}

// readTransaction reads the transaction file of a version, unless its manifest tells enough.
func (a *account) readTransaction(ctx context.Context, c *lance.Commit, keyed bool) {
	if c.InferConflicts(keyed) {
		return
	}
	if content, err := tablefs.ReadSmall(ctx, a.Folder, tablefs.Entry{Path: c.Transaction, Size: a.sizes[lance.Unit(c.Transaction)]}); err == nil {
		c.DecodeTransaction(content, keyed)
	}
}

// lastReplacement returns the last commit that fails appends if the columns were replaced lately, or else 0.
func (a *account) lastReplacement(ctx context.Context, commits []lance.Commit) (int64, error) {
	replacing := slices.DeleteFunc(slices.Clone(commits), func(c lance.Commit) bool { return !replaces(c) && !c.RequiresValues })
	recent := a.keep.At.Add(-newColumns)
	for _, c := range replacing {
		if a.columnsReplaced.After(recent) {
			return replacing[0].Version, nil
		}
		i := slices.IndexFunc(a.manifests, func(m inspect.Manifest) bool { return m.Version == c.Version })
		if i < 1 || !c.At.After(recent) || !a.oldestReader.Before(seesGaps) {
			break
		}
		before, err1 := a.columnsAt(ctx, i-1)
		after, err2 := a.columnsAt(ctx, i)
		if err := cmp.Or(err1, err2); err != nil || before != after {
			return replacing[0].Version, err
		}
	}
	return 0, nil
}

// noteMarker takes in a file, if it is the marker of the engine's maintenance/marker.py.
func (a *account) noteMarker(path string) {
	name, isMarker := strings.CutPrefix(path, columnsReplaced)
	if seconds, err := strconv.ParseInt(name, 10, 64); isMarker && err == nil {
		a.columnsReplaced = time.Unix(seconds, 0)
	}
}

// witnesses returns the versions that would go, and stay since no later one has their conflicts. A barrier replaces
// them if they are many or hold files.
func (a *account) witnesses(ctx context.Context, commits []lance.Commit, going []inspect.Manifest, newest *lance.Outline) ([]inspect.Manifest, error) {
	oldestStaying := without(a.manifests, going)[0].Version
	for i, c := range commits {
		commits[i].SomeBuilds = c.SomeBuilds || c.Operation == lance.OpOverwrite && oldestStaying < c.Version
	}
	overwrite, err1 := a.ifFree(ctx, a.lastOverwrite(commits, going), newest)
	found, err2 := a.ifFree(ctx, uncovered(commits, without(going, overwrite)), newest)
	return slices.Concat(overwrite, found), cmp.Or(err1, err2)
}

// lastOverwrite returns the last overwrite or restore, if it would go and an older version stays.
func (a *account) lastOverwrite(commits []lance.Commit, going []inspect.Manifest) []inspect.Manifest {
	last := slices.IndexFunc(commits, replaces)
	if last < 0 {
		return nil
	}
	is := func(m inspect.Manifest) bool { return m.Version == commits[last].Version }
	if i := slices.IndexFunc(going, is); i >= 0 && i < slices.IndexFunc(a.manifests, is) {
		return going[i : i+1]
	}
	return nil
}

func uncovered(commits []lance.Commit, going []inspect.Manifest) []inspect.Manifest {
	var found []inspect.Manifest
	var later lance.Conflicts
	for _, c := range commits {
		if i := slices.IndexFunc(going, func(m inspect.Manifest) bool { return m.Version == c.Version }); i >= 0 {
			if later.Covers(c.Conflicts) {
				continue
			}
			found = append(found, going[i])
		}
		later.Add(c.Conflicts)
	}
	return found
}

// ifFree returns the versions if they are few, and hold no data or index files of their own.
func (a *account) ifFree(ctx context.Context, versions []inspect.Manifest, newest *lance.Outline) ([]inspect.Manifest, error) {
	if len(versions) > mostWitnesses {
		return nil, nil
	}
	if newest.ManagedBlobs { // other rows than the newest version's may have other blobs
		sameRows := true
		err := inspect.EachOutline(ctx, a.Folder, versions, true, func(o *lance.Outline) {
			sameRows = sameRows && slices.Equal(o.Refs, newest.Refs) && slices.Equal(o.Columns, newest.Columns)
		})
		if err != nil || !sameRows {
			return nil, err
		}
	}
	units, err := a.unitsOf(ctx, versions)
	for u := range units {
		if lance.Rewritable(u) && !a.alive[u] {
			return nil, err
		}
	}
	return versions, err
}
