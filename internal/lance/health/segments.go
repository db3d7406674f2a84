package health

import (
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

// AlwaysProbed are the partitions that each search goes through, whatever its filter.
const AlwaysProbed = 4

// SegmentsToMerge says how many of an index's newest segments an optimize merges, although no row is new.
func SegmentsToMerge(d *lance.Dataset, index string, floor int64) int {
	return tiers.Default.Worthwhile(indexOf(d, index), float64(floor))
}

// PaysAsOne reports whether an optimize merges all segments of an idle table's index, since each query probes all of its rows, or
// reads the centroids of its narrow partitions once for each segment.
func PaysAsOne(d *lance.Dataset, x IndexHealth, partitions int, room float64) bool {
	index := indexOf(d, x.Name)
	var rows int64
	for _, s := range index.Segments {
		rows += s.Rows
	}
	isProbedWhole := partitions >= 1 && partitions <= AlwaysProbed
	isNarrow := partitions > AlwaysProbed && rows/int64(partitions) < tiers.Default.NarrowRows
	return (isProbedWhole || isNarrow) && tiers.Default.PaysAsOne(index, room, true, isNarrow)
}

func indexOf(d *lance.Dataset, name string) (index tiers.Index) {
	index.KeptRoom = float64(d.KeptRoom)
	for _, x := range d.Indexes {
		if x.Name != name || x.Covers == nil {
			continue
		}
		s := tiers.Segment{Size: float64(max(x.Bytes, 0)), Kept: float64(x.Kept)}
		for _, f := range d.Fragments {
			if x.Covers.Contains(f.ID) {
				s.Rows += f.Rows - f.Deleted
			}
		}
		index.Segments = append(index.Segments, s)
		index.IsGraph = isGraph(x)
	}
	return index
}

func isGraph(x lance.Index) bool { return strings.Contains(string(x.Type), "HNSW") }

func weightOf(x lance.Index) float64 { return tiers.Default.Weight(float64(x.Bytes), isGraph(x)) }
