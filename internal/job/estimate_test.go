package job_test

import (
	"math"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
)

// The sizes are those of builds by pylance 15 on 20,000 vectors of 128 float32.
func TestEstimatedSizes(t *testing.T) {
	column := job.Column{Type: "fixed_size_list of float32", Dimension: 128, Rows: 20_000}
	for kind, perRow := range map[job.IndexType]float64{
		job.IndexIVFFlat: 514, job.IndexIVFSQ: 130, job.IndexIVFRQ: 102, job.IndexIVFPQ: 16.6, job.IndexIVFHNSWSQ: 331,
	} {
		got := job.EstimateBuild(&job.Spec{Mutation: job.MutationCreate, IndexType: kind}, column)
		if math.Abs(float64(got.Bytes)/20_000/perRow-1) > 0.1 {
			t.Errorf("%s: got %+v, want %v bytes for each row", kind, got, perRow)
		}
	}
	if column.Rows = job.RowsUnknown; job.EstimateBuild(&job.Spec{}, column) != nil {
		t.Error("an estimate without rows")
	}
}
