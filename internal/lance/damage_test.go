package lance_test

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// Every proper prefix of a manifest lacks its footer or what the footer names.
func TestTruncatedManifests(t *testing.T) {
	for _, name := range lancetest.DatasetNames {
		b, version := fixtureManifest(t, name)
		for n := range b {
			_, err := inspect.OpenSource(t.Context(), lancetest.OneVersion(version, b[:n]), false)
			if lance.CodeOf(err) != lance.ManifestDamaged || !strings.HasPrefix(err.Error(), fmt.Sprintf("_versions/%d.manifest: ", version)) {
				t.Fatalf("%s cut to %d bytes: %v", name, n, err)
			}
		}
		// The front may be missing as well.
		for n := 1; n < len(b); n++ {
			if d, err := inspect.OpenSource(t.Context(), lancetest.OneVersion(version, b[n:]), false); lance.CodeOf(err) != lance.ManifestDamaged {
				t.Fatalf("%s without its first %d bytes: %+v, %v", name, n, d, err)
			}
		}
	}
}

// The format has no checksum, so a flipped bit may pass. It must then still give
// a dataset that keeps the package's promises.
func TestFlippedBytes(t *testing.T) {
	for _, name := range lancetest.DatasetNames {
		good, version := fixtureManifest(t, name)
		for i := range good {
			for _, mask := range []byte{0x01, 0x80, 0xff} {
				b := []byte(string(good))
				b[i] ^= mask
				d, err := inspect.OpenSource(t.Context(), lancetest.OneVersion(version, b), false)
				checkOutcome(t, d, err, version)
			}
		}
	}
}

// checkOutcome holds whatever a manifest gave against what is promised of it.
func checkOutcome(t testing.TB, d *lance.Dataset, err error, version int64) {
	t.Helper()
	if err != nil {
		switch {
		case d != nil:
			t.Fatalf("a dataset and an error: %v", err)
		case lance.CodeOf(err) != lance.ManifestDamaged && lance.CodeOf(err) != lance.Unsupported && lance.CodeOf(err) != lance.TooNew:
			t.Fatalf("code %q: %v", lance.CodeOf(err), err)
		case len(err.Error()) > 2048 || !isPrintable(err.Error()):
			t.Fatalf("an unfit message of %d bytes: %.200q", len(err.Error()), err.Error())
		}
		return
	}
	if d.Rows < indextype.RowsUnknown {
		t.Fatalf("%d rows", d.Rows)
	}
	if d.Version != version || d.ReaderFlags>>lance.FragmentTree != 0 {
		t.Fatalf("version %d, reader flags %d", d.Version, d.ReaderFlags)
	}
	if y := d.Timestamp.Year(); y < 1 || y > 9999 {
		t.Fatalf("timestamp %v", d.Timestamp)
	}
	ids := map[int32]bool{-1: true}
	for _, f := range d.Fields {
		if f.ID < 0 || ids[f.ID] || !ids[f.ParentID] {
			t.Fatalf("field %+v is out of the tree", f)
		}
		ids[f.ID] = true
		if _, err := lance.SchemaContract(lance.Column{Field: f, Path: f.Name}); err != nil && lance.CodeOf(err) != lance.ColumnUnsupported {
			t.Fatal(err)
		}
	}
	for _, x := range d.Indexes {
		if len(x.FieldIDs) > lance.MaxIndexFields || x.DatasetVersion < 0 || (x.Type == indextype.IVFPQ) != (x.Metric != "") {
			t.Fatalf("index %+v", x)
		}
	}
}

func isPrintable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f })
}

func TestDamage(t *testing.T) {
	good := lancetest.File(lancetest.OneColumn(), nil)
	body := good[:len(good)-lance.FooterLen]
	withFooter := func(f []byte) []byte { return append([]byte(string(body)), f...) }
	field := func(m lancetest.Msg) []byte {
		return lancetest.File(lancetest.Msg{}.Raw(1, m).Num(3, 1), nil)
	}
	index := func(m lancetest.Msg) []byte {
		return lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Raw(1, m))
	}
	vector := func(m lancetest.Msg) []byte {
		return index(lancetest.Msg{}.Text(3, "x").Raw(6, lancetest.Msg{}.Text(1, "VectorIndexDetails").Raw(2, m)))
	}
	deep := lancetest.Msg{}.Raw(1, lancetest.Column(0, "f", "struct")).Num(3, 1)
	for i := range int64(lance.MaxDepth) {
		deep = deep.Raw(1, lancetest.Msg{}.Int(3, i+1).Int(4, i))
	}
	for _, c := range []struct {
		what string
		b    []byte
		code lance.Code
		say  string
	}{
		{"empty", nil, lance.ManifestDamaged, "0 bytes long"},
		{"foreign", append([]byte(strings.Repeat("row group ", 50)), "PAR1"...), lance.ManifestDamaged, `ends in "PAR1"`},
		{"foreign and binary", make([]byte, 1000), lance.ManifestDamaged, `"\x00\x00\x00\x00"`},
		{"newer major", withFooter(lancetest.Footer(0, 1, 2, "LANC")), lance.TooNew, "a manifest in the format 1.2"},
		{"newer minor", withFooter(lancetest.Footer(0, 0, 3, "LANC")), lance.TooNew, "a manifest in the format 0.3"},
		{"older minor", withFooter(lancetest.Footer(0, 0, 0, "LANC")), lance.Unsupported, "version 0.0; only 0.1 and 0.2"},
		{"negative position", withFooter(lancetest.Footer(math.MaxUint64, 0, 2, "LANC")), lance.ManifestDamaged, "position"},
		{"position in the footer", withFooter(lancetest.Footer(uint64(len(body)), 0, 2, "LANC")), lance.ManifestDamaged, "position"},
		{"position off by one", withFooter(lancetest.Footer(1, 0, 2, "LANC")), lance.ManifestDamaged, "the manifest"},
		{"bytes after the manifest", append(append([]byte(string(body)), 0), lancetest.Footer(0, 0, 2, "LANC")...), lance.ManifestDamaged, "not at the footer"},
		{
			"no version",
			lancetest.File(lancetest.Msg{}.Raw(1, lancetest.Column(0, "id", "int64")), nil),
			lance.ManifestDamaged, "version 1 and the manifest in it for version 0",
		},
		{"another version", lancetest.File(lancetest.OneColumn().Num(3, 2), nil), lance.ManifestDamaged, "for version 2"},
		{"a version past i64", lancetest.File(lancetest.OneColumn().Num(3, math.MaxUint64), nil), lance.ManifestDamaged, "version: the number 18446744073709551615"},
		{"version as text", lancetest.File(lancetest.OneColumn().Text(3, "1"), nil), lance.ManifestDamaged, "version: wire type 2"},
		{"reader flags as text", lancetest.File(lancetest.OneColumn().Text(9, "1"), nil), lance.ManifestDamaged, "reader flags: wire type 2"},
		{"features that change what is read", lancetest.File(lancetest.OneColumn().Num(9, 1|1<<12|1<<13|1<<63), nil), lance.TooNew, "feature flag 12, 63,"},
		{
			"more covering fields than fields",
			lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Raw(1, lancetest.Msg{}.Int(2, 1).Raw(11, []byte{1, 2}))),
			lance.ManifestDamaged, "2 covering fields of 1",
		},
		{"timestamp of nowhen", lancetest.File(lancetest.OneColumn().Raw(7, lancetest.Msg{}.Int(1, math.MaxInt64)), nil), lance.ManifestDamaged, "timestamp"},
		{"negative nanoseconds", lancetest.File(lancetest.OneColumn().Raw(7, lancetest.Msg{}.Int(2, -1)), nil), lance.ManifestDamaged, "timestamp"},
		{"a cut tag", lancetest.File(append(lancetest.OneColumn(), 0x80), nil), lance.ManifestDamaged, "the manifest: at byte"},
		{"field number zero", lancetest.File(append(lancetest.OneColumn(), 0x00, 0x01), nil), lance.ManifestDamaged, "the manifest: at byte"},
		{"a group", lancetest.File(append(lancetest.OneColumn(), 0x13, 0x14), nil), lance.ManifestDamaged, "wire type 3"},
		{"a fragment as number", lancetest.File(lancetest.OneColumn().Num(2, 1), nil), lance.ManifestDamaged, "fragment: wire type 0"},
		{
			"rows past i64",
			lancetest.File(lancetest.OneColumn().Raw(2, lancetest.Msg{}.Num(4, 1<<63)), nil),
			lance.ManifestDamaged, "fragment: rows: the number 9223372036854775808",
		},
		{
			"rows past i64 in all",
			lancetest.File(lancetest.OneColumn().Raw(2, lancetest.Msg{}.Num(4, 1<<62)).Raw(2, lancetest.Msg{}.Num(4, 1<<62)), nil),
			lance.ManifestDamaged, "make no sense",
		},
		{
			"more deleted than there are",
			lancetest.File(lancetest.OneColumn().Raw(13, lancetest.Msg{}.Text(1, "lance")).Raw(2, lancetest.Msg{}.Num(4, 2).Raw(3, lancetest.Msg{}.Num(4, 3))), nil),
			lance.ManifestDamaged, "2 rows, 3 of them deleted",
		},
		{
			"a deletion file as number",
			lancetest.File(lancetest.OneColumn().Raw(2, lancetest.Msg{}.Num(3, 2)), nil),
			lance.ManifestDamaged, "deletion file: wire type 0",
		},
		{"a field as number", lancetest.File(lancetest.OneColumn().Num(1, 1), nil), lance.ManifestDamaged, "field description 2: wire type 0"},
		{"a name as number", field(lancetest.Msg{}.Num(2, 1)), lance.ManifestDamaged, "field description 1: name: wire type 0"},
		{"a name not UTF-8", field(lancetest.Msg{}.Text(2, "\xff")), lance.ManifestDamaged, "name: a text that is not valid UTF-8"},
		{"a group in a field", field(lancetest.Msg{0x0b, 0x0c}), lance.ManifestDamaged, "wire type 3"},
		{"an id past i32", field(lancetest.Msg{}.Num(3, 1<<40)), lance.ManifestDamaged, "id: the number 1099511627776"},
		{"a negative id", field(lancetest.Msg{}.Int(3, -5).Int(4, -1)), lance.ManifestDamaged, "id -5 is negative"},
		{"a parent of its own", field(lancetest.Msg{}.Int(3, 5).Int(4, 5)), lance.ManifestDamaged, "parent id 5"},
		{"a parent that is none", field(lancetest.Msg{}.Int(3, 5).Int(4, -2)), lance.ManifestDamaged, "parent id -2"},
		{"no parent given and no field 0", field(lancetest.Msg{}.Int(3, 5)), lance.ManifestDamaged, "parent id 0"},
		{"an id twice", lancetest.File(lancetest.OneColumn().Raw(1, lancetest.Column(0, "again", "int8")), nil), lance.ManifestDamaged, "id 0 is taken"},
		{"nested too deep", lancetest.File(deep, nil), lance.Unsupported, "field description 129: fields nest more than 128 deep"},
		{"index section nowhere", lancetest.File(lancetest.OneColumn().Num(6, 1<<40), nil), lance.ManifestDamaged, "the index section: its position 1099511627776"},
		{
			"index section past i64",
			lancetest.File(lancetest.OneColumn().Num(6, math.MaxUint64), nil),
			lance.ManifestDamaged, "index section offset: the number 18446744073709551615",
		},
		{"index section too long", lancetest.File(lancetest.OneColumn().Num(6, 4), nil), lance.ManifestDamaged, "the index section"},
		{"an index as number", lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Num(1, 1)), lance.ManifestDamaged, "the index section: index 1: wire type 0"},
		{"a short uuid", index(lancetest.Msg{}.Raw(1, lancetest.Msg{}.Text(1, "short"))), lance.ManifestDamaged, "index 1: uuid: 5 bytes where 16"},
		{"field ids cut", index(lancetest.Msg{}.Raw(2, []byte{0x80})), lance.ManifestDamaged, "field ids"},
		{"field ids past i32", index(lancetest.Msg{}.Raw(2, protowire.AppendVarint(nil, 1<<40))), lance.ManifestDamaged, "field ids"},
		{"too many field ids, packed", index(lancetest.Msg{}.Raw(2, make([]byte, lance.MaxIndexFields+1))), lance.Unsupported, "more than 64 numbers"},
		{"built at no version", index(lancetest.Msg{}.Num(4, 1<<63)), lance.ManifestDamaged, "dataset version"},
		{"created at no time", index(lancetest.Msg{}.Num(8, math.MaxUint64)), lance.ManifestDamaged, "creation time"},
		{"created in the year 300000", index(lancetest.Msg{}.Num(8, 9_000_000_000_000_000)), lance.ManifestDamaged, "creation time"},
		{"a metric as text", vector(lancetest.Msg{}.Text(1, "l2")), lance.ManifestDamaged, "index 1: details: metric: wire type 2"},
		{"bits past u32", vector(lancetest.Msg{}.Raw(4, lancetest.Msg{}.Num(1, 1<<32))), lance.ManifestDamaged, "details: compression"},
		{"product quantization as number", vector(lancetest.Msg{}.Num(4, 1)), lance.ManifestDamaged, "compression: wire type 0"},
	} {
		t.Run(c.what, func(t *testing.T) {
			d, err := openBytes(t, c.b)
			lancetest.WantCode(t, err, c.code, c.say, "_versions/1.manifest: ")
			checkOutcome(t, d, err, 1)
		})
	}
}

// What a protobuf decoder must accept.
func TestLeniency(t *testing.T) {
	pq := lancetest.Msg{}.Num(1, 2).Num(2, 16)
	details := func(url string, m lancetest.Msg) lancetest.Msg {
		return lancetest.Msg{}.Text(1, url).Raw(2, m)
	}
	m := lancetest.Msg{}.
		Num(100, 7).Raw(101, []byte("unknown")).Raw(2, lancetest.Msg{}.Num(1, 7).Num(4, 9).Num(4, 5).Num(99, 1)).
		Num(3, 9).Num(3, 1). // the later one counts
		Raw(7, lancetest.Msg{}.Int(1, 10).Num(9, 9)).Raw(7, lancetest.Msg{}.Num(2, 5)).
		Num(9, 1<<12-1).Num(10, 1<<40).
		Raw(1, lancetest.Msg{}.Text(2, "old").Text(2, "new").Num(4, math.MaxUint32).Text(5, "string").Num(6, 2).Num(77, 1)).
		Raw(1, lancetest.Msg{}.Int(3, 1).Text(2, "child").Text(5, "int8")) // no parent given: that is field 0
	m = protowire.AppendFixed32(protowire.AppendTag(m, 102, protowire.Fixed32Type), 1)
	m = protowire.AppendFixed64(protowire.AppendTag(m, 103, protowire.Fixed64Type), 1)
	x := lancetest.Msg{}.Num(50, 1).Raw(1, lancetest.Msg{}.Raw(1, []byte("0123456789abcdef"))).
		Num(2, 3).Raw(2, []byte{4, 5}).Int(2, -1).Raw(2, []byte{7, 8}).Raw(11, []byte{7, 8}).Text(3, "x").
		Raw(6, details("type.googleapis.com/lance.table.VECTORINDEXDETAILS", lancetest.Msg{}.Num(1, 2).Raw(4, pq)))
	d, err := openBytes(t, lancetest.File(m, lancetest.Msg{}.Num(9, 9).Raw(1, x)))
	if err != nil {
		t.Fatal(err)
	}
	want := &lance.Dataset{
		Version: 1, Rows: 5, NamingScheme: lance.V1, ManifestPath: "_versions/1.manifest", ReaderFlags: 1<<12 - 1, WriterFlags: 1 << 40,
		Timestamp: time.Unix(10, 5).UTC(),
		Fields: []lance.Field{
			{ID: 0, ParentID: -1, Name: "new", LogicalType: "string", Nullable: true},
			{ID: 1, ParentID: 0, Name: "child", LogicalType: "int8"},
		},
		Indexes: []lance.Index{{
			UUID: "30313233-3435-3637-3839-616263646566", Name: "x", FieldIDs: []int32{3, 4, 5, -1}, Covering: true,
			Type: indextype.IVFPQ, TypeURL: "type.googleapis.com/lance.table.VECTORINDEXDETAILS", Metric: lance.Dot, NumBits: 2, NumSubVectors: 16,
		}},
	}
	if !reflect.DeepEqual(d, want) {
		t.Errorf("got  %+v\nwant %+v", d, want)
	}
}

func TestIndexTypes(t *testing.T) {
	pq := func() lancetest.Msg { return lancetest.Msg{}.Raw(4, lancetest.Msg{}.Num(1, 8).Num(2, 4)) }
	for _, c := range []struct {
		what, url string
		value     lancetest.Msg
		want      lance.Index
	}{
		{"btree", "/lance.table.BTreeIndexDetails", nil, lance.Index{Type: indextype.BTree}},
		{"another package", "x.y/lance.index.pb.bitmapindexdetails", nil, lance.Index{Type: indextype.Bitmap}},
		{"a longer name", "/lance.table.SuperBTreeIndexDetails", nil, lance.Index{}},
		{"full text", "/lance.table.InvertedIndexDetails", nil, lance.Index{Type: indextype.Inverted}},
		{"parts of words", "/lance.table.NGramIndexDetails", nil, lance.Index{Type: indextype.NGram}},
		{"another type", "/lance.table.MinHashIndexDetails", nil, lance.Index{}},
		{"no package", "BTreeIndexDetails", nil, lance.Index{Type: indextype.BTree}},
		{"pq, l2", "/VectorIndexDetails", pq(), lance.Index{Type: indextype.IVFPQ, Metric: lance.L2, NumBits: 8, NumSubVectors: 4}},
		{"pq, cosine", "/VectorIndexDetails", pq().Num(1, 1), lance.Index{Type: indextype.IVFPQ, Metric: lance.Cosine, NumBits: 8, NumSubVectors: 4}},
		{"pq, hamming", "/VectorIndexDetails", pq().Num(1, 3), lance.Index{Type: indextype.IVFPQ, Metric: lance.Hamming, NumBits: 8, NumSubVectors: 4}},
		{"pq, a metric to come", "/VectorIndexDetails", pq().Num(1, 9), lance.Index{Type: indextype.IVFPQ, Metric: "metric(9)", NumBits: 8, NumSubVectors: 4}},
		{"pq without numbers", "/VectorIndexDetails", lancetest.Msg{}.Raw(4, nil), lance.Index{Type: indextype.IVFPQ, Metric: lance.L2}},
		{"nothing recorded", "/VectorIndexDetails", nil, lance.Index{}},
		{"a graph over pq", "/VectorIndexDetails", pq().Raw(3, nil), lance.Index{Type: indextype.IVFHNSWPQ, Metric: lance.L2, NumBits: 8, NumSubVectors: 4}},
		{"scalar quantization", "/VectorIndexDetails", lancetest.Msg{}.Raw(5, lancetest.Msg{}.Num(1, 8)), lance.Index{Type: indextype.IVFSQ, Metric: lance.L2, NumBits: 8}},
		{"rabit quantization", "/VectorIndexDetails", lancetest.Msg{}.Raw(6, lancetest.Msg{}.Num(1, 5).Num(2, 1)), lance.Index{Type: indextype.IVFRQ, Metric: lance.L2, NumBits: 5}},
		{"a graph over whole vectors", "/VectorIndexDetails", lancetest.Msg{}.Raw(3, nil).Raw(8, nil), lance.Index{Type: indextype.IVFHNSWFlat, Metric: lance.L2}},
		{"a graph over what is to come", "/VectorIndexDetails", lancetest.Msg{}.Raw(3, nil).Raw(7, nil), lance.Index{}},
	} {
		t.Run(c.what, func(t *testing.T) {
			c.want.Name, c.want.TypeURL = "x", c.url
			details := lancetest.Msg{}.Text(1, c.url).Raw(2, c.value)
			d, err := openBytes(t, lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Raw(1, lancetest.Msg{}.Text(3, "x").Raw(6, details))))
			if err != nil || !reflect.DeepEqual(d.Indexes, []lance.Index{c.want}) {
				t.Errorf("got %+v, %v; want %+v", d, err, c.want)
			}
		})
	}
	d, err := openBytes(t, lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Raw(1, lancetest.Msg{}.Text(3, "bare"))))
	if err != nil || !reflect.DeepEqual(d.Indexes, []lance.Index{{Name: "bare"}}) {
		t.Errorf("an index without details: got %+v, %v", d, err)
	}
	if d, err := openBytes(t, lancetest.File(lancetest.OneColumn(), lancetest.Msg{})); err != nil || len(d.Indexes) != 0 {
		t.Errorf("an empty index section: got %+v, %v", d, err)
	}
}

// Rows are those that are left. The number is unknown if one fragment does not give its own.
func TestRows(t *testing.T) {
	fragment := func(rows uint64) lancetest.Msg { return lancetest.Msg{}.Num(4, rows) }
	for _, c := range []struct {
		what      string
		fragments []lancetest.Msg
		want      int64
	}{
		{"an empty table", nil, 0},
		{"deletions", []lancetest.Msg{fragment(10), fragment(10).Raw(3, lancetest.Msg{}.Num(4, 3))}, 17},
		{"all deleted", []lancetest.Msg{fragment(10).Raw(3, lancetest.Msg{}.Num(4, 10))}, 0},
		{"an old fragment", []lancetest.Msg{fragment(10), fragment(0)}, indextype.RowsUnknown},
		{"the wrong counts of Lance 0.8.0", []lancetest.Msg{fragment(30).Raw(3, lancetest.Msg{}.Num(4, 70)), fragment(2)}, indextype.RowsUnknown},
		{"old deletions", []lancetest.Msg{fragment(10).Raw(3, nil), fragment(10)}, indextype.RowsUnknown},
	} {
		m := lancetest.OneColumn()
		for _, f := range c.fragments {
			m = m.Raw(2, f)
		}
		if d, err := openBytes(t, lancetest.File(m, nil)); err != nil || d.Rows != c.want {
			t.Errorf("%s: %+v, %v; want %d rows", c.what, d, err, c.want)
		}
	}
}

// An index section anywhere before the manifest, with other sections around it.
func TestIndexSectionOffset(t *testing.T) {
	b := []byte("another section")
	offset := uint64(len(b))
	b = append(b, lancetest.Framed(lancetest.Msg{}.Raw(1, lancetest.Msg{}.Text(3, "x")))...)
	position := uint64(len(b))
	b = append(append(b, lancetest.Framed(lancetest.OneColumn().Num(6, offset))...), lancetest.Footer(position, 0, 2, "LANC")...)
	d, err := openBytes(t, b)
	if err != nil || len(d.Indexes) != 1 || d.Indexes[0].Name != "x" {
		t.Errorf("got %+v, %v", d, err)
	}
}

// A manifest larger than the window reads the same as a small one. It has wanted and unwanted messages of every size
// around the window's.
func TestManifestLargerThanTheWindow(t *testing.T) {
	m, indexes := lancetest.Msg{}, lancetest.Msg{}
	var names []string
	for i, size := range []int{0, 1, lance.WindowSize - 64, lance.WindowSize - 1, lance.WindowSize, lance.WindowSize + 1, 3 * lance.WindowSize, 7, 100} {
		name := fmt.Sprintf("c%d", i)
		names = append(names, name)
		m = m.Raw(2, lancetest.Msg{}.Raw(2, make([]byte, size)).Num(4, 1)).Raw(99, make([]byte, size))
		m = m.Raw(1, lancetest.Column(int64(i), name, "int8").Raw(10, make([]byte, size)))
		indexes = indexes.Raw(1, lancetest.Msg{}.Raw(5, make([]byte, size)).Text(3, name)).Raw(2, make([]byte, size))
	}
	d, err := openBytes(t, lancetest.File(m.Num(3, 1), indexes))
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range names {
		if d.Fields[i].Name != name || d.Indexes[i].Name != name {
			t.Errorf("%d: field %q, index %q, want %q", i, d.Fields[i].Name, d.Indexes[i].Name, name)
		}
	}
	if len(d.Fields) != len(names) || len(d.Indexes) != len(names) || d.Rows != int64(len(names)) {
		t.Errorf("%d fields, %d indexes, %d rows, want %d", len(d.Fields), len(d.Indexes), d.Rows, len(names))
	}
}

// sparse is a file of which only some ranges are not zero.
type sparse struct {
	size  int64
	parts map[int64][]byte
}

func (s sparse) Versions(_ context.Context, visit func(string) error) error {
	return visit("1.manifest")
}
func (s sparse) Open(context.Context, string) (lance.Object, error) { return s, nil }
func (s sparse) Size() int64                                        { return s.size }
func (s sparse) Close() error                                       { return nil }

func (s sparse) ReadRange(_ context.Context, p []byte, off int64) error {
	clear(p)
	for at, b := range s.parts {
		for i, x := range b {
			if j := at + int64(i) - off; j >= 0 && j < int64(len(p)) {
				p[j] = x
			}
		}
	}
	return nil
}

// sparseManifest is a file of the given size whose manifest begins with m and
// claims all the rest.
func sparseManifest(size int64, m lancetest.Msg) sparse {
	length := uint32(size - lance.FooterLen - 4)
	head := append([]byte{byte(length), byte(length >> 8), byte(length >> 16), byte(length >> 24)}, m...)
	return sparse{size: size, parts: map[int64][]byte{0: head, size - lance.FooterLen: lancetest.Footer(0, 0, 2, "LANC")}}
}

// The lengths that a hostile file claims must not decide how much memory is allocated.
func TestHostileLengths(t *testing.T) {
	claim := func(field protowire.Number, n uint64) lancetest.Msg {
		return protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.BytesType), n)
	}
	const most = lance.MaxManifest
	many := func(field protowire.Number, n int, m lancetest.Msg) lancetest.Msg {
		var all lancetest.Msg
		for range n {
			all = all.Raw(field, m)
		}
		return all
	}
	for _, c := range []struct {
		what string
		src  tablefs.Source
		code lance.Code
		say  string
	}{
		{"a file past the limit", sparseManifest(most+1, lancetest.OneColumn()), lance.Unsupported, "268435457 bytes long; the limit is 268435456"},
		{"a file of 2^62 bytes", sparse{size: 1 << 62}, lance.Unsupported, "the limit"},
		{"one field description of 200 MiB", sparseManifest(most, claim(1, 200<<20)), lance.Unsupported, "209715200 bytes long; the limit"},
		{"a timestamp of 200 MiB", sparseManifest(most, claim(7, 200<<20)), lance.Unsupported, "209715200 bytes long"},
		{"a length past the file", sparseManifest(most, claim(1, 300<<20)), lance.ManifestDamaged, "claims 314572800 bytes"},
		{"a fragment past the file", sparseManifest(most, claim(2, 1<<63)), lance.ManifestDamaged, "claims 9223372036854775808 bytes"},
		{"a fragment of 2^64-1 bytes", sparseManifest(most, claim(2, math.MaxUint64)), lance.ManifestDamaged, "claims"},
		{"200 MiB of zeros", sparseManifest(most, lancetest.OneColumn().Raw(2, nil)), lance.ManifestDamaged, "at byte"},
		{
			"a long name",
			lancetest.OneVersion(1, lancetest.File(lancetest.Msg{}.Raw(1, lancetest.Column(0, strings.Repeat("x", lance.MaxText+1), "int8")), nil)),
			lance.Unsupported, "a text of 65537 bytes",
		},
		{
			"too many indexes",
			lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), many(1, lance.MaxIndexes+1, nil))),
			lance.Unsupported, "more than 65536 indexes",
		},
		{
			"field ids, one by one",
			lancetest.OneVersion(1, lancetest.File(lancetest.OneColumn(), lancetest.Msg{}.Raw(1, many(2, lance.MaxIndexFields+1, []byte{1})))),
			lance.Unsupported, "more than 64 numbers",
		},
	} {
		t.Run(c.what, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := inspect.OpenSource(t.Context(), c.src, false)
			runtime.ReadMemStats(&after)
			lancetest.WantCode(t, err, c.code, c.say)
			limit := uint64(4 << 20)
			if strings.HasPrefix(c.what, "too many") {
				limit = 64 << 20 // the list itself, as far as it is allowed to grow, with what append left behind
			}
			if got := after.TotalAlloc - before.TotalAlloc; got > limit {
				t.Errorf("allocated %d bytes, want at most %d", got, limit)
			}
		})
	}
}

func TestLimitsOfTheSchema(t *testing.T) {
	m := lancetest.Msg{}
	for i := range int64(lance.MaxFields) {
		m = m.Raw(1, lancetest.Msg{}.Int(3, i).Int(4, -1))
	}
	if d, err := openBytes(t, lancetest.File(m.Num(3, 1), nil)); err != nil || len(d.Fields) != lance.MaxFields {
		t.Errorf("as many fields as are allowed: %v", err)
	}
	_, err := openBytes(t, lancetest.File(m.Raw(1, lancetest.Msg{}.Int(3, lance.MaxFields).Int(4, -1)).Num(3, 1), nil))
	lancetest.WantCode(t, err, lance.Unsupported, "more than 65536 fields")

	m = lancetest.Msg{}
	long := strings.Repeat("x", lance.MaxText)
	for i := range int64(lance.MaxTexts/lance.MaxText) + 1 {
		m = m.Raw(1, lancetest.Msg{}.Int(3, i).Int(4, -1).Text(2, long))
	}
	_, err = openBytes(t, lancetest.File(m.Num(3, 1), nil))
	lancetest.WantCode(t, err, lance.Unsupported, "more than 33554432 bytes of names and types")
}
