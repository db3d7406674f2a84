package app

import "testing"

func TestOnlyALargeHeapGrowsLess(t *testing.T) {
	for live, want := range map[uint64]int{0: 100, 64 << 20: 100, 128 << 20: 50, 8 << 30: 40} {
		if got := growthPercent(live, serviceGrowth); got != want {
			t.Errorf("a heap of %d bytes grows by %d %%, want %d", live, got, want)
		}
	}
}
