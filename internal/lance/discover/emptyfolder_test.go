package discover

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

// makeTree creates empty files, and folders where a path ends in a slash. It returns the locator of their root.
func makeTree(t *testing.T, paths ...string) string {
	t.Helper()
	root := t.TempDir()
	for _, path := range paths {
		err := os.MkdirAll(filepath.Dir(root+"/"+path), 0o700)
		if err == nil && !strings.HasSuffix(path, "/") {
			err = os.WriteFile(root+"/"+path, nil, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return "file://" + root
}

func TestOnlyAFolderWithoutTablesIsEmpty(t *testing.T) {
	for path, want := range map[string]bool{
		"t.lance/":             true,
		"t.lance/_versions/":   true,
		"t.lance/data/a.lance": true,
		"t.lance/other/notes":  true,

		"other":                              false,
		"t.lance":                            false,
		"t.lance/_versions/1.manifest":       false,
		"t.lance/items.lance/":               false,
		"t.lance/items/_versions/1.manifest": false,
		"t.lance/.lance-reserved":            false,
		"t.lance/.lancemaster/":              false,
	} {
		if got := IsEmptyFolder(makeTree(t, path) + "/t.lance"); got != want {
			t.Errorf("with %s: %v", path, got)
		}
	}
}

func TestWhatWasSetAsideIsNoTable(t *testing.T) {
	root := makeTree(t, ".a.lance.9cd15642-275f-d7d4-d194-c4ba5b67dd1a.aside/_versions/1.manifest", "b.lance/other/")
	found, err := NewFinder(new(inspect.Reader)).List(t.Context(), root, root, nil, Thorough())
	if err != nil || len(found) != 1 || found[0].Locator != root+"/b.lance" {
		t.Errorf("found %+v, %v", found, err)
	}
	path := strings.TrimPrefix(root, "file://")
	if !WasSetAside(path+"/a.lance") || WasSetAside(path+"/b.lance") {
		t.Error("only a.lance was set aside")
	}
}
