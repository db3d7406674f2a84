package lance

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// Two deferred compactions, recorded in a file: fragments 1 and 2 became 4, then 3 and 4 became 5.
func TestCoversFollowDeferredCompactions(t *testing.T) {
	nest := func(field protowire.Number, parts ...[]byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), slices.Concat(parts...))
	}
	version := func(a, b, into byte) []byte {
		return nest(1, nest(3, nest(2, []byte{8, a}), nest(2, []byte{8, b}), nest(3, []byte{8, into})))
	}
	content := slices.Concat(version(1, 2, 4), version(3, 4, 5))
	root := t.TempDir()
	translated := func() []Index {
		d := &Dataset{
			Fragments: []Fragment{{ID: 5}},
			Indexes:   []Index{{Covers: roaring.BitmapOf(1, 2, 3)}, {Covers: roaring.BitmapOf(1, 2)}, {Name: ReuseIndex, UUID: "id"}},
			reuse:     nest(2, nest(1, []byte("details")), protowire.AppendVarint([]byte{3 << 3}, uint64(len(content)))),
		}
		d.TranslateCovers(func(path string, size int64) ([]byte, error) {
			if size != int64(len(content)) {
				t.Errorf("%d bytes of %d are read", size, len(content))
			}
			return os.ReadFile(filepath.Join(root, path))
		})
		return d.Indexes
	}
	if got := translated()[0].Covers; got != nil {
		t.Errorf("without the file, an index covers %v", got)
	}
	if err := os.MkdirAll(filepath.Join(root, "_indices/id"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "_indices/id/details"), content, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := translated(); !got[0].Covers.Equals(roaring.BitmapOf(5)) || !got[1].Covers.IsEmpty() {
		t.Errorf("the indexes cover %v and %v", got[0].Covers, got[1].Covers)
	}
}
