package planner

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// The table and the times are those of make bench-large.
func TestEffortIsWithinTwiceOfWhatWasMeasured(t *testing.T) {
	table := &health.Report{Rows: 2_000_000, LiveBytes: 3_300e6, Fragments: 2, WornFragments: 2, Indexes: []health.IndexHealth{
		{Name: "vec", Type: indextype.IVFRQ, Coverage: &health.Coverage{UncoveredRows: 100_000}},
		{Name: "text", Type: indextype.Inverted, Coverage: &health.Coverage{UncoveredRows: 100_000}},
	}}
	for _, c := range []struct {
		task     Task
		measured time.Duration
	}{
		{Task{Mutation: mutation.Replace, Index: "vec"}, 79 * time.Second},
		{Task{Mutation: mutation.Replace, Index: "text"}, 28 * time.Second},
		{Task{Mutation: mutation.Create, Index: "id", kind: indextype.BTree}, 4 * time.Second},
		{Task{Mutation: mutation.Optimize}, 8 * time.Second},
		{Task{Mutation: mutation.Compact}, 45 * time.Second},
	} {
		if got := c.task.Effort(table); got < c.measured/2 || got > 2*c.measured {
			t.Errorf("%s %s: %s, and it took %s", c.task.Mutation, c.task.Index, got, c.measured)
		}
	}
}
