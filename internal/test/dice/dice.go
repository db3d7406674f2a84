// Package dice gives randomized tests their random numbers.
package dice

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// New returns the same numbers in every run with -short, and new ones otherwise. LANCEMASTER_TEST_SEED repeats a run.
func New(t *testing.T) *rand.Rand {
	t.Helper()
	seed := uint64(1)
	if given := os.Getenv("LANCEMASTER_TEST_SEED"); given != "" {
		var err error
		if seed, err = strconv.ParseUint(given, 10, 64); err != nil {
			t.Fatalf("LANCEMASTER_TEST_SEED: %v", err)
		}
	} else if !testing.Short() {
		seed = rand.Uint64() //nolint:gosec // no secret
	}
	t.Logf("repeat these choices with LANCEMASTER_TEST_SEED=%d", seed)
	return rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // no secret
}
