package cli

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// pasted returns a rule after flags have gone through a shell and the command line.
func pasted(t *testing.T, r rule.Rule, flags string) rule.Rule {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "bash", "-c", `printf '%s\0' `+flags).Output()
	ok(t, err)
	var given ruleFlags
	cmd := &cobra.Command{}
	new(cli).addRuleFlags(cmd, &given)
	ok(t, cmd.ParseFlags(strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")))
	edit, err := given.read(cmd.Flags())
	ok(t, err)
	r.AskFor(edit.Columns)
	r, refusal := rule.Check(r)
	if refusal != nil {
		t.Fatalf("%s: %v", flags, refusal)
	}
	return r
}

func TestAdvisedFlagsCanBePasted(t *testing.T) {
	r := rule.Rule{Tables: "local/**", Indexes: []rule.Index{
		{Column: "old", Name: "mine", Recall: 0.99, Set: []string{"metric=dot"}}, {Column: "title", Type: indextype.Inverted},
	}}
	for _, column := range []string{"vector", "meta.vec", "-v", "a,b", `it's "$HOME" *`, " padded ", "dc:fts", "ends:", "向量"} {
		var advice report.IndexAdvice
		advice.AddUnindexed("local/t", &r, health.Report{Unindexed: []string{"OLD", column}})
		flags := advisedFlags(r, advice, nil)
		got := pasted(t, r, flags).Indexes
		if len(got) != 3 || fmt.Sprint(got[:2]) != fmt.Sprint(r.Indexes) || lance.PlainPath(got[2].Column) != column || got[2].Type != "" || got[2].Set != nil {
			t.Errorf("%s asks for %+v", flags, got)
		}
	}
}

func TestAdviceAfterAMistake(t *testing.T) {
	advice := report.IndexAdvice{
		Unindexed: []report.UnindexedColumn{{Column: "vector", Rule: "local/**"}, {Column: "other", Rule: "local/other"}},
		Unknown:   []report.UnknownColumn{{Column: "vektor", Rule: "local/**"}},
	}
	prose := []proseColumn{{Column: "text", Rule: "local/**"}}
	for want, indexes := range map[string][]rule.Index{
		"--index id --index vector":            {{Column: "vektor"}, {Column: "id"}},
		"--index Text:inverted --index vector": {{Column: "Text", Recall: 0.9}},
		"":                                     {{Column: "vektor", Set: []string{"metric=cosine"}}},
	} {
		if got := advisedFlags(rule.Rule{Tables: "local/**", Indexes: indexes}, advice, prose); got != want {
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
	out := &page{}
	advisedColumnsText(out, advice)
	said := out.text.String()
	if strings.Count(said, "\n") > mostAdvised+3 || !strings.Contains(said, "local/t499 and 499 other tables: column vector has 10,124,750 vectors") {
		t.Errorf("it says:%s", said)
	}
	if flags := advisedFlags(r, advice, nil); strings.Count(flags, "--index") != mostAdvised || !strings.HasPrefix(flags, "--index vector --index v499") {
		t.Errorf("the flags are %s", flags)
	}
}

func TestARunGivesItsOwnAdviceOnLongTexts(t *testing.T) {
	var j api.Job
	j.Spec = job.Spec{Column: "body", Origin: job.Origin{Rule: "local/**"}}
	j.Result = &job.Result{Measurements: []job.Measurement{{Index: "body_idx", LongTexts: true, Warnings: []string{"the hint, in any words", "another"}}}}
	var res runResult
	res.noteWarnings(j)
	if len(res.Prose) != 1 || res.Prose[0].Column != "body" || len(res.IndexWarnings) != 1 || !strings.HasSuffix(res.IndexWarnings[0], "another") {
		t.Errorf("got %+v and %q", res.Prose, res.IndexWarnings)
	}
}

func TestAFilterIsWrittenLikeAnIndex(t *testing.T) {
	var columns []string
	cmd := &cobra.Command{}
	filterFlag(cmd, &columns, "")
	ok(t, cmd.ParseFlags([]string{"--filter", `"a,b"`, "--filter", "c,d"}))
	if !slices.Equal(columns, []string{"a,b", "c", "d"}) {
		t.Errorf("got %q", columns)
	}
}
