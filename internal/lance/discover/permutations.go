package discover

import (
	"context"
	"strconv"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Pin is what a stored LanceDB permutation needs: the version of its base table whose row ids it lists. It does not name
// that table, so it holds the version in every table that had one of this number by then.
type Pin struct {
	Version int64
	Since   time.Time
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
func readPins(ctx context.Context, in tablefs.Folder) ([]Pin, error) {
	list, err := inspect.ListManifests(ctx, in, lance.MaxVersionFiles)
	if err != nil {
		return nil, err
	}
	written := map[int64]time.Time{} // the writer's clock may be behind, and a copy only makes these times later
	for _, m := range list {
		written[m.Version] = m.Modified
	}
	var pins []Pin
	err = inspect.EachOutline(ctx, in, list, false, func(o *lance.Outline) {
		if version := permutationOf(o.Metadata); version > 0 {
			pins = append(pins, Pin{version, times.Later(o.At, written[o.Version])})
		}
	})
	return pins, err
}
