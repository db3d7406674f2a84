package lance

import (
	"context"
	"slices"
)

// Referenced returns the versions of a dataset that clones began with and that permutations pin, ascending. It reads no
// manifest, since any of them may be damaged. So a permutation counts for every dataset that has its number.
func (r *Reader) Referenced(ctx context.Context, locator string, options map[string]string, clones []Clone) ([]int64, error) {
	clones = slices.DeleteFunc(slices.Clone(clones), func(c Clone) bool { return c.Locator == locator })
	if len(clones) == 0 {
		return nil, nil
	}
	return inDataset(ctx, r, locator, options, func(ctx context.Context, in folder) ([]int64, error) {
		_, there, err := contents(ctx, in)
		var versions []int64
		for _, c := range clones {
			for _, p := range c.pins {
				versions = append(versions, p.version)
			}
			if c.borrowsAny(there) {
				versions = append(versions, c.origin)
			}
		}
		return ascending(versions), err
	})
}

func (c Clone) borrowsAny(units map[string]bool) bool {
	for u := range c.units {
		if units[u] {
			return true
		}
	}
	return false
}
