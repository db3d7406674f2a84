//go:build bench

package bench

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/test/programs"
)

func TestMain(m *testing.M) { os.Exit(programs.Main(m)) }

// scaled shrinks an amount of work by LANCEMASTER_BENCH_SCALE.
func scaled(b *testing.B, n int) int {
	b.Helper()
	text := cmp.Or(os.Getenv("LANCEMASTER_BENCH_SCALE"), "1")
	scale, err := strconv.ParseFloat(text, 64)
	if err != nil || scale <= 0 {
		b.Fatalf("LANCEMASTER_BENCH_SCALE=%s is no positive number", text)
	}
	return max(1, int(float64(n)*scale))
}

func figure(work, measured, baseline, goal string) {
	fmt.Printf("figure:\t%s\t%s\t%s\t%s\n", work, measured, baseline, goal)
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// randomHash and randomUUID are as incompressible as the real ones.
func randomHash() (h job.Hash) {
	_, _ = rand.Read(h[:]) // never fails
	return h
}

func randomUUID() string {
	h := randomHash()
	return job.UUID([16]byte(h[:]))
}
