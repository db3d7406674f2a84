//go:build programs

package release

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/pylance"
)

const appendVectors = `import lance, numpy as np, pyarrow as pa, sys
rows = int(sys.argv[2])
vectors = pa.FixedSizeListArray.from_arrays(np.random.default_rng(rows).normal(size=rows * 8).astype("float32"), 8)
lance.write_dataset(pa.table({"id": range(rows), "vector": vectors}), sys.argv[1], mode="append")`

// wantFields checks that a JSON document has every field of the release's, with its type.
func wantFields(t *testing.T, what string, released, now any) {
	t.Helper()
	if lost := missing(types.facts("", released), types.facts("", now)); len(lost) > 0 {
		t.Errorf("%s: no longer true:\n%s\nit prints %v", what, strings.Join(lost, "\n"), now)
	}
}

// A cron job of a release goes on with today's program: the reports keep their fields, and the journal its rule and
// measurements. The old command line then works with today's up.
func TestProgramsRun(t *testing.T) {
	t.Parallel()
	const old = previous
	upgraded, fresh := t.TempDir(), t.TempDir()
	write := func(dir, rows string) { pylance.Run(t, "-c", appendVectors, filepath.Join(dir, "items.lance"), rows) }
	python := today.python(t)
	write(upgraded, "2000")
	write(fresh, "2000")
	for _, more := range []string{"--dry-run=true", "--dry-run=false"} {
		var released, now any
		old.decode(t, nil, &released, "run", upgraded, old.python(t), "--index", "vector", "--recall", "0.9", more)
		today.decode(t, nil, &now, "run", fresh, python, "--index", "vector", "--recall", "0.9", more)
		wantFields(t, "run "+more, released, now)
	}

	// Once, and also to a cron job, it says what has changed.
	const command = "--tables 'local/**' --keep-versions 7d"
	for i, want := range []bool{true, false} {
		if said := today.must(t, nil, "run", upgraded, python, "--quiet"); strings.Contains(said, command) != want {
			t.Errorf("run %d after the upgrade says: %s", i+1, said)
		}
	}
	if said := today.must(t, nil, "run", fresh, python, "--quiet"); said != "" {
		t.Errorf("a rule that is new says: %s", said)
	}

	write(upgraded, "100")
	var report struct {
		Jobs []struct {
			Intent struct{ Mutation string }
		}
		Rules []struct {
			Indexes []struct{ Recall float64 }
		}
	}
	today.decode(t, nil, &report, "run", upgraded, python)
	if len(report.Jobs) != 1 || report.Jobs[0].Intent.Mutation != "OPTIMIZE" {
		t.Errorf("the first run after the upgrade has the jobs %+v, want only an optimize", report.Jobs)
	}
	if len(report.Rules) != 1 || len(report.Rules[0].Indexes) != 1 || report.Rules[0].Indexes[0].Recall != 0.9 {
		t.Errorf("the rules are %+v", report.Rules)
	}

	up := today.start(t, nil, "up", upgraded, python, "--listen", "127.0.0.1:0", "-o", "json")
	env := []string{"LANCEMASTER_ADDR=" + up.ExpectLine(`"address": "(.+?)"`)[1]}
	var table struct {
		Quality []struct {
			History []struct{ Recall float64 }
		}
	}
	old.decode(t, env, &table, "table", "show", "local/items")
	if len(table.Quality) != 1 || len(table.Quality[0].History) != 1 || table.Quality[0].History[0].Recall < 0.9 {
		t.Errorf("the measurements of the old build are %+v", table.Quality)
	}
	write(upgraded, "50")
	for _, line := range []string{"run " + upgraded, "index check local/items", "table list", "status", "keep local/** --lag 10m"} {
		old.must(t, env, strings.Fields(line)...)
	}
}

// The recorded master has lost a catalog's folder, so it refuses a reclaim. Its report is compared here instead.
func TestProgramsReclaim(t *testing.T) {
	t.Parallel()
	wantFields(t, "reclaim", reclaimed(t, previous), reclaimed(t, today))
}

// reclaimed returns the plan and the report of a reclaim on a new table.
func reclaimed(t *testing.T, b build) map[string]any {
	t.Helper()
	dir := t.TempDir()
	for range 3 {
		pylance.Run(t, "-c", appendVectors, filepath.Join(dir, "items.lance"), "100")
	}
	reclaim := func(mode string) (document any) {
		b.decode(t, nil, &document, "reclaim", dir, b.python(t), mode, "--erase")
		return document
	}
	return map[string]any{"plan": reclaim("--dry-run"), "report": reclaim("--yes")}
}
