package lance

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// A cleanup keeps some old versions, so that stale handles still meet their conflicts. The engine's
// maintenance/witnesses.py decides that, and explains it.
const (
	mostWitnesses   = 8
	newColumns      = 31 * 24 * time.Hour
	columnsReplaced = "_lancemaster/columns-replaced/"
)

// commit is a version with its transaction.
type commit struct {
	*outline
	conflicts
}

func (c commit) replaces() bool { return c.operation == opOverwrite || c.operation == opRestore }

// readCommits reads the newest versions, from the newest on. No handle is older than the first version.
func (a *account) readCommits(ctx context.Context, keyed bool) ([]commit, error) {
	var commits []commit
	err := eachOutline(ctx, a.folder, a.manifests[max(len(a.manifests)-expirySamples, 0):], false, func(o *outline) {
		if o.version > 1 {
			commits = append(commits, commit{outline: o})
		}
	})
	slices.SortFunc(commits, func(x, y commit) int { return cmp.Compare(y.version, x.version) })
	var reading errgroup.Group
	reading.SetLimit(manifestsAtOnce)
	for i := range commits {
		reading.Go(func() error {
			commits[i].conflicts = a.readConflicts(ctx, commits[i].outline, keyed)
			return ctx.Err()
		})
	}
	return commits, cmp.Or(err, reading.Wait())
}

// readConflicts reads the transaction file of a version, unless its manifest tells enough.
func (a *account) readConflicts(ctx context.Context, o *outline, keyed bool) conflicts {
	if !slices.Contains([]int32{0, opDelete, opUpdate, opRewrite, opDataReplacement}, o.operation) {
		return conflictsOf(o.operation, value{}, keyed)
	}
	found := conflicts{unknown: true}
	content, err := readSmall(ctx, a.folder, entry{path: o.transaction, size: a.sizes[unit(o.transaction)]})
	if err != nil {
		return found
	}
	_ = walkMessage(content, func(field int32, v value) error { // a damaged one stays unknown
		if field >= opFirst {
			o.operation = field
			found = conflictsOf(field, v, keyed)
		}
		return nil
	})
	return found
}

// lastReplacement returns the last overwrite or restore if the columns were replaced lately, or else 0.
func (a *account) lastReplacement(ctx context.Context, commits []commit) (int64, error) {
	replacing := slices.DeleteFunc(slices.Clone(commits), func(c commit) bool { return !c.replaces() })
	recent := a.holds.At.Add(-newColumns)
	for _, c := range replacing {
		if a.columnsReplaced.After(recent) {
			return replacing[0].version, nil
		}
		i := slices.IndexFunc(a.manifests, func(m manifest) bool { return m.version == c.version })
		if i < 1 || !c.at.After(recent) {
			break
		}
		columns := map[string]bool{}
		if err := eachOutline(ctx, a.folder, a.manifests[i-1:i+1], true, func(o *outline) { columns[string(o.columns)] = true }); err != nil {
			return 0, err
		}
		if len(columns) > 1 {
			return replacing[0].version, nil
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

// witnesses returns the versions that would go, and whose conflicts no later one has. There are none if a barrier
// replaces them.
func (a *account) witnesses(ctx context.Context, commits []commit, going []manifest, managedBlobs bool) ([]manifest, error) {
	var found []manifest
	later := conflicts{fragments: map[uint64]bool{}}
	for _, c := range commits {
		if i := slices.IndexFunc(going, func(m manifest) bool { return m.version == c.version }); i >= 0 {
			if later.covers(c.conflicts) {
				continue
			}
			found = append(found, going[i])
		}
		later.add(c.conflicts)
	}
	if len(found) > mostWitnesses || managedBlobs {
		return nil, nil
	}
	units, err := a.unitsOf(ctx, found)
	for u := range units {
		if rewritable(u) && !a.alive[u] {
			return nil, err
		}
	}
	return found, err
}
