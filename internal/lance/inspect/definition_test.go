package inspect

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

// copied returns the folder of a copy of a fixture.
func copied(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), name)
	if err := os.CopyFS(dir, os.DirFS(lancetest.Fixture(t, name))); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDefinitionsInTheManifest(t *testing.T) {
	r := Reader{Whole: true}
	for _, c := range []struct{ table, index, want string }{
		{"indexed.lance", "Vec_IvfPq", "IVF_PQ metric=l2 num_bits=8 num_sub_vectors=2"},
		{"indexed.lance", "flag_bitmap", "BITMAP "},
		{"nested.lance", "text_idx", "INVERTED ascii_folding=true base_tokenizer=simple language=English lower_case=true " +
			"max_token_length=40 remove_stop_words=true stem=true with_position=false"},
	} {
		dir := copied(t, c.table)
		d, err := r.Open(t.Context(), "file://"+dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		if def := d.Definitions[c.index]; string(def.Type)+" "+strings.Join(def.Set, " ") != c.want {
			t.Errorf("%s is %+v", c.index, def)
		}
		if at, err := r.Written(t.Context(), "file://"+dir, nil, d.Version, d.NamingScheme); err != nil || !at.Equal(d.Stored) {
			t.Errorf("the version was stored at %s, and a probe says %s, %v", d.Stored, at, err)
		}
	}
}

// A damaged file tells nothing or the truth.
func TestTheDefinitionInAnIndexFile(t *testing.T) {
	const uuid = "337c26cc-09ba-4c26-a1db-4901cdcfda94"
	var r Reader
	dir := copied(t, "indexed.lance")
	path := filepath.Join(dir, "_indices", uuid, "index.idx")
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	want := lance.Definition{Type: indextype.IVFPQ, Set: []string{"metric=l2", "num_bits=8", "num_sub_vectors=2"}}
	for cut := range 300 {
		if err := os.WriteFile(path, whole[cut:], 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := r.VectorDefinition(t.Context(), "file://"+dir, nil, uuid)
		if err != nil || !reflect.DeepEqual(got, want) && (cut == 0 || got.Set != nil) {
			t.Errorf("without its first %d bytes the file says %+v, %v", cut, got, err)
		}
	}
}

// Else a cleanup would remove the older versions, which may have the only whole copy of its rows.
func TestATruncatedFileIsMissing(t *testing.T) {
	var r Reader
	dir := copied(t, "typed.lance")
	files, _ := filepath.Glob(filepath.Join(dir, "data", "*"))
	info, err := os.Stat(files[0])
	if err != nil {
		t.Fatal(err)
	}
	for i, size := range []int64{info.Size(), info.Size() - 1, 0} {
		if err := os.Truncate(files[0], size); err != nil {
			t.Fatal(err)
		}
		if loss, err := r.Missing(t.Context(), "file://"+dir, nil); err != nil || loss.Files != min(i, 1) {
			t.Errorf("with %d of %d bytes the loss is %+v, %v", size, info.Size(), loss, err)
		}
	}
}
