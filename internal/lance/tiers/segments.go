package tiers

import (
	"cmp"
	"slices"
)

const (
	// fullSegment is from how many bytes a segment is merged only for the limit on their number.
	fullSegment = 1e9
	// A segment below the floor is rewritten for this many times fewer rows than it has.
	eagerness = 32
	// writeShare is the share of the new rows' bytes up to which a segment below the floor is rewritten for them.
	writeShare = 0.1
	// growthIfProbed is the least growth for which a table that is written merges an index as one.
	growthIfProbed = 1.1
)

// Segment is what the choice knows of one.
type Segment struct {
	Rows int64
	Size float64 // 0 if an old writer has dropped it from the manifest
	Kept float64 // its bytes, if a tag, a branch or a clone keeps it
}

// Index has the segments of one, the oldest first, and the rows that it lacks.
type Index struct {
	Segments []Segment
	NewRows  int64   `json:"new_rows"`
	NewBytes float64 `json:"new_bytes"` // of their data files
	IsGraph  bool    `json:"is_graph"`
	KeptRoom float64 `json:"kept_room"` // how many bytes of kept segments a merge may strand
}

// largest returns the position of the segment with the most rows.
func (x Index) largest() int {
	return slices.Index(x.Segments, slices.MaxFunc(x.Segments, func(a, b Segment) int { return cmp.Compare(a.Rows, b.Rows) }))
}

// rowsFrom counts those of a segment, of all later ones, and the new ones.
func (x Index) rowsFrom(first int) int64 {
	rows := x.NewRows
	for _, s := range x.Segments[first:] {
		rows += s.Rows
	}
	return rows
}

// ToMerge returns how many of the newest segments an optimize merges with the new rows. With 0, those get a segment of their own.
// Without a floor the space budget is spent, and only the limit on segments forces a merge.
func (l Limits) ToMerge(x Index, floor float64) int {
	count := l.Worthwhile(x, floor)
	left := len(x.Segments)
	if x.NewRows > 0 {
		count = max(count, l.CheapTail(x))
		left++
	}
	if left-count <= l.MaxSegments {
		return count
	}
	best := 0.0
	for first := range l.MaxSegments {
		most := max(x.NewRows, 1)
		for _, s := range x.Segments[first:] {
			most = max(most, s.Rows)
		}
		if growth := float64(x.rowsFrom(first)) / float64(most); first == 0 || growth > best {
			best = growth
			count = len(x.Segments) - first
		}
	}
	return count
}

// Worthwhile returns the most of the newest segments of which each is small beside the others, or beside the new data.
func (l Limits) Worthwhile(x Index, floor float64) int {
	if floor == 0 || len(x.Segments) == 0 {
		return 0
	}
	negligible := max(floor/eagerness, min(floor, writeShare*x.NewBytes))
	largest := x.largest()
	isSmall := func(at int, all int64) bool {
		s := x.Segments[at]
		weight := l.Weight(s.Size, x.IsGraph)
		if weight < negligible || weight < floor && at != largest && s.Rows < eagerness*(all-s.Rows) {
			return true
		}
		return s.Size < fullSegment && leastGrowth*float64(s.Rows) < float64(all)
	}
	for first := x.oldestMergeable(); first < len(x.Segments); first++ {
		count, all := len(x.Segments)-first, x.rowsFrom(first)
		small := 0
		for small < count && isSmall(first+small, all) {
			small++
		}
		if small == count && (count > 1 || x.NewRows > 0) {
			return count
		}
	}
	return 0
}

// Weight returns the bytes that a segment counts against the floor. One whose size is not known exceeds any.
func (l Limits) Weight(size float64, isGraph bool) float64 {
	switch {
	case size <= 0:
		return Unbounded
	case isGraph:
		return l.GraphCost * size
	}
	return size
}

// CheapTail returns how many of the newest segments are merged with any new rows. To rewrite one of them costs little more than
// to add one, since each has its own centroids and codebook.
func (l Limits) CheapTail(x Index) (count int) {
	for _, s := range slices.Backward(x.Segments) {
		largest := x.Segments[x.largest()]
		share := 1.0
		if s.Size > 0 && largest.Size > 0 {
			share = s.Size / largest.Size
		}
		if l.Overhead*float64(s.Rows) > share*float64(largest.Rows) {
			break
		}
		count++
	}
	return count
}

// PaysAsOne reports whether to merge all of a vector index that is narrow, or whose queries probe every row. room is what merges
// may still write.
func (l Limits) PaysAsOne(x Index, room float64, isIdle, isNarrow bool) bool {
	if x.IsGraph || len(x.Segments) == 0 || x.oldestMergeable() > 0 {
		return false
	}
	largest, rows := x.Segments[x.largest()], x.rowsFrom(0)
	if largest.Rows == 0 || !isNarrow && rows < l.ManyProbed || !isIdle && float64(rows) < growthIfProbed*float64(largest.Rows) {
		return false
	}
	size := largest.Size * float64(rows) / float64(largest.Rows)
	return size > 0 && size <= min(room, fullSegment)
}
