package tiers

import (
	"cmp"
	"slices"
)

// A file that a tag, a branch or a clone keeps stays when it is rewritten: it is stranded. So a merge may take kept files only as
// far as it has room to strand them. Less than no room spares even the tiny ones.

// tinyFile is up to how many bytes a kept file is merged without room. To keep it apart would cost more, in manifests and reads.
const tinyFile = 256e3

// stranding is what the rewrite of this fragment alone strands.
func (f Fragment) stranding() float64 { return f.Kept + f.Remaps }

// Sparing returns the fragments with those as placed that the room does not suffice for. The cheapest ones get it.
func (l Limits) Sparing(all []Fragment, room float64) []Fragment {
	var kept []int
	for i, f := range all {
		if f.stranding() > 0 && l.merges(f) && !l.IsWorn(f) && (room < 0 || f.stranding() > tinyFile) {
			kept = append(kept, i)
		}
	}
	if len(kept) == 0 {
		return all
	}
	all = slices.Clone(all)
	slices.SortStableFunc(kept, func(a, b int) int { return cmp.Compare(all[a].stranding(), all[b].stranding()) })
	remapped := map[int]bool{} // by kin
	for _, i := range kept {
		f := &all[i]
		cost := f.stranding()
		if remapped[f.Kin] {
			cost = f.Kept
		}
		if cost > room {
			f.Placed = true
			continue
		}
		room -= cost
		remapped[f.Kin] = true
	}
	return all
}

// oldestMergeable returns the position from which on the room suffices for the kept segments.
func (x Index) oldestMergeable() int {
	room := x.KeptRoom
	for at, s := range slices.Backward(x.Segments) {
		if s.Kept <= tinyFile {
			continue
		}
		room -= s.Kept
		if room < 0 {
			return at + 1
		}
	}
	return 0
}
