package planner

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance/health"
)

// The speed of a worker with two cores, rounded from the benchmarks. Package estimate is more exact, but knows only
// builds, and needs the schema, which the leader does not keep.
const (
	jobOverhead   = 100 * time.Millisecond
	buildOverhead = 500 * time.Millisecond

	vectorBytesPerSecond  = 30e6
	rewriteBytesPerSecond = 100e6
	textRowsPerSecond     = 60e3
	scalarRowsPerSecond   = 500e3

	// widestVector bounds the bytes of a row that a vector index reads. The rest is most likely text or media.
	widestVector = 8 << 10
	// usualRow stands for the bytes of a row where the manifest has no sizes.
	usualRow = 2 << 10
)

// Effort returns roughly how long the task occupies a worker.
func (c *Task) Effort(table *health.Report) time.Duration {
	return effort(table, c.Mutation, c.Index, c.kind)
}

// JobEffort returns roughly how long a job occupies a worker.
func JobEffort(rec *job.Record, table *health.Report) time.Duration {
	return effort(table, rec.Spec.Mutation, rec.Target.IndexName, rec.Spec.IndexType)
}

func effort(table *health.Report, m mutation.Kind, index string, kind indextype.Type) time.Duration {
	switch {
	case m.Builds():
		for _, x := range table.Indexes {
			if kind == "" && x.Name == index {
				kind = x.Type
			}
		}
		return buildOverhead + indexingTime(table, kind, table.Rows)
	case m == mutation.Optimize:
		sum := jobOverhead
		for _, x := range table.Indexes {
			if x.Coverage != nil && (index == "" || x.Name == index) {
				sum += indexingTime(table, x.Type, x.Coverage.UncoveredRows)
			}
		}
		return sum
	case m == mutation.Compact:
		return jobOverhead + timeAt(rowsToCompact(table)*rowWidth(table), rewriteBytesPerSecond)
	}
	return jobOverhead
}

// rowsToCompact counts the rows of the fragments with many deletions, and the new rows. Small fragments are left out
// otherwise: their number says little of their size.
func rowsToCompact(table *health.Report) float64 {
	share := float64(table.WornFragments) / float64(max(table.Fragments, 1))
	return max(share*float64(table.Rows), float64(table.UnindexedRows()))
}

func indexingTime(table *health.Report, kind indextype.Type, rows int64) time.Duration {
	switch {
	case kind.IsVector():
		return timeAt(float64(rows)*min(rowWidth(table), widestVector), vectorBytesPerSecond)
	case kind == indextype.Inverted, kind == indextype.NGram:
		return timeAt(float64(rows), textRowsPerSecond)
	}
	return timeAt(float64(rows), scalarRowsPerSecond)
}

func rowWidth(table *health.Report) float64 {
	if table.LiveBytes < 0 || table.Rows <= 0 {
		return usualRow
	}
	return float64(table.LiveBytes) / float64(table.Rows)
}

// timeAt takes an unknown amount, which is negative, for none.
func timeAt(amount, perSecond float64) time.Duration {
	return time.Duration(max(amount, 0) / perSecond * float64(time.Second))
}
