package health

import (
	"math"
	"slices"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tiers"
)

var (
	// HighestFloor is the size below which segments and fragments are merged eagerly, if the space budget allows.
	HighestFloor = int64(tiers.Default.Floor)
	// LargestBulk is the most data that a BulkMerge can have.
	LargestBulk = int64(2 * tiers.Default.FullBytes)
)

// Compaction says what compacting a table does, as far as its manifest tells.
type Compaction struct {
	Saves int   // fragments, if all tiers were merged
	Bytes int64 // that the next job writes, with the index segments that it remaps
}

// Policy is what a compaction is told.
type Policy struct {
	Floor   int64
	Spared  []string // the indexes whose fragments it leaves out
	AllWorn bool     // no large fragment with many deleted rows waits for the small ones
}

// NextCompaction describes the next compaction of a table.
func NextCompaction(d *lance.Dataset, policy Policy) Compaction {
	t := describe(d, policy)
	groups, saves := tiers.Default.Compaction(t.fragments, float64(policy.Floor), policy.AllWorn)
	return Compaction{Saves: saves, Bytes: t.written(groups)}
}

// NextMerge describes a compaction that merges only fragments below the floor.
func NextMerge(d *lance.Dataset, policy Policy) Compaction {
	if len(d.Fragments) < tiers.SmallRun {
		return Compaction{}
	}
	t := describe(d, policy)
	groups := tiers.Default.BelowFloor(t.fragments, float64(policy.Floor))
	return Compaction{Saves: tiers.Saved(groups), Bytes: t.written(groups)}
}

// BulkMerge describes the merge of batches in which most queries have a hit. The zero value says that there is none.
type BulkMerge struct {
	Fragments int
	Bytes     int64   // of their rows
	Segments  float64 // the weight of those that it rewrites; 0 if the fragments are unindexed
	Appended  bool    // they are newer than all indexed ones; an update in place takes older ones out of an index
}

// NextBulkMerge returns the best one.
func NextBulkMerge(d *lance.Dataset, policy Policy) BulkMerge {
	t := describe(d, policy)
	group := tiers.Default.Bulk(t.fragments)
	if group == nil {
		return BulkMerge{}
	}
	next := BulkMerge{Fragments: len(group), Bytes: int64(group.Size()), Appended: followsIndexed(t.fragments, group[0])}
	for _, n := range t.segments[group[0].Kin] {
		next.Segments += weightOf(d.Indexes[n])
	}
	return next
}

// followsIndexed reports whether some fragments are indexed, and all of those are older than this one.
func followsIndexed(all []tiers.Fragment, first tiers.Fragment) bool {
	isIndexed := func(f tiers.Fragment) bool { return f.Indexed }
	return slices.ContainsFunc(all, isIndexed) && !slices.ContainsFunc(all, func(f tiers.Fragment) bool { return f.Indexed && f.ID >= first.ID })
}

// Unindexed reports whether there is a merge, and it rewrites no index.
func (m BulkMerge) Unindexed() bool { return m.Fragments > 0 && m.Segments == 0 }

// LiveBytes estimates the size of a fragment without its deleted rows.
func LiveBytes(f lance.Fragment) int64 {
	return int64(float64(max(f.Bytes, 0)) * float64(f.Rows-f.Deleted) / float64(max(f.Rows, 1)))
}

// wornFragments returns those that are worth a rewrite for their deleted rows.
func wornFragments(d *lance.Dataset) []tiers.Fragment {
	if !slices.ContainsFunc(d.Fragments, func(f lance.Fragment) bool { return tiers.Default.IsSparse(f.Rows, f.Deleted) }) {
		return nil
	}
	return slices.DeleteFunc(describe(d, Policy{}).fragments, func(f tiers.Fragment) bool { return !tiers.Default.IsWorn(f) })
}

// DeletedShareOfWorn returns the share of deleted rows in the fragments that have many.
func DeletedShareOfWorn(d *lance.Dataset) float64 {
	var deleted, rows int64
	for _, f := range wornFragments(d) {
		deleted += f.Deleted
		rows += f.Rows
	}
	return float64(deleted) / float64(max(rows, 1))
}

// described is a version as package tiers needs it.
type described struct {
	indexes   []lance.Index
	fragments []tiers.Fragment
	segments  [][]int // by kin: the positions among the indexes of those that cover it
}

// describe lets rows stand in for bytes where an old writer noted no sizes.
func describe(d *lance.Dataset, policy Policy) described {
	unsized := slices.ContainsFunc(d.Fragments, func(f lance.Fragment) bool { return f.Bytes == lance.BytesUnknown })
	t := described{indexes: d.Indexes, fragments: make([]tiers.Fragment, len(d.Fragments))}
	for i, stored := range d.Fragments {
		size := float64(LiveBytes(stored))
		f := tiers.Fragment{ID: uint64(stored.ID), Rows: stored.Rows, Deleted: stored.Deleted, Size: max(size, 1), Weight: size, Kept: float64(stored.Kept)}
		if unsized {
			f.Size = float64(max(stored.Rows-stored.Deleted, 1))
			f.Weight = math.Inf(1)
		}
		var covering []int
		for n, x := range d.Indexes {
			if x.Covers != nil && x.Covers.Contains(stored.ID) {
				covering = append(covering, n)
				f.Weight = max(f.Weight, weightOf(x))
				f.Placed = f.Placed || slices.Contains(policy.Spared, x.Name)
				if !d.HasStableRowIDs() {
					f.Remaps += float64(x.Kept)
				}
			}
		}
		if i == 0 || !slices.Equal(covering, t.segments[len(t.segments)-1]) {
			t.segments = append(t.segments, covering)
		}
		f.Kin = len(t.segments) - 1
		f.Indexed = len(covering) > 0
		t.fragments[i] = f
	}
	t.fragments = tiers.Default.Sparing(t.fragments, float64(d.KeptRoom))
	return t
}

// written adds up the commits. Each takes groups until their data outweighs the segments that it remaps.
func (t described) written(groups []tiers.Group) (bytes int64) {
	var data, remapped int64
	seen := map[int]bool{}
	for _, group := range groups {
		data += int64(group.Size())
		for _, n := range t.segments[group[0].Kin] {
			if !seen[n] {
				seen[n] = true
				remapped += max(t.indexes[n].Bytes, 0)
			}
		}
		if data >= remapped {
			bytes += data + remapped
			data, remapped = 0, 0
			clear(seen)
		}
	}
	return bytes + data + remapped
}
