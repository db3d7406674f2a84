package health

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// CoversNothing reports whether an index has none of its table's fragments. Only a manifest that was read whole can tell.
func CoversNothing(d *lance.Dataset, index string) (empty, known bool) {
	empty = true
	for _, x := range d.Indexes {
		if x.Name == index && x.Covers == nil {
			return false, false
		}
		if x.Name == index && slices.ContainsFunc(d.Fragments, func(f lance.Fragment) bool { return x.Covers.Contains(f.ID) }) {
			empty = false
		}
	}
	return empty, true
}
