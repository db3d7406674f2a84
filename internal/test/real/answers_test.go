//go:build real

package real

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// traps is a folder of the tables of the engine's tests/traps.py.
type traps struct {
	t      *testing.T
	folder string
}

// python runs some code that knows lance, traps, and the URI of a table, and returns what it prints.
func (tr traps) python(table, code string) string {
	tr.t.Helper()
	engine, err := filepath.Abs("../../worker")
	if err != nil {
		tr.t.Fatal(err)
	}
	start := "import sys, lance\nfrom engine.tests import traps\nuri = sys.argv[1]\n"
	r := programs.Run(tr.t, []string{"PYTHONPATH=" + engine}, python, "-B", "-c", start+code, filepath.Join(tr.folder, table+".lance"))
	if r.Code != 0 {
		tr.t.Fatal(r)
	}
	return strings.TrimSpace(r.Stdout)
}

// run fails unless the command succeeds, and says all of some texts.
func (tr traps) run(flags string, said ...string) {
	tr.t.Helper()
	args := append([]string{"run", tr.folder, "--python", python, "--keep-versions", "7d"}, strings.Fields(flags)...)
	r := programs.Run(tr.t, []string{"XDG_STATE_HOME=" + tr.t.TempDir()}, programs.Path(tr.t, "lancemaster"), args...)
	if r.Code != 0 {
		tr.t.Fatal(r)
	}
	for _, text := range said {
		if !strings.Contains(r.Stdout+r.Stderr, text) {
			tr.t.Errorf("want %q in %s", text, r)
		}
	}
}

func TestNoRunChangesAnAnswer(t *testing.T) {
	t.Parallel()
	tr := traps{t, t.TempDir()}
	const hits = "print(traps.hits(uri, traps.NAME), traps.hits(uri, 'a7'))"
	tables := map[string]struct{ write, ask string }{
		"texts":  {"traps.renamed_texts(uri)", hits},
		"stale":  {"traps.renamed_texts(uri)", hits},
		"blobs":  {"traps.old_blobs(uri)", "print(sorted(traps.values(uri, 'rated.score').items()))"},
		"nested": {"traps.nested_nulls(uri)", "print(sorted(traps.values(uri).items()))"},
		"fm":     {"traps.fm_with_nulls(uri)", `print(lance.dataset(uri).count_rows("NOT contains(c, 'word')"))`},
		"grown":  {"traps.grown(uri, 'IVF_PQ', 9000, range(32), num_sub_vectors=2)", "print(traps.recall(uri) > 0.9)"},
	}
	before := map[string]string{}
	for name, table := range tables {
		before[name] = tr.python(name, table.write+"\n"+table.ask)
	}
	tr.python("stale", "lance.dataset(uri).optimize.optimize_indices(num_indices_to_merge=0)")

	tr.run("", "--recall 0.95", "NOT (contains(", "cannot be merged")

	for name, table := range tables {
		if got := tr.python(name, table.ask); got != before[name] {
			t.Errorf("%s answers %s, and did %s", name, got, before[name])
		}
	}
}

func TestATargetLetsAnOutgrownIndexBeChosenAgain(t *testing.T) {
	t.Parallel()
	tr := traps{t, t.TempDir()}
	tr.python("grown", "traps.grown(uri, 'IVF_PQ', 9000, range(32), num_sub_vectors=2)")

	tr.run("--index vector --recall 0.95")

	const ask = "print(lance.dataset(uri).describe_indices()[0].num_rows_indexed, traps.recall(uri) > 0.9)"
	if got := tr.python("grown", ask); got != "10000 True" {
		t.Errorf("the indexed rows, and whether the recall is high: %s", got)
	}
}
