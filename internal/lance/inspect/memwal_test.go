package inspect

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/objectstore/s3test"
)

// The figures are those that the writers reported; see testdata/memwal.py.
func TestMemWALBacklog(t *testing.T) {
	want := MemWAL{Shards: 2, Entries: 3, EntryBytes: 12952, EntryRows: 1302, Generations: 1, GenerationRows: 20}
	s := s3test.NewServer(t)
	root := t.TempDir()
	if err := os.CopyFS(root, os.DirFS("testdata/memwal.lance")); err != nil {
		t.Fatal(err)
	}
	var last string // the entry with 1000 rows
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, _ fs.DirEntry, err error) error {
		if data, err := os.ReadFile(filepath.Join(root, path)); err == nil {
			s.Put("t.lance/"+path, data)
		}
		if strings.HasSuffix(path, ".arrow") {
			last = path
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	count := func(locator string) MemWAL {
		r := &Reader{Whole: true}
		d, err := r.Open(t.Context(), locator, s.Options())
		if err != nil {
			t.Fatal(err)
		}
		return *r.MemWAL(t.Context(), locator, s.Options(), d)
	}
	for _, locator := range []string{"file://" + root, "s3://lake/t.lance"} {
		if got := count(locator); got != want {
			t.Errorf("%s has %+v", locator, got)
		}
	}
	if err := os.Truncate(filepath.Join(root, last), 1000); err != nil {
		t.Fatal(err)
	}
	if got := count("file://" + root); !got.Partial || got.Error == "" || got.EntryRows != 302 {
		t.Errorf("with a truncated entry: %+v", got)
	}
	s.Put("t.lance/"+last, make([]byte, maxWALBytes+1))
	if got := count("s3://lake/t.lance"); !got.Partial || got.Error != "" || got.Entries != want.Entries {
		t.Errorf("with an entry that is too large to read: %+v", got)
	}
}
