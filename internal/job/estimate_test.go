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

func TestEstimatesWithASizeBound(t *testing.T) {
	for _, c := range []struct {
		rows, most int64
		reader     job.LanceVersion
		want       job.IndexType
		tooLarge   bool
	}{
		{10_000, 20e6, 0, job.IndexIVFFlat, false},
		{10_000, 2e6, 0, job.IndexIVFRQ, false},
		{20_000, 2e6, 0, job.IndexIVFRQ, false},
		{20_000, 2e6, job.Lance(0, 30), job.IndexIVFPQ, false},
		{20_000, 1e6, 0, job.IndexIVFPQ, false},
		{20_000, 100e3, 0, job.IndexIVFPQ, true},
	} {
		spec := job.Spec{Mutation: job.MutationCreate, IndexType: job.IndexIVFPQ, OldestReader: c.reader, Goal: job.Goal{Choose: true, MaxSize: c.most}}
		got := job.EstimateBuild(&spec, job.Column{Type: "fixed_size_list of float32", Dimension: 384, Rows: c.rows})
		if got.Type != c.want || got.TooLarge != c.tooLarge || got.Bytes > c.most != c.tooLarge {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
