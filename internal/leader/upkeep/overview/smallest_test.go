package overview

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSmallest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all, n := rapid.SliceOfN(rapid.IntRange(0, 30), 0, 60).Draw(t, "all"), rapid.IntRange(0, 12).Draw(t, "n")
		want := slices.Sorted(slices.Values(all))[:min(n, len(all))]
		if got := smallest(all, n, cmp.Compare); !slices.Equal(got, want) {
			t.Errorf("got %v, not %v", got, want)
		}
	})
}
