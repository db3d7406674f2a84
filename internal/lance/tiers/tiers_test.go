package tiers

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestOneCompactionLeavesNoCrowdOfUnevenFragments(t *testing.T) {
	for _, spread := range []float64{0.5, 1, 2, 4} {
		for seed := range uint64(50) {
			dice := rand.New(rand.NewPCG(seed, 0))
			all := make([]Fragment, 392)
			for i := range all {
				all[i] = Fragment{ID: uint64(i), Rows: 10, Size: 1000 * math.Exp(spread*dice.NormFloat64()), Weight: Unbounded}
			}

			groups, _ := Default.Compaction(all, 0, false)

			if left := len(all) - Saved(groups); left >= 2*Crowd {
				t.Errorf("spread %v, seed %d: %d fragments are left", spread, seed, left)
			}
		}
	}
}

func TestSegmentsStayFewAndAreRarelyRewritten(t *testing.T) {
	const optimizes, newRows, rowBytes = 500, 20, 24
	for _, c := range []struct {
		overhead, floor float64
		most            int
		rewrites        float64
	}{{0, 0, Default.MaxSegments, 5}, {400_000, 0, 3, 5}, {0, 1, 9, 8}, {0, 500_000, 3, 2 * eagerness}} {
		x := Index{Segments: []Segment{{Rows: 100_000, Size: c.overhead + 100_000*rowBytes}}, NewRows: newRows}
		written := 0.0
		for range optimizes {
			kept := len(x.Segments) - Default.ToMerge(x, c.floor)
			rows := x.rowsFrom(kept)
			x.Segments = append(x.Segments[:kept], Segment{Rows: rows, Size: c.overhead + float64(rows*rowBytes)})
			written += x.Segments[kept].Size
			if kept == 0 || kept >= c.most {
				t.Fatalf("%+v: an optimize leaves %d segments alone", c, kept)
			}
		}
		if written >= optimizes*(1.5*c.overhead+c.rewrites*rowBytes*newRows) {
			t.Errorf("%+v: %.0f bytes were written", c, written)
		}
	}
}
