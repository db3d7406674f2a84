package lance

import (
	"context"
	"strconv"
	"time"
)

// clockSkew is how far the clock of a table's writer may be ahead of that of a permutation's writer.
const clockSkew = time.Hour

// pin is what a stored LanceDB permutation needs: the version of its base table whose row ids it lists. It does not name
// that table, so it holds the version in every table that had one of this number by then.
type pin struct {
	version int64
	since   time.Time
}

// permutationOf returns the version on a main branch that a table's schema metadata pins, or 0.
func permutationOf(metadata map[string]string) int64 {
	version, err := strconv.ParseInt(metadata["base_version"], 10, 64)
	if err != nil || metadata["base_branch"] != "" { // no cleanup of ours removes the versions of a branch
		return 0
	}
	return max(version, 0)
}

// readPins collects what all versions of a permutation pin. Readers keep an earlier one after it is overwritten.
func readPins(ctx context.Context, in folder) ([]pin, error) {
	list, err := listManifests(ctx, in, maxVersionFiles)
	if err != nil {
		return nil, err
	}
	var pins []pin
	err = eachOutline(ctx, in, list, false, func(o *outline) {
		if version := permutationOf(o.metadata); version > 0 {
			pins = append(pins, pin{version, o.at})
		}
	})
	return pins, err
}

// permuted returns the versions of a dataset that permutations may need.
func (s *inventory) permuted(ctx context.Context, locator string, clones []Clone) (versions []int64, err error) {
	latest := map[int64]time.Time{}
	for _, c := range clones {
		for _, p := range c.pins {
			if c.Locator != locator && p.since.After(latest[p.version]) {
				latest[p.version] = p.since
			}
		}
	}
	var candidates []manifest
	for _, m := range s.manifests {
		if _, pinned := latest[m.version]; pinned {
			candidates = append(candidates, m)
		}
	}
	err = eachOutline(ctx, s.folder, candidates, false, func(o *outline) {
		if o.at.Before(latest[o.version].Add(clockSkew)) {
			versions = append(versions, o.version)
		}
	})
	return versions, err
}
