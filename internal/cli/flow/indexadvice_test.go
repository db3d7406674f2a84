package flow

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

func TestAdviceAfterAMistake(t *testing.T) {
	advice := report.IndexAdvice{
		Unindexed: []report.UnindexedColumn{{Column: "vector", Rule: "local/**"}, {Column: "other", Rule: "local/other"}},
		Unknown:   []report.UnknownColumn{{Column: "vektor", Rule: "local/**"}},
	}
	prose := []ProseColumn{{Column: "text", Rule: "local/**"}}
	for want, indexes := range map[string][]rule.Index{
		"--index id --index vector":            {{Column: "vektor"}, {Column: "id"}},
		"--index Text:inverted --index vector": {{Column: "Text", Recall: 0.9}},
		"":                                     {{Column: "vektor", Set: []string{"metric=cosine"}}},
	} {
		if got := AdvisedFlags(rule.Rule{Tables: "local/**", Indexes: indexes}, advice, prose).String(); got != want {
			t.Errorf("for %+v the flags are %q", indexes, got)
		}
	}
}

func TestAdviceForManyTablesIsShort(t *testing.T) {
	r := rule.Rule{Tables: "local/**"}
	var advice report.IndexAdvice
	for i := range 500 {
		advice.AddUnindexed(fmt.Sprint("local/t", i), &r, health.Report{Rows: int64(20_000 + i), Unindexed: []string{"vector", fmt.Sprint("v", i)}})
	}
	advice.GroupUnindexed()
	said := AdvisedColumns(advice, nil, func(string) remedy.Step { return remedy.Step{} }).Lines(reason.Note)
	if len(said) != mostAdvised || !strings.HasPrefix(said[0], "local/t499 and 499 other tables: column vector has 10,124,750 vectors") {
		t.Errorf("it says: %q", said)
	}
	if flags := AdvisedFlags(r, advice, nil).String(); strings.Count(flags, "--index") != mostAdvised || !strings.HasPrefix(flags, "--index vector --index v499") {
		t.Errorf("the flags are %s", flags)
	}
}

func TestARunGivesItsOwnAdviceOnLongTexts(t *testing.T) {
	var j api.Job
	j.Spec = job.Spec{Column: "body", Origin: job.Origin{Rule: "local/**"}}
	j.Result = &job.Result{Measurements: []job.Measurement{{Index: "body_idx", LongTexts: true, Remarks: reason.Remarks{
		{Severity: reason.Warning, Code: reason.LongTexts, Parts: reason.Parts{Detail: "the hint, in any words"}},
		{Severity: reason.Warning, Parts: reason.Parts{Detail: "another"}},
	}}}}
	var r runner
	warnings := r.indexWarnings(j)
	if len(r.result.Prose) != 1 || r.result.Prose[0].Column != "body" || len(warnings) != 1 || warnings[0].Detail != "another" {
		t.Errorf("got %+v and %+v", r.result.Prose, warnings)
	}
}

func TestRestoringFlagsSayWhereTheyFallShort(t *testing.T) {
	got := restoringFlags([]rule.Index{{Column: "other"}}, []rule.Index{{Column: "vec", Name: "mine", Set: []string{"metric=dot"}}})
	if !strings.HasPrefix(got, "--index vec --index other --metric dot (") || !strings.Contains(got, "all vector columns") || !strings.Contains(got, "file of rules") {
		t.Errorf("got %s", got)
	}
}
