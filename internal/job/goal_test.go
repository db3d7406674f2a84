package job_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
)

func TestFewVectorsHaveAChoice(t *testing.T) {
	settings := jobtest.Formed().Settings()
	for rows, want := range map[int64][]job.IndexType{0: nil, 10: {job.IndexIVFFlat}, 256: {job.IndexIVFPQ, job.IndexIVFFlat}} {
		column := job.Column{Name: "vec", Type: "fixed_size_list of float32", Dimension: 8, Rows: rows}
		if got := job.Choices("", nil, column, settings); !slices.Equal(got, want) {
			t.Errorf("%d rows: got %v, want %v", rows, got, want)
		}
	}
}

func TestGoalsOfRules(t *testing.T) {
	for says, x := range map[string]job.RuleIndex{
		"":                    {Recall: 0.9, MaxSize: 1},
		"for 95 % write 0.95": {Recall: 95},
		"negative":            {MaxSize: -1},
		"which is exact":      {Type: "btree", Recall: 0.9},
	} {
		x.Column = "c"
		_, refusal := job.CheckRule(job.Rule{Tables: "lake/*", Indexes: []job.RuleIndex{x}})
		if refusal == nil != (says == "") || refusal != nil && !strings.Contains(refusal.Error(), says) {
			t.Errorf("got %v, want %q", refusal, says)
		}
	}
}

func TestACheckOwesNoRefresh(t *testing.T) {
	for code := job.CodeStaleAdmission; code <= job.CodeNativeInternal; code++ {
		if got := job.Classify(job.MutationCheck, false, code, true); got.Refresh != job.RefreshNotRequired {
			t.Errorf("%s: got %+v", code, got)
		}
	}
}
