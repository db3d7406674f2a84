package lance_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

// FuzzManifest: any manifest file gives a valid dataset or a typed refusal, and the same answer twice.
//
// Each input is read as a file and, cut in two, as the messages of a well-framed file. Few changes to a whole file
// leave its frame intact.
func FuzzManifest(f *testing.F) {
	for _, name := range append([]string{"behind.lance", "deferred.lance", "untrained.lance"}, lancetest.DatasetNames...) {
		paths, err := filepath.Glob(filepath.Join(lancetest.Fixture(f, name), lance.VersionsDir, "*"+lance.ManifestSuffix))
		if err != nil || len(paths) == 0 {
			f.Fatalf("no manifests in %s: %v", name, err)
		}
		for _, path := range paths {
			m, ok, err := lance.ParseManifestName(filepath.Base(path))
			if !ok || err != nil {
				f.Fatalf("%s: %v", path, err)
			}
			b, err := os.ReadFile(path)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(m.Version, b, uint16(0))
			manifest, indexes := messagesOf(b)
			f.Add(m.Version, append(indexes, manifest...), uint16(len(indexes)))
		}
	}
	f.Add(int64(1), []byte(nil), uint16(0))
	f.Fuzz(func(t *testing.T, version int64, b []byte, split uint16) {
		version = max(version, 1)
		checkManifest(t, version, b)
		at := min(int(split), len(b))
		checkManifest(t, version, lancetest.File(lancetest.Msg(bytes.Clone(b[at:])).Int(3, version), b[:at:at]))
	})
}

// messagesOf cuts a fixture's file, which has its index section in front, into its
// two messages.
func messagesOf(b []byte) (manifest, indexes []byte) {
	le := binary.LittleEndian
	position := le.Uint64(b[len(b)-lance.FooterLen:])
	indexes = bytes.Clone(b[4 : 4+le.Uint32(b)])
	return b[position+4 : len(b)-lance.FooterLen], indexes
}

func checkManifest(t *testing.T, version int64, b []byte) {
	t.Helper()
	d, err := inspect.OpenSource(t.Context(), lancetest.OneVersion(version, b), true)
	checkOutcome(t, d, err, version)
	again, errAgain := inspect.OpenSource(t.Context(), lancetest.OneVersion(version, b), true)
	if !reflect.DeepEqual(d, again) || (err == nil) != (errAgain == nil) || err != nil && err.Error() != errAgain.Error() {
		t.Fatalf("two answers: %+v, %v and %+v, %v", d, err, again, errAgain)
	}
	if d == nil {
		return
	}
	for _, field := range d.Fields[:min(len(d.Fields), 32)] {
		got, err := d.Column(field.Name)
		if !field.TopLevel() || strings.ContainsAny(field.Name, ".`") {
			continue // it has another path, or none
		}
		if err == nil && (got.Name != field.Name || got.Path != field.Name) {
			t.Fatalf("column %q found as %q", field.Name, got.Path)
		}
		if err != nil && lance.CodeOf(err) != lance.ColumnAmbiguous {
			t.Fatalf("column %q: %v", field.Name, err)
		}
	}
	lower := lance.NewLower()
	for _, x := range d.Indexes[:min(len(d.Indexes), 32)] {
		got, found, err := d.FindIndex(lower(x.Name))
		if lance.CodeOf(err) != lance.IndexAmbiguous && (!found || got.Name != x.Name) {
			t.Fatalf("index %q: %+v, %v, %v", x.Name, got, found, err)
		}
	}
}

// FuzzLogicalType: a type is of one kind. If it has a spelling, its contract is JSON with that spelling.
func FuzzLogicalType(f *testing.F) {
	for _, d := range lancetest.FixtureTable {
		for _, field := range d.Fields {
			f.Add(field.Name, field.LogicalType)
		}
	}
	for _, s := range []string{
		"decimal:256:76:-128", "timestamp:ns:+05:30", `timestamp:s:"<&>\`, "fixed_size_list:halffloat:2147483647",
		"large_string", "uint8", "date64:ms", "dict:string:int32:false", "fixed_size_list:fixed_size_list:float:2:4", "", ":", "::",
	} {
		f.Add("Ünï<>&\u2028\x00", s)
	}
	f.Fuzz(func(t *testing.T, name, s string) {
		parsed := lance.ParseLogicalType(s)
		vector := parsed.Kind == lance.VectorKind
		if named := parsed.Spelling() != ""; named != (parsed.Kind != lance.UnsupportedKind && parsed.Kind != lance.StructKind) {
			t.Fatalf("%q is of kind %d and spelled %q", s, parsed.Kind, parsed.Spelling())
		}
		if vector != (parsed.Dimension > 0) || vector != (parsed.Element != "") {
			t.Fatalf("%q: %+v", s, parsed)
		}
		got, err := lance.SchemaContract(lance.Column{Field: lancetest.Top(1, name, s), Path: name})
		if err != nil {
			if lance.CodeOf(err) != lance.ColumnUnsupported || len(got.Fields) != 0 {
				t.Fatalf("%q, %q: %+v, %v", name, s, got, err)
			}
			return
		}
		var back lance.Contract
		if err := json.Unmarshal([]byte(got.JSON()), &back); err != nil || !reflect.DeepEqual(back, got) {
			t.Fatalf("%s reads back as %+v: %v", got.JSON(), back, err)
		}
		field := back.Fields[0]
		if field.Type != parsed.Spelling() || field.Name != lance.NewLower()(name) || *field.ID != 1 {
			t.Fatalf("%q, %q: %s", name, s, got.JSON())
		}
		if field.Dimension != parsed.Dimension || field.Element != parsed.Element || (field.ElementNullable != nil) != vector {
			t.Fatalf("%q: %s", s, got.JSON())
		}
	})
}
