package estimate_test

import (
	"math"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/estimate"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/readers"
)

// The sizes are those of builds by pylance 15 on 20,000 vectors of 128 float32.
func TestEstimatedSizes(t *testing.T) {
	column := indextype.Column{Type: "fixed_size_list of float32", Dimension: 128, Rows: 20_000}
	for kind, perRow := range map[indextype.Type]float64{
		indextype.IVFFlat: 514, indextype.IVFSQ: 130, indextype.IVFRQ: 102, indextype.IVFPQ: 16.6, indextype.IVFHNSWSQ: 331,
	} {
		got := estimate.Of(estimate.Build{Mutation: mutation.Create, Type: kind}, column)
		if math.Abs(float64(got.Bytes)/20_000/perRow-1) > 0.1 {
			t.Errorf("%s: got %+v, want %v bytes for each row", kind, got, perRow)
		}
	}
	if column.Rows = indextype.RowsUnknown; estimate.Of(estimate.Build{}, column) != nil {
		t.Error("an estimate without rows")
	}
}

func TestEstimatesWithASizeBound(t *testing.T) {
	for _, c := range []struct {
		rows, most int64
		reader     readers.LanceVersion
		want       indextype.Type
		tooLarge   bool
	}{
		{2_000_000, 0, 0, indextype.IVFFlat, false},
		{10_000, 20e6, 0, indextype.IVFFlat, false},
		{10_000, 2e6, 0, indextype.IVFRQ, false},
		{20_000, 2e6, 0, indextype.IVFRQ, false},
		{20_000, 2e6, readers.Lance(0, 30), indextype.IVFPQ, false},
		{20_000, 1e6, 0, indextype.IVFPQ, false},
		{20_000, 100e3, 0, indextype.IVFPQ, true},
	} {
		spec := estimate.Build{Mutation: mutation.Create, Type: indextype.IVFPQ, OldestReader: c.reader, Goal: indextype.Goal{Choose: true, MaxSize: c.most}}
		got := estimate.Of(spec, indextype.Column{Type: "fixed_size_list of float32", Dimension: 384, Rows: c.rows})
		if got.Type != c.want || got.TooLarge != c.tooLarge || (c.most > 0 && got.Bytes > c.most) != c.tooLarge {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

// Such builds were measured to hold 81 and 132 MiB beside their mapped libraries.
func TestSmallBuildsFitHalfOfASmallContainer(t *testing.T) {
	small := estimate.Setting{JobMemory: 192 << 20}
	for kind, column := range map[indextype.Type]indextype.Column{
		indextype.BTree: {Type: "int64", Rows: 21_200},
		indextype.IVFRQ: {Type: "fixed_size_list of float32", Dimension: 384, Rows: 21_200},
	} {
		if got := estimate.Of(estimate.Build{Mutation: mutation.Create, Type: kind, Setting: small}, column); got.OverBudget {
			t.Errorf("%s: got %+v", kind, got)
		}
	}
}
