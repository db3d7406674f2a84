package cli

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/cli/flow"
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
	newCLI(Streams{}, nil).addRuleFlags(cmd, &given)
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
		flags := flow.AdvisedFlags(r, advice, nil)
		got := pasted(t, r, flags.String()).Indexes
		if len(got) != 3 || fmt.Sprint(got[:2]) != fmt.Sprint(r.Indexes) || lance.PlainPath(got[2].Column) != column || got[2].Type != "" || got[2].Set != nil {
			t.Errorf("%s asks for %+v", flags, got)
		}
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
