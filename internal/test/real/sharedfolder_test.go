//go:build real

package real

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/test/programs"
)

// sharedFolder has one table with a month of history; see sharedfolder.py.
type sharedFolder struct {
	t          *testing.T
	dir, table string
}

func newSharedFolder(t *testing.T, times string) sharedFolder {
	t.Helper()
	f := sharedFolder{t: t, dir: t.TempDir()}
	f.table = filepath.Join(f.dir, "items.lance")
	f.script("history", times)
	return f
}

func (f sharedFolder) script(command string, args ...string) string {
	f.t.Helper()
	script, err := filepath.Abs("sharedfolder.py")
	if err != nil {
		f.t.Fatal(err)
	}
	r := programs.Run(f.t, nil, python, append([]string{"-B", script, command, f.table}, args...)...)
	if r.Code != 0 {
		f.t.Fatalf("%s: %s", command, r)
	}
	return strings.TrimSpace(r.Stdout)
}

// says runs a command on the folder, which must end with a status and say something.
func (f sharedFolder) says(status int, part, command string, args ...string) {
	f.t.Helper()
	p := programs.Launch(f.t, command, nil, programs.Path(f.t, "lancemaster"), slices.Concat([]string{command, f.dir, "--python", python}, args)...)
	if p.Wait(patience); p.ExitCode() != status || !strings.Contains(p.Out(), part) {
		f.t.Fatalf("%s %q exits with %d, want %d and %q:\n%s", command, args, p.ExitCode(), status, part, p.Out())
	}
}

func TestAConflictCopyNeedsAttentionUntilItIsSetAside(t *testing.T) {
	t.Parallel()
	f := newSharedFolder(t, "kept")
	name := f.script("conflict")

	f.says(6, name, "verify")
	f.says(3, name, "run", "--repair")
	f.says(0, "set aside _versions/"+name, "repair", "--yes")

	f.says(0, "no damage found", "verify")
	f.script("look")
}

func TestAnErasureIsUnfinishedWhileATagOrASnapshotRemains(t *testing.T) {
	t.Parallel()
	f := newSharedFolder(t, "kept")
	edit := func(statements string) {
		if r := programs.Run(t, nil, python, "-c", "import lance, sys; ds = lance.dataset(sys.argv[1]); "+statements, f.table); r.Code != 0 {
			t.Fatal(r)
		}
	}
	status := func() string { return programs.Run(t, nil, programs.Path(t, "lancemaster"), "status", f.dir).Stdout }
	must(t, os.Remove(f.table+"/data/orphan.lance")) // it would pass for a write in flight
	edit("ds.tags.create('kept', ds.version); ds.delete('id % 2 = 0')")

	f.says(3, "the tag", "reclaim", "--erase", "--yes")
	if said := status(); !strings.Contains(said, "an erasure is not finished") || strings.Contains(said, "Nothing needs attention") {
		t.Errorf("the status is:\n%s", said)
	}

	must(t, os.CopyFS(f.dir+"/.snapshot/items.lance", os.DirFS(f.table)))
	edit("ds.tags.delete('kept')")
	f.says(3, "Erased 1 of 2", "reclaim", "--erase", "--yes")
	if said := status(); strings.Contains(said, "NOT_ERASED") {
		t.Errorf("the status is:\n%s", said)
	}
}

// The steps are those of the manual.
func TestLeaving(t *testing.T) {
	t.Parallel()
	f := newSharedFolder(t, "kept")
	f.says(0, "freed", "run", "--index", "id", "--keep-versions", "7d")
	f.says(0, "local/items", "run", "--tables", "items", "--lag", "2h")

	f.says(0, "No rule is left", "run", "--forget", "**")
	for _, ours := range []string{f.dir + "/.lancemaster", f.table + "/_lancemaster"} {
		if err := os.RemoveAll(ours); err != nil {
			t.Fatal(err)
		}
	}

	left, _ := filepath.Glob(f.table + "/*")
	beside, _ := filepath.Glob(f.dir + "/*")
	retired, _ := filepath.Glob(f.table + "/_versions/retired*")
	ofLance := func(path string) bool {
		return slices.Contains([]string{"data", "_deletions", "_indices", "_transactions", "_versions"}, filepath.Base(path))
	}
	if others := slices.DeleteFunc(left, ofLance); len(others)+len(retired) > 0 || len(beside) != 1 {
		t.Errorf("left are %q, %q and %q", others, retired, beside)
	}
	if seen := f.script("look"); seen != `{"rows": 200, "indexed": true, "names": []}` {
		t.Errorf("the application sees %s", seen)
	}
}
