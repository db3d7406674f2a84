//go:build real

package real

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// newerTable has an index that lacks rows, and something of a newer Lance.
func newerTable(t *testing.T, novelty string) *table {
	t.Helper()
	tb := newTable(t, 2000, nil)
	resultOf(t, tb.launchRun(nil, "--index", "id"), 0)
	tb.lance("append", "3")
	runModule(t, nil, "newer", novelty, tb.address)
	return tb
}

func (tb *table) expect(status int, says string, args ...string) {
	tb.t.Helper()
	r := programs.Run(tb.t, tb.env, programs.Path(tb.t, "lancemaster"), args...)
	if r.Code != status || !strings.Contains(r.Stdout+r.Stderr, says) {
		tb.t.Errorf("%v: want the status %d and %q, got %s", args, status, says, r)
	}
}

func TestATableOfANewerLanceGetsOneVerdictAndNoJob(t *testing.T) {
	t.Parallel()
	for _, novelty := range []string{"reader flag", "writer flag", "index"} {
		t.Run(novelty, func(t *testing.T) {
			t.Parallel()
			const code = "LANCE_TOO_NEW"
			tb := newerTable(t, novelty)
			p := tb.launchRun(nil)
			if r := resultOf(t, p, 3); len(r.Jobs) > 0 || !strings.Contains(p.Out(), code) {
				t.Errorf("the run says %s", p.Out())
			}
			tb.expect(3, code, "run", tb.folder, "--dry-run")
			tb.expect(3, code, "scan", tb.folder, "-o", "json")
			tb.expect(3, code, "reclaim", tb.folder, "--erase", "--yes", "--python", python)
			if novelty == "index" {
				tb.expect(0, "Freed", "reclaim", tb.folder, "--yes", "--python", python)
			} else {
				tb.expect(3, code, "reclaim", tb.folder, "--yes", "--python", python)
				tb.expect(3, code, "repair", tb.folder, "--yes", "--python", python)
			}
			tb.up()
			tb.expect(3, code, "index", "create", tb.name, "kind")
			tb.expect(3, code, "index", "drop", tb.name, "id_idx")
			tb.expect(3, code, "table", "optimize", tb.name)
			tb.expect(3, code, "table", "compact", "local/**")
			if novelty != "reader flag" {
				tb.expect(0, code, "table", "show", tb.name)
			}
		})
	}
}

func TestReclaimLeavesATableWhoseOldVersionNeedsANewerLance(t *testing.T) {
	t.Parallel()
	tb := newerTable(t, "old version")
	before, _ := filepath.Glob(filepath.Join(tb.address, "*", "*"))
	tb.expect(3, "LANCE_TOO_NEW", "reclaim", tb.folder, "--yes", "--python", python)
	if after, _ := filepath.Glob(filepath.Join(tb.address, "*", "*")); !slices.Equal(before, after) {
		t.Errorf("the files were %v, and are %v", before, after)
	}
}

func TestATableOfAMerelyNewerWriterIsMaintained(t *testing.T) {
	t.Parallel()
	newerTable(t, "writer").expectNewerWriterNoted(t)

	tb := newTable(t, 2000, nil)
	tb.script(`lance.dataset(uri).create_scalar_index("kind", "BTREE")`) // which a worker might have committed, too
	runModule(t, nil, "newer", "writer", tb.address)
	tb.expectNewerWriterNoted(t)
}

func (tb *table) expectNewerWriterNoted(t *testing.T) {
	t.Helper()
	p := tb.launchRun(nil, "--index", "id")
	resultOf(t, p, 0)
	if l := tb.look("id_idx"); l.Covered != l.Rows || strings.Count(p.Out(), "NEWER_WRITER") != 1 || !strings.Contains(p.Out(), "Lance 99.1") {
		t.Errorf("the table is %+v after %s", l, p.Out())
	}
}
