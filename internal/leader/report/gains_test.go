package report_test

import (
	"fmt"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func built(m job.Measurement) *job.Record {
	return &job.Record{
		State: job.StateCommitted, Spec: job.Spec{Mutation: mutation.Create}, Target: job.Target{Locator: "s3://b/t.lance"},
		Result: &job.Result{Measurements: []job.Measurement{m}},
	}
}

func TestScalarIndexesDoNotHideTheGainOfAVectorIndex(t *testing.T) {
	var tally report.Tally
	for i := range 25 {
		tally.Add(built(job.Measurement{Index: fmt.Sprint("scalar", i), Type: "BTREE", Rows: 9, Bytes: 10, QueryMillis: 2, ScanMillis: 3}))
	}
	if g := tally.Gains(); g.SpeedUp != 1.5 {
		t.Errorf("alone their speed-up is %v", g.SpeedUp)
	}
	tally.Add(built(job.Measurement{
		Index: "vec", Type: "IVF_RQ", Rows: 9, Bytes: 1000, QueryMillis: 5, ScanMillis: 110, ColdBytes: 700, Recall: new(0.97), FilteredRecall: new(0.6),
	}))
	tally.Add(built(job.Measurement{Index: "empty", Type: "IVF_RQ", QueryMillis: 1, ScanMillis: 1, Recall: new(1.0)}))
	g := tally.Gains()
	if g.SpeedUp != 22 || *g.Recall != 0.97 || *g.LowestFilteredRecall != 0.6 || g.IndexBytes != 1250 || len(g.Indexes) != 20 || g.MoreIndexes != 6 {
		t.Fatalf("got %+v", g)
	}
	if x := g.Indexes[0]; x.Index != "vec" || x.ScanMillis != 110 || x.QueryMillis != 5 || x.ColdBytes != 700 {
		t.Errorf("the first is %+v", x)
	}
}
