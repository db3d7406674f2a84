package discover

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/uri"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func TestWhichFoldersBelongToTools(t *testing.T) {
	tools := []string{
		"lost+found", ".snapshot", ".snapshots", "#snapshot", "~snapshot", "@Recently-Snapshot", ".snap", ".zfs", "@GMT-2027.01.05-12.00.00",
		"#recycle", "@Recycle", "$RECYCLE.BIN", ".Recycle.Bin", ".Trash", ".Trash-1000", ".Trashes", ".local/share/Trash", "@eaDir",
		".stversions", ".dropbox.cache", ".sync", ".git", ".dvc", "System Volume Information", "__MACOSX",
	}
	others := []string{
		".continue", ".cognee_system", ".openclaw", ".local", ".cache", ".lancedb", ".git-ai", ".snapdb", "@home", "@scope",
		"snapshots", "backup", "Trash", ".snapshots.lance", "#trash.lance",
	}
	for want, names := range map[bool][]string{true: tools, false: others} {
		for _, name := range names {
			if IsToolFolder(uri.Below("file:///lake", name)) != want {
				t.Errorf("IsToolFolder(%q) is not %t", name, want)
			}
		}
	}
}

func TestAToolFolderIsListedInPlaceOfItsTables(t *testing.T) {
	dir := t.TempDir()
	for _, table := range []string{"a", ".continue/b", ".snapshots/1/a", ".snapshots/2/a", "#recycle/a", "#recycle/c"} {
		versions := filepath.Join(dir, table+".lance", "_versions")
		if err := os.MkdirAll(versions, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(versions+"/1.manifest", lancetest.File(lancetest.OneColumn(), nil), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(dir+"/.git/objects", 0o700); err != nil {
		t.Fatal(err)
	}
	root := "file://" + dir
	const maintained, skipped = true, false
	for name, c := range map[string]struct {
		below string
		named []string
		want  map[string]bool
	}{
		"the root": {below: root, want: map[string]bool{"a.lance": maintained, ".continue/b.lance": maintained, ".snapshots": skipped, "#recycle": skipped}},
		"with rules that name some": {
			below: root, named: []string{uri.Below(root, ".snapshots"), uri.Below(root, "#recycle/c")},
			want: map[string]bool{
				"a.lance": maintained, ".continue/b.lance": maintained, ".snapshots/1/a.lance": maintained, ".snapshots/2/a.lance": maintained,
				"#recycle/c.lance": maintained, "#recycle": skipped,
			},
		},
		"a tool folder itself": {below: root + "/.snapshots/1", want: map[string]bool{".snapshots/1/a.lance": maintained}},
	} {
		found, err := NewFinder(new(inspect.Reader)).List(t.Context(), root, c.below, nil, Effort{Named: c.named})

		got := map[string]bool{}
		for _, table := range found {
			got[uri.UnescapePath(strings.TrimPrefix(table.Locator, root+"/"))] = table.Aside.Code == ""
		}
		if err != nil || !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, c.want)
		}
	}
}

// Root can list any folder, so the failure is given and not provoked.
func TestAClosedToolFolderFailsNoSearch(t *testing.T) {
	for _, named := range []bool{true, false} {
		var failed []string
		s := &search{named: named, failed: func(at string, _ error) { failed = append(failed, at) }}
		s.fail(place{locator: "lost+found", tool: &toolFolder{}}, fs.ErrPermission)
		s.fail(place{locator: "private"}, fs.ErrPermission)
		if len(failed) != 1 || failed[0] != "private" {
			t.Errorf("with named %t, the failures are at %q", named, failed)
		}
	}
}

func TestAClosedFolderThatAPersonMayHaveMadeLeavesADoubtOfClones(t *testing.T) {
	for name, want := range map[string]bool{".backups": true, "@my-snapshots": true, ".snapshot": false, "#recycle": false, "lost+found": false} {
		var doubts bool
		s := &search{failed: func(string, error) { doubts = true }}

		s.fail(place{locator: "file:///lake"}.inTool(name), fs.ErrPermission)

		if doubts != want {
			t.Errorf("%s leaves a doubt: %t", name, doubts)
		}
	}
}

func (p place) inTool(name string) place {
	p.locator = uri.Below(p.locator, name)
	p.tool = &toolFolder{locator: p.locator}
	return p
}
