package tiers

import (
	"slices"
	"testing"
)

func TestWhichKeptFragmentsMayMerge(t *testing.T) {
	const mb = 1e6
	kept := func(size, remaps float64) Fragment {
		return Fragment{Rows: 100, Size: size, Kept: size, Remaps: remaps}
	}
	for name, c := range map[string]struct {
		all  []Fragment
		room float64
		stay []bool
	}{
		"nobody keeps them":           {[]Fragment{{Rows: 100, Size: mb}}, -1, []bool{false}},
		"the smallest get the room":   {[]Fragment{kept(3*mb, 0), kept(mb, 0), kept(2*mb, 0)}, 4 * mb, []bool{true, false, false}},
		"a tiny one needs none":       {[]Fragment{kept(1000, 0), kept(mb, 0)}, 0, []bool{false, true}},
		"unless space is to be freed": {[]Fragment{kept(1000, 0)}, -1, []bool{true}},
		"a remap counts":              {[]Fragment{kept(1000, 5*mb), kept(1000, 5*mb)}, 4 * mb, []bool{true, true}},
		"but only once":               {[]Fragment{kept(1000, 5*mb), kept(1000, 5*mb)}, 6 * mb, []bool{false, false}},
		"a rewrite that frees space":  {[]Fragment{{Rows: 100, Deleted: 50, Size: 2 * mb, Kept: mb}}, -1, []bool{false}},
	} {
		var stay []bool
		for _, f := range Default.Sparing(c.all, c.room) {
			stay = append(stay, f.Placed)
		}
		if !slices.Equal(stay, c.stay) {
			t.Errorf("%s: these stay: %v", name, stay)
		}
	}
}

func TestKeptSegmentsMergeOnlyWithRoomOrForTheLimit(t *testing.T) {
	kept := Segment{Rows: 100_000, Size: 1e6, Kept: 1e6}
	x := Index{Segments: []Segment{kept, kept, {Rows: 100_000, Size: 1e6}}, NewRows: 100_000}
	for room, want := range map[float64]int{0: 1, 1e6: 2, 2e6: 3} {
		x.KeptRoom = room
		if got, asOne := Default.ToMerge(x, 1), Default.PaysAsOne(x, Unbounded, true, false); got != want || asOne != (want == 3) {
			t.Errorf("with room for %v bytes it merges %d segments, and as one: %v", room, got, asOne)
		}
	}
	full := Index{Segments: slices.Repeat([]Segment{kept}, Default.MaxSegments), NewRows: 100_000}
	if Default.ToMerge(full, 1) == 0 {
		t.Error("the index gets more segments than the limit")
	}
}
