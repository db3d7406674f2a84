package health

import (
	"cmp"
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
)

type segment struct {
	rows  int64
	bytes float64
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
		if eagerness*s.bytes < float64(floor) || s.bytes < float64(floor) && s != largest && s.rows < eagerness*(rows-s.rows) {
			return false
		}
		return s.bytes >= fullSegment && !math.IsInf(s.bytes, 1) || leastGrowth*float64(s.rows) >= float64(rows)
	}
	for tail := segments; len(tail) > 1; tail = tail[1:] {
		if !slices.ContainsFunc(tail, large) {
			return len(tail)
		}
		rows -= tail[0].rows
	}
	return 0
}

func segmentsOf(d *lance.Dataset, index string) (segments []*segment) {
	for _, x := range d.Indexes {
		if x.Name != index || x.Covers == nil {
			continue
		}
		s := &segment{bytes: bytesOf(x)}
		for _, f := range d.Fragments {
			if x.Covers.Contains(f.ID) {
				s.rows += f.Rows - f.Deleted
			}
		}
		segments = append(segments, s)
	}
	return segments
}

// bytesOf takes a segment whose size an old writer has dropped for larger than any floor.
func bytesOf(x lance.Index) float64 {
	if x.Bytes <= 0 {
		return math.Inf(1)
	}
	return float64(x.Bytes)
}
