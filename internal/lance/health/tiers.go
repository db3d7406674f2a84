package health

import (
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
)

// The worker's policy, which internal/worker/engine/maintenance/tiers.py explains. testdata/tiers.json holds both to the same answers.
const (
	fullRows, fullBytes = 500_000, 256e6
	fullSegment         = 1e9
	leastGrowth         = 1.5
	crowd               = SmallFragments / 2
	smallRun            = 8
	batch               = HighestFloor / smallRun
	hits                = 10
	graphCost           = 16
	eagerness           = 32
	manyProbed          = 75_000

	// HighestFloor is the size below which segments and fragments are merged eagerly, if the space budget allows.
	HighestFloor = 16e6
	// LargestBulk is the most data that a BulkMerge can have.
	LargestBulk = 2 * fullBytes
)

// Compaction predicts what compacting a table does.
type Compaction struct {
	Saves int   // fragments, if all tiers were merged
	Bytes int64 // that the next job writes, with the index segments that it remaps
}

type fragment struct {
	lance.Fragment

	size     float64
	weight   float64 // the size of the largest piece that its rewrite writes: itself, or one of its segments
	segments []int   // positions in the dataset's indexes
}

// Policy is what a compaction is told.
type Policy struct {
	Floor   int64
	Spared  []string // the indexes whose fragments it leaves out
	AllWorn bool     // no large fragment with many deleted rows waits for the small ones
}

func (p Policy) moves(d *lance.Dataset, f fragment) bool {
	return !slices.ContainsFunc(f.segments, func(n int) bool { return slices.Contains(p.Spared, d.Indexes[n].Name) })
}

func (p Policy) merges(d *lance.Dataset, f fragment) bool {
	return f.Rows < fullRows && f.size < fullBytes && p.moves(d, f)
}

func (p Policy) belowFloor(d *lance.Dataset, all []fragment) [][]fragment {
	runs := runsOf(all, func(f fragment) bool { return f.weight < float64(p.Floor) && p.merges(d, f) })
	return slices.DeleteFunc(runs, func(run []fragment) bool { return len(run) < smallRun })
}

// NextMerge predicts a compaction that merges only fragments below the floor.
func NextMerge(d *lance.Dataset, policy Policy) Compaction {
	if len(d.Fragments) < smallRun {
		return Compaction{}
	}
	groups := policy.belowFloor(d, describe(d))
	return Compaction{Saves: saved(groups), Bytes: written(d, groups)}
}

// BulkMerge predicts the merge of batches in which most queries have a hit. The zero value says that there is none.
type BulkMerge struct {
	Fragments int
	Bytes     int64   // of their rows
	Segments  float64 // the weight of those that it rewrites; 0 if the fragments are unindexed
	Appended  bool    // they are newer than all indexed ones; an update in place takes older ones out of an index
}

// NextBulkMerge returns the best one: unindexed fragments first, and then the most.
func NextBulkMerge(d *lance.Dataset, policy Policy) (best BulkMerge) {
	all := describe(d)
	least := max(HighestFloor, total(all)/hits)
	runs := runsOf(all, func(f fragment) bool { return policy.merges(d, f) })
	for _, part := range cut(tier(runs, leastGrowth)) {
		next := BulkMerge{Fragments: len(part), Bytes: int64(total(part)), Appended: followsIndexed(all, part[0])}
		fewest := 2
		for _, n := range part[0].segments {
			next.Segments += weightOf(d.Indexes[n])
			fewest = smallRun
		}
		pays := len(part) >= fewest && total(part) >= max(least, float64(len(part))*batch)
		if pays && !math.IsInf(part[0].weight, 1) && next.betterThan(best) {
			best = next
		}
	}
	return best
}

// followsIndexed reports whether some fragments are indexed, and all of those are older than this one.
func followsIndexed(all []fragment, first fragment) bool {
	indexed := func(f fragment) bool { return len(f.segments) > 0 }
	return slices.ContainsFunc(all, indexed) && !slices.ContainsFunc(all, func(f fragment) bool { return indexed(f) && f.ID >= first.ID })
}

// Unindexed reports whether there is a merge, and it rewrites no index.
func (m BulkMerge) Unindexed() bool { return m.Fragments > 0 && m.Segments == 0 }

func (m BulkMerge) betterThan(other BulkMerge) bool {
	if m.Unindexed() != other.Unindexed() {
		return m.Unindexed()
	}
	return m.Fragments > other.Fragments
}

// NextCompaction predicts the next compaction of a table.
func NextCompaction(d *lance.Dataset, policy Policy) Compaction {
	all := describe(d)
	runs := runsOf(all, func(f fragment) bool { return policy.merges(d, f) })
	groups := tier(runs, leastGrowth)
	most := saved(groups)
	if lowest := lowestTier(runs, groups); 2*total(slices.Concat(lowest...)) <= total(slices.Concat(groups...)) {
		groups = lowest
	}
	merged, mergedSize := map[uint32]bool{}, 0.0
	take := func(group []fragment) {
		for _, f := range group {
			merged[f.ID] = true
			mergedSize += f.size
		}
	}
	take(slices.Concat(groups...))
	for _, run := range policy.belowFloor(d, all) {
		if !slices.ContainsFunc(run, func(f fragment) bool { return merged[f.ID] }) {
			groups = append(groups, run)
			take(run)
		}
	}
	for _, f := range all {
		waits := !policy.AllWorn && most >= crowd && f.size > mergedSize && 2*f.Deleted < f.Rows
		if !merged[f.ID] && worn(f.Fragment) && !waits && policy.moves(d, f) {
			groups = append(groups, []fragment{f})
		}
	}
	return Compaction{Saves: most, Bytes: written(d, groups)}
}

// lowestTier returns that of the highest growth which saves half of what the widest saves, and leaves no crowd.
func lowestTier(runs, widest [][]fragment) [][]fragment {
	groups := widest
	most := saved(widest)
	for growth := 2 * leastGrowth; most > 0; growth *= 2 {
		lower := tier(runs, growth)
		if 2*saved(lower) < most || most-saved(lower) >= crowd {
			break
		}
		groups = lower
	}
	return groups
}

// LiveBytes estimates the size of a fragment without its deleted rows.
func LiveBytes(f lance.Fragment) int64 {
	return int64(float64(max(f.Bytes, 0)) * float64(f.Rows-f.Deleted) / float64(max(f.Rows, 1)))
}

func worn(f lance.Fragment) bool { return float64(f.Deleted) > DeletedShare*float64(f.Rows) }

// DeletedShareOfWorn returns the share of deleted rows in the fragments that have many.
func DeletedShareOfWorn(d *lance.Dataset) float64 {
	var deleted, rows int64
	for _, f := range d.Fragments {
		if worn(f) {
			deleted += f.Deleted
			rows += f.Rows
		}
	}
	return float64(deleted) / float64(max(rows, 1))
}

// describe lets rows stand in for bytes where an old writer noted no sizes.
func describe(d *lance.Dataset) []fragment {
	unsized := slices.ContainsFunc(d.Fragments, func(f lance.Fragment) bool { return f.Bytes == lance.BytesUnknown })
	all := make([]fragment, len(d.Fragments))
	for i, f := range d.Fragments {
		all[i] = fragment{Fragment: f, size: float64(LiveBytes(f)), weight: float64(LiveBytes(f))}
		if unsized {
			all[i].size = float64(f.Rows - f.Deleted)
			all[i].weight = math.Inf(1)
		}
		all[i].size = max(all[i].size, 1)
		for n, x := range d.Indexes {
			if x.Covers != nil && x.Covers.Contains(f.ID) {
				all[i].segments = append(all[i].segments, n)
				all[i].weight = max(all[i].weight, weightOf(x))
			}
		}
	}
	return all
}

// runsOf returns the runs of small neighbours that are in the same index segments.
func runsOf(list []fragment, small func(fragment) bool) (runs [][]fragment) {
	start := 0
	for i, f := range list {
		switch {
		case !small(f):
			start = i + 1
		case i+1 == len(list) || !small(list[i+1]) || !slices.Equal(f.segments, list[i+1].segments):
			runs, start = append(runs, list[start:i+1]), i+1
		}
	}
	return runs
}

// tier cuts the large fragments out of the runs, until each rest is growth times the size of its largest fragment.
func tier(runs [][]fragment, growth float64) (groups [][]fragment) {
	for _, run := range runs {
		limit := total(run) / growth
		parts := runsOf(run, func(f fragment) bool { return f.size < limit })
		if len(parts) != 1 || len(parts[0]) != len(run) {
			parts = tier(parts, growth)
		}
		groups = append(groups, parts...)
	}
	return groups
}

// cut divides groups into parts that are just full.
func cut(groups [][]fragment) (parts [][]fragment) {
	for _, group := range groups {
		start, size := 0, 0.0
		for i, f := range group {
			size += f.size
			if size >= fullBytes || i+1 == len(group) {
				parts = append(parts, group[start:i+1])
				start, size = i+1, 0
			}
		}
	}
	return parts
}

func total(group []fragment) (bytes float64) {
	for _, f := range group {
		bytes += f.size
	}
	return bytes
}

func saved(groups [][]fragment) (fragments int) {
	for _, group := range groups {
		fragments += len(group) - 1
	}
	return fragments
}

// written adds up the commits. Each takes groups until their data outweighs the segments that it remaps.
func written(d *lance.Dataset, groups [][]fragment) (bytes int64) {
	var data, remapped int64
	seen := map[int]bool{}
	for _, group := range groups {
		data += int64(total(group))
		for _, n := range group[0].segments {
			if !seen[n] {
				seen[n] = true
				remapped += max(d.Indexes[n].Bytes, 0)
			}
		}
		if data >= remapped {
			bytes, data, remapped = bytes+data+remapped, 0, 0
			clear(seen)
		}
	}
	return bytes + data + remapped
}
