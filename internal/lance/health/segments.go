package health

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance"
)

type segment struct {
	rows   int64
	weight float64
	full   bool
}

// SegmentsToMerge predicts how many of an index's newest segments an optimize merges, although no row is new.
func SegmentsToMerge(d *lance.Dataset, index string, floor int64) int {
	segments := segmentsOf(d, index)
	if len(segments) == 0 || floor == 0 {
		return 0
	}
	largest := slices.MaxFunc(segments, func(a, b *segment) int { return cmp.Compare(a.rows, b.rows) })
	var rows int64
	for _, s := range segments {
		rows += s.rows
	}
	large := func(s *segment) bool {
		if eagerness*s.weight < float64(floor) || s.weight < float64(floor) && s != largest && s.rows < eagerness*(rows-s.rows) {
			return false
		}
		return s.full || leastGrowth*float64(s.rows) >= float64(rows)
	}
	for tail := segments; len(tail) > 1; tail = tail[1:] {
		if !slices.ContainsFunc(tail, large) {
			return len(tail)
		}
		rows -= tail[0].rows
	}
	return 0
}

const (
	// AlwaysProbed are the partitions that each search goes through, whatever its filter.
	AlwaysProbed = 4
	// NarrowRows is below how many a partition is narrow, as those that are chosen for the bytes of a cold search.
	NarrowRows = 3000
)

// PaysAsOne predicts whether an optimize merges all segments of an idle table's index, since each query probes all of its rows, or
// reads the centroids of its narrow partitions once for each segment.
func PaysAsOne(d *lance.Dataset, x IndexHealth, partitions int, room float64) bool {
	if partitions < 1 || strings.Contains(string(x.Type), "HNSW") {
		return false
	}
	var rows int64
	var size float64
	for _, s := range segmentsOf(d, x.Name) {
		rows += s.rows
		size += s.weight
	}
	pays := partitions <= AlwaysProbed && rows >= manyProbed || partitions > AlwaysProbed && rows/int64(partitions) < NarrowRows
	return pays && size <= min(room, fullSegment)
}

func segmentsOf(d *lance.Dataset, index string) (segments []*segment) {
	for _, x := range d.Indexes {
		if x.Name != index || x.Covers == nil {
			continue
		}
		s := &segment{weight: weightOf(x), full: x.Bytes >= fullSegment}
		for _, f := range d.Fragments {
			if x.Covers.Contains(f.ID) {
				s.rows += f.Rows - f.Deleted
			}
		}
		segments = append(segments, s)
	}
	return segments
}

// weightOf returns the bytes that a segment counts against the floor. One whose size an old writer has dropped exceeds any.
func weightOf(x lance.Index) float64 {
	if x.Bytes <= 0 {
		return math.Inf(1)
	}
	if strings.Contains(string(x.Type), "HNSW") {
		return graphCost * float64(x.Bytes)
	}
	return float64(x.Bytes)
}
