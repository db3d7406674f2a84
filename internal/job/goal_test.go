package job_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/jobtest"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestFewVectorsHaveAChoice(t *testing.T) {
	settings := jobtest.Formed().Settings()
	for rows, want := range map[int64][]indextype.Type{0: nil, 10: {indextype.IVFFlat}, 256: {indextype.IVFPQ, indextype.IVFFlat}} {
		column := indextype.Column{Name: "vec", Type: "fixed_size_list of float32", Dimension: 8, Rows: rows}
		if got := indextype.Choices("", nil, column, settings); !slices.Equal(got, want) {
			t.Errorf("%d rows: got %v, want %v", rows, got, want)
		}
	}
}

func TestGoalsOfRules(t *testing.T) {
	for says, x := range map[string]rule.Index{
		"":                    {Recall: 0.9, MaxSize: 1},
		"for 95 % write 0.95": {Recall: 95},
		"negative":            {MaxSize: -1},
		"which is exact":      {Type: "btree", Recall: 0.9},
	} {
		x.Column = "c"
		_, refusal := rule.Check(rule.Rule{Tables: "lake/*", Indexes: []rule.Index{x}})
		if refusal == nil != (says == "") || refusal != nil && !strings.Contains(refusal.Error(), says) {
			t.Errorf("got %v, want %q", refusal, says)
		}
	}
}

func TestACheckOwesNoRefresh(t *testing.T) {
	for code := job.CodeStaleAdmission; code <= job.CodeNativeInternal; code++ {
		if got := job.Classify(mutation.Check, false, code, true); got.Refresh != job.RefreshNotRequired {
			t.Errorf("%s: got %+v", code, got)
		}
	}
}
