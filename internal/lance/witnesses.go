package lance

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/readers"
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

// commit is a version with its transaction.
type commit struct {
	*outline
	conflicts
	requiresValues bool
}

func (c commit) replaces() bool { return c.operation == opOverwrite || c.operation == opRestore }

// readCommits reads a sample of the versions, from the newest on. No handle is older than the first version.
func (a *account) readCommits(ctx context.Context, keyed bool) ([]commit, error) {
	sample, err1 := a.sampleCommits(ctx)
	oldest, err2 := markedReader(ctx, a.folder)
	var commits []commit
	err3 := eachOutline(ctx, a.folder, sample, false, func(o *outline) {
		oldest = readers.Older(oldest, o.writer)
		if o.version > 1 {
			commits = append(commits, commit{outline: o})
		}
	})
	a.oldestReader = oldest
	slices.SortFunc(commits, func(x, y commit) int { return cmp.Compare(y.version, x.version) })
	err4 := inTurns(ctx, a.folder, len(commits), func(ctx context.Context, i int) error {
		c := &commits[i]
		a.readTransaction(ctx, c, keyed)
		c.requiresValues = c.requiresValues && c.writer >= checksNullability
		return nil
	})
	return commits, cmp.Or(err1, err2, err3, err4)
}

// sampleCommits returns the newest versions. Of the others it adds the oldest, which an earlier cleanup may have kept,
// and the one that brought the columns of the first of the newest.
func (a *account) sampleCommits(ctx context.Context) ([]manifest, error) {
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
	err := eachOutline(ctx, a.folder, a.manifests[i:i+1], true, func(o *outline) { columns = string(o.columns) })
	return columns, err
}

// readTransaction reads the transaction file of a version, unless its manifest tells enough.
func (a *account) readTransaction(ctx context.Context, c *commit, keyed bool) {
	if slices.Contains([]int32{opAppend, opOverwrite, opRestore, opCreateIndex, opReserveFragments}, c.operation) {
		c.conflicts = conflictsOf(c.operation, value{}, keyed)
		return
	}
	c.conflicts = unknownConflicts()
	content, err := readSmall(ctx, a.folder, entry{path: c.transaction, size: a.sizes[unit(c.transaction)]})
	if err != nil {
		return
	}
	_ = walkMessage(content, func(field int32, v value) error { // a damaged one stays unknown
		if field >= opFirst {
			c.operation, c.conflicts, c.requiresValues = field, conflictsOf(field, v, keyed), mayRequireValues(field, v)
		}
		return nil
	})
	if c.guarded() { // such a rewrite is a barrier
		c.blocked = c.rewritten
	}
}

// lastReplacement returns the last commit that fails appends if the columns were replaced lately, or else 0.
func (a *account) lastReplacement(ctx context.Context, commits []commit) (int64, error) {
	replacing := slices.DeleteFunc(slices.Clone(commits), func(c commit) bool { return !c.replaces() && !c.requiresValues })
	recent := a.holds.At.Add(-newColumns)
	for _, c := range replacing {
		if a.columnsReplaced.After(recent) {
			return replacing[0].version, nil
		}
		i := slices.IndexFunc(a.manifests, func(m manifest) bool { return m.version == c.version })
		if i < 1 || !c.at.After(recent) || !a.oldestReader.Before(seesGaps) {
			break
		}
		before, err1 := a.columnsAt(ctx, i-1)
		after, err2 := a.columnsAt(ctx, i)
		if err := cmp.Or(err1, err2); err != nil || before != after {
			return replacing[0].version, err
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
func (a *account) witnesses(ctx context.Context, commits []commit, going []manifest, newest *outline) ([]manifest, error) {
	oldestStaying := without(a.manifests, going)[0].version
	for i, c := range commits {
		commits[i].someBuilds = c.someBuilds || c.operation == opOverwrite && oldestStaying < c.version
	}
	overwrite, err1 := a.ifFree(ctx, a.lastOverwrite(commits, going), newest)
	found, err2 := a.ifFree(ctx, uncovered(commits, without(going, overwrite)), newest)
	return slices.Concat(overwrite, found), cmp.Or(err1, err2)
}

// lastOverwrite returns the last overwrite or restore, if it would go and an older version stays.
func (a *account) lastOverwrite(commits []commit, going []manifest) []manifest {
	last := slices.IndexFunc(commits, commit.replaces)
	if last < 0 {
		return nil
	}
	is := func(m manifest) bool { return m.version == commits[last].version }
	if i := slices.IndexFunc(going, is); i >= 0 && i < slices.IndexFunc(a.manifests, is) {
		return going[i : i+1]
	}
	return nil
}

func uncovered(commits []commit, going []manifest) []manifest {
	var found []manifest
	var later conflicts
	for _, c := range commits {
		if i := slices.IndexFunc(going, func(m manifest) bool { return m.version == c.version }); i >= 0 {
			if later.covers(c.conflicts) {
				continue
			}
			found = append(found, going[i])
		}
		later.add(c.conflicts)
	}
	return found
}

// ifFree returns the versions if they are few, and hold no data or index files of their own.
func (a *account) ifFree(ctx context.Context, versions []manifest, newest *outline) ([]manifest, error) {
	if len(versions) > mostWitnesses {
		return nil, nil
	}
	if newest.managedBlobs { // other rows than the newest version's may have other blobs
		sameRows := true
		err := eachOutline(ctx, a.folder, versions, true, func(o *outline) {
			sameRows = sameRows && slices.Equal(o.refs, newest.refs) && slices.Equal(o.columns, newest.columns)
		})
		if err != nil || !sameRows {
			return nil, err
		}
	}
	units, err := a.unitsOf(ctx, versions)
	for u := range units {
		if rewritable(u) && !a.alive[u] {
			return nil, err
		}
	}
	return versions, err
}
