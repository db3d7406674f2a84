package liveness

import (
	"context"
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance/discover"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Referenced returns the versions of a dataset that clones began with and that permutations pin, ascending. It reads no
// manifest, since any of them may be damaged. So a permutation counts for every dataset that has its number.
func Referenced(ctx context.Context, files *tablefs.FS, locator string, options map[string]string, clones []discover.Clone) ([]int64, error) {
	clones = slices.DeleteFunc(slices.Clone(clones), func(c discover.Clone) bool { return c.Locator == locator })
	if len(clones) == 0 {
		return nil, nil
	}
	return tablefs.InDataset(ctx, files, locator, options, func(ctx context.Context, in tablefs.Folder) ([]int64, error) {
		_, there, err := contents(ctx, in)
		var versions []int64
		for _, c := range clones {
			for _, p := range c.Pins {
				versions = append(versions, p.Version)
			}
			if borrowsAny(c, there) {
				versions = append(versions, c.Origin)
			}
		}
		return ascending(versions), err
	})
}

func borrowsAny(c discover.Clone, units map[string]bool) bool {
	for u := range c.Units {
		if units[u] {
			return true
		}
	}
	return false
}
