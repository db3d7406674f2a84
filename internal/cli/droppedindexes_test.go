package cli

import (
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/cli/exit"
)

func TestARunSaysHowToBringBackWhatIndexDrops(t *testing.T) {
	t.Parallel()
	l := newTableFolder(t)
	before, _ := l.run(exit.OK, "", "--index", "vec", "--metric", "cosine", "--recall", "0.97", "--filter", "id", "--max-size", "2GiB", "--hours", closedHours())
	if _, said := l.run(exit.OK, "", "--index", "id", "--dry-run"); !strings.Contains(said, "loses: index on vec (") {
		t.Errorf("a preview says: %s", said)
	}
	_, said := l.run(exit.OK, "", "--index", "id:btree")
	_, flags, _ := strings.Cut(said, "stays. To bring that back, give: ")
	flags, _, _ = strings.Cut(flags, "\n")
	if flags == "" {
		t.Fatalf("it says: %s", said)
	}
	if after, _ := l.run(exit.OK, "", words(flags)...); !reflect.DeepEqual(before[0].Indexes[0], after[0].Indexes[0]) {
		t.Errorf("after %s the rule is %+v", flags, after[0])
	}
	if _, said := l.run(exit.OK, "", "--index", "id", "--index", "vec:ivf_flat", "--dry-run"); strings.Contains(said, "loses") {
		t.Errorf("nothing is dropped, and it says: %s", said)
	}
}
