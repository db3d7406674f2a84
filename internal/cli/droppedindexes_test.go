package cli

import (
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/rule"
)

func TestARunSaysHowToBringBackWhatIndexDrops(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	before, _ := l.run(exitOK, "", "--index", "vec", "--metric", "cosine", "--recall", "0.97", "--filter", "id", "--max-size", "2GiB", "--hours", closedHours())
	if _, said := l.run(exitOK, "", "--index", "vek", "--dry-run"); !strings.Contains(said, "loses: index on vec (") {
		t.Errorf("a preview says: %s", said)
	}
	_, said := l.run(exitNeedsCare, "", "--index", "vek")
	_, flags, _ := strings.Cut(said, "stays. To bring that back, give: ")
	flags, _, _ = strings.Cut(flags, "\n")
	if flags == "" {
		t.Fatalf("it says: %s", said)
	}
	if after, _ := l.run(exitOK, "", words(flags)...); !rule.Same(before[0], after[0]) {
		t.Errorf("after %s the rule is %+v", flags, after[0])
	}
	if _, said := l.run(exitOK, "", "--index", "id", "--index", "vec:ivf_flat", "--dry-run"); strings.Contains(said, "loses") {
		t.Errorf("nothing is dropped, and it says: %s", said)
	}
}

func TestRestoringFlagsSayWhereTheyFallShort(t *testing.T) {
	got := restoringFlags([]rule.Index{{Column: "other"}}, []rule.Index{{Column: "vec", Name: "mine", Set: []string{"metric=dot"}}})
	if !strings.HasPrefix(got, "--index vec --index other --metric dot (") || !strings.Contains(got, "all vector columns") || !strings.Contains(got, "file of rules") {
		t.Errorf("got %s", got)
	}
}
