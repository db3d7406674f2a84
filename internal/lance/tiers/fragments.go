package tiers

import (
	"slices"
)

const (
	// Crowd is how many fragments merging must save before a rule compacts.
	Crowd = 25
	// SmallRun is from how many fragments below the floor they are merged.
	SmallRun = 8
	// hits are those of a usual query.
	hits = 10
)

// Fragment is what the choice knows of one.
type Fragment struct {
	ID      uint64
	Rows    int64 // with the deleted ones
	Deleted int64
	Size    float64 // bytes of the remaining rows
	Weight  float64 // bytes of the largest piece that its rewrite writes: itself, or one of its segments
	Kin     int     // it merges only with neighbors of the same: Lance requires that the same segments cover them
	Indexed bool
	Placed  bool // it must stay as it is, as where its owner has put it in another base
	// Kept are the bytes of its files that a tag, a branch or a clone keeps, and Remaps those of such segments that its rewrite replaces.
	Kept, Remaps float64
}

// Group is fragments that are rewritten together.
type Group []Fragment

// Size is that of the remaining rows.
func (g Group) Size() (bytes float64) {
	for _, f := range g {
		bytes += f.Size
	}
	return bytes
}

// Saved counts by how many fragments the merges shrink a table.
func Saved(groups []Group) (fragments int) {
	for _, group := range groups {
		fragments += len(group) - 1
	}
	return fragments
}

func written(groups []Group) float64 { return slices.Concat(groups...).Size() }

// IsSparse reports whether so many of a fragment's rows are deleted that it is rewritten for that alone.
func (l Limits) IsSparse(rows, deleted int64) bool {
	return float64(deleted) > l.DeletedShare*float64(rows)
}

// IsWorn reports whether a fragment is sparse, and its rewrite drops more bytes than it strands.
func (l Limits) IsWorn(f Fragment) bool {
	dropped := f.Size * float64(f.Deleted) / float64(max(f.Rows-f.Deleted, 1))
	return !f.Placed && l.IsSparse(f.Rows, f.Deleted) && (f.stranding() == 0 || f.stranding() < dropped)
}

func (l Limits) merges(f Fragment) bool {
	return !f.Placed && f.Rows < l.FullRows && f.Size < l.FullBytes
}

// Compaction returns the groups to rewrite: the lowest tier, those below the floor, and fragments with many deleted rows. All
// tiers are merged at once if that writes less than twice as much. saves counts the fragments that merging them all would save.
func (l Limits) Compaction(all []Fragment, floor float64, allWorn bool) (groups []Group, saves int) {
	runs := runsOf(all, l.merges)
	groups = tier(runs, leastGrowth)
	saves = Saved(groups)
	if lowest := lowestTier(runs, groups); 2*written(lowest) <= written(groups) {
		groups = lowest
	}
	merged := map[uint64]bool{}
	take := func(group Group) {
		for _, f := range group {
			merged[f.ID] = true
		}
	}
	take(slices.Concat(groups...))
	for _, run := range l.BelowFloor(all, floor) {
		if !slices.ContainsFunc(run, func(f Fragment) bool { return merged[f.ID] }) {
			groups = append(groups, run)
			take(run)
		}
	}
	size := written(groups)
	for _, f := range all {
		// A large rewrite that frees little gets a job of its own, or the merges would wait for space along with it.
		waits := !allWorn && saves >= Crowd && f.Size > size && 2*f.Deleted < f.Rows
		if !merged[f.ID] && l.IsWorn(f) && !waits {
			groups = append(groups, Group{f})
		}
	}
	return groups, saves
}

// BelowFloor returns the runs of fragments whose rewrite writes no piece above the floor.
func (l Limits) BelowFloor(all []Fragment, floor float64) []Group {
	runs := runsOf(all, func(f Fragment) bool { return f.Weight < floor && l.merges(f) })
	return slices.DeleteFunc(runs, func(run Group) bool { return len(run) < SmallRun })
}

// Bulk returns the best group of batches, up to one full fragment, in which most queries have a hit. It may be empty.
//
// Unindexed fragments come first, since their merge rewrites no segment. Others must be several to be worth that.
func (l Limits) Bulk(all []Fragment) (best Group) {
	least := max(l.Floor, Group(all).Size()/hits)
	batch := l.Floor / SmallRun // a write of so many bytes is no small one
	for _, part := range l.cut(tier(runsOf(all, l.merges), leastGrowth)) {
		fewest := 2
		if part[0].Indexed {
			fewest = SmallRun
		}
		if len(part) < fewest || part.Size() < max(least, float64(len(part))*batch) || part[0].Weight >= Unbounded {
			continue
		}
		if best == nil || best[0].Indexed && !part[0].Indexed || best[0].Indexed == part[0].Indexed && len(part) > len(best) {
			best = part
		}
	}
	return best
}

// Chosen returns the groups in which some fragments are rewritten for their dead bytes. Neighbors are merged on the way.
func (l Limits) Chosen(all []Fragment, isChosen func(Fragment) bool) []Group {
	return l.cut(runsOf(all, func(f Fragment) bool { return isChosen(f) && !f.Placed }))
}

// Bounded cuts groups into parts that are just full. A single fragment is rewritten only for its deleted rows.
func (l Limits) Bounded(groups []Group) []Group {
	return slices.DeleteFunc(l.cut(groups), func(part Group) bool { return len(part) == 1 && !l.IsWorn(part[0]) })
}

func (l Limits) cut(groups []Group) (parts []Group) {
	for _, group := range groups {
		start, size := 0, 0.0
		for i, f := range group {
			size += f.Size
			if size >= l.FullBytes || i+1 == len(group) {
				parts = append(parts, group[start:i+1])
				start = i + 1
				size = 0
			}
		}
	}
	return parts
}

// runsOf returns the runs of wanted neighbors that are of one kin.
func runsOf(list []Fragment, wanted func(Fragment) bool) (runs []Group) {
	start := 0
	for i, f := range list {
		switch {
		case !wanted(f):
			start = i + 1
		case i+1 == len(list) || !wanted(list[i+1]) || f.Kin != list[i+1].Kin:
			runs = append(runs, list[start:i+1])
			start = i + 1
		}
	}
	return runs
}

// tier cuts the large fragments out of the runs, until each rest is growth times the size of its largest fragment.
func tier(runs []Group, growth float64) (groups []Group) {
	for _, run := range runs {
		limit := run.Size() / growth
		parts := runsOf(run, func(f Fragment) bool { return f.Size < limit })
		if len(parts) != 1 || len(parts[0]) != len(run) {
			parts = tier(parts, growth)
		}
		groups = append(groups, parts...)
	}
	return groups
}

// lowestTier returns that of the highest growth which saves half of what the widest saves, and leaves no crowd.
func lowestTier(runs, widest []Group) []Group {
	groups := widest
	most := Saved(widest)
	for growth := 2 * leastGrowth; most > 0; growth *= 2 {
		lower := tier(runs, growth)
		if 2*Saved(lower) < most || most-Saved(lower) >= Crowd {
			break
		}
		groups = lower
	}
	return groups
}
