package health

import (
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/inspect"
)

func read(t *testing.T, name string) *lance.Dataset {
	t.Helper()
	path, err := filepath.Abs("../../../testdata/lance/" + name)
	if err != nil {
		t.Fatal(err)
	}
	d, err := (&inspect.Reader{Whole: true}).Open(t.Context(), "file://"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// The numbers are what Lance says of these tables; see testdata/lance/make-fixtures.py.
func TestFixtures(t *testing.T) {
	for name, want := range map[string]Report{
		"behind.lance": {
			Version: 7, Rows: 1650, Fragments: 62, SmallFragments: 62, WornFragments: 1, DeletedBytes: 5091, Indexes: []IndexHealth{
				{Name: "id_idx", Type: indextype.BTree, Columns: []string{"id"}, Segments: 2, Coverage: &Coverage{Fragments: 61, UncoveredFragments: 1, UncoveredRows: 200}},
				{Name: "vec_idx", Type: indextype.IVFPQ, Columns: []string{"vec"}, Metric: "l2", Segments: 1, Coverage: &Coverage{Fragments: 1, UncoveredFragments: 61, UncoveredRows: 800}},
			},
		},
		"deferred.lance":  {Version: 4, Rows: 400, Fragments: 1, SmallFragments: 1, Deferred: true, Indexes: []IndexHealth{{Name: "id_idx", Type: indextype.BTree, Columns: []string{"id"}, Segments: 1, Coverage: &Coverage{Fragments: 1}}}},
		"untrained.lance": {Version: 3, Rows: 300, Fragments: 2, SmallFragments: 2, Indexes: []IndexHealth{{Name: "vec_idx", Type: indextype.IVFPQ, Columns: []string{"vec"}, Metric: "l2", Segments: 1, Coverage: &Coverage{UncoveredFragments: 2, UncoveredRows: 300}}}},
		"nested.lance": {Version: 4, Rows: 280, Fragments: 2, SmallFragments: 2, DeletedBytes: 822, Indexes: []IndexHealth{
			{Name: "meta.Source_idx", Type: indextype.BTree, Columns: []string{"meta.Source"}, Segments: 1, Coverage: &Coverage{Fragments: 2}},
			{Name: "text_idx", Type: indextype.Inverted, Columns: []string{"text"}, Segments: 1, Coverage: &Coverage{Fragments: 2}},
		}},
	} {
		d := read(t, name)
		got := Of(d)
		if got.LiveBytes <= 0 {
			t.Errorf("%s has %d live bytes", name, got.LiveBytes)
		}
		want.LiveBytes = got.LiveBytes
		want.Schema = SchemaOf(d)
		for i := range got.Indexes {
			if got.Indexes[i].At.Before(d.Timestamp.Add(-24*time.Hour)) || got.Indexes[i].At.After(d.Timestamp.Add(time.Second)) {
				t.Errorf("%s: %s is of %s, the table of %s", name, got.Indexes[i].Name, got.Indexes[i].At, d.Timestamp)
			}
			if got.Indexes[i].UUID == "" {
				t.Errorf("%s: %s has no UUID", name, got.Indexes[i].Name)
			}
			got.Indexes[i].At, got.Indexes[i].UUID = time.Time{}, ""
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s\ngot  %+v\nwant %+v", name, got, want)
		}
	}
	sizes := map[string]int64{}
	for _, x := range read(t, "behind.lance").Indexes {
		sizes[x.Name] += x.Bytes
	}
	if sizes["id_idx"] != 11452 || sizes["vec_idx"] != 12868 {
		t.Errorf("the indexes have %v bytes", sizes)
	}
}

// table has a fragment for each number of rows, a tenth of which are deleted, and an index for each list of fragments.
func table(rows []int64, covers ...[]uint32) *lance.Dataset {
	d := &lance.Dataset{Version: 1}
	for i, n := range rows {
		d.Fragments = append(d.Fragments, lance.Fragment{ID: uint32(i), Rows: n, Deleted: n / 10, Bytes: n})
		d.Rows += n - n/10
	}
	for _, list := range covers {
		d.Indexes = append(d.Indexes, lance.Index{Name: "x", Type: indextype.BTree, FieldIDs: []int32{1}, Covers: roaring.BitmapOf(list...)})
	}
	return d
}

func TestProblems(t *testing.T) {
	const million = 1_000_000
	change := func(d *lance.Dataset, f func(*lance.Dataset)) *lance.Dataset { f(d); return d }
	for _, c := range []struct {
		what   string
		d      *lance.Dataset
		stored int64
		want   string // texts and cures; empty: all is well
	}{
		{what: "empty", d: table(nil, nil)},
		{what: "well", d: table([]int64{million, million}, []uint32{0, 1}), stored: 1e9},
		{what: "a little behind", d: table([]int64{50 * million, million, million}, []uint32{0, 99})},
		{what: "rows behind", d: table([]int64{9 * million, million}, []uint32{0}), want: "10 % of the rows are not in index x (optimize)"},
		{what: "fragments behind", d: table([]int64{90 * million, million, million, million, million}, []uint32{0}), want: "4 fragments are not in index x (optimize)"},
		{what: "covers only what is gone", d: table([]int64{million}, []uint32{7}), want: "index x covers nothing (optimize)"},
		{what: "too few rows to matter", d: table([]int64{200}, nil)},
		{what: "10 segments", d: table([]int64{million}, append(make([][]uint32, 9), []uint32{0})...)},
		{what: "11 segments", d: table([]int64{million}, append(make([][]uint32, 10), []uint32{0})...), want: "index x has 11 segments (optimize)"},
		{what: "overlap", d: table([]int64{million, million}, []uint32{0}, []uint32{0, 1}), want: "index x has 1 fragment twice; drop it and create it again ()"},
		{what: "two columns", d: change(table([]int64{million, million}, []uint32{0}, []uint32{1}), func(d *lance.Dataset) { d.Indexes[1].FieldIDs = []int32{2} }),
			want: "two different indexes have the name x; drop it and create them again ()"},
		{what: "no bitmap", d: change(table([]int64{million}, nil), func(d *lance.Dataset) { d.Indexes[0].Covers = nil }),
			want: "what index x covers is unknown; create it again ()"},
		{what: "49 small fragments", d: table(slices.Repeat([]int64{99_999}, 49))},
		{what: "50 small fragments", d: table(slices.Repeat([]int64{99_999}, 50)), want: "50 small fragments (compact)"},
		{what: "small fragments that cannot merge", d: table(slices.Repeat([]int64{million, 10}, 50))},
		{what: "50 fragments", d: table(slices.Repeat([]int64{100_000}, 50))},
		{what: "deleted rows", d: change(table([]int64{million, million}), func(d *lance.Dataset) { d.Fragments[0].Deleted++ }),
			want: "over 10 % of the rows are deleted in 1 fragment (compact)"},
		{what: "a deferred compaction", d: change(table(slices.Repeat([]int64{1}, 50), nil), func(d *lance.Dataset) { d.Indexes = append(d.Indexes, lance.Index{Name: lance.ReuseIndex}) }),
			want: "50 small fragments (compact)"},
		{what: "rows unknown", d: change(table(make([]int64, 60), []uint32{0}), func(d *lance.Dataset) { d.Rows = indextype.RowsUnknown }),
			want: "59 fragments are not in index x (optimize), the number of its rows is unknown: a very old Lance wrote it ()"},
		{what: "unused files", d: table([]int64{million}), stored: 3_101_000_000, want: "up to 3.1 GB can be freed (cleanup)"},
		{what: "sizes unknown", d: change(table([]int64{million}), func(d *lance.Dataset) { d.Fragments[0].Bytes = lance.BytesUnknown }), stored: 1e12},
		{what: "files without a size", d: change(table([]int64{million}), func(d *lance.Dataset) { d.ReaderFlags = overlays }), stored: 1e12},
	} {
		var got []string
		for _, p := range Of(c.d).Problems(c.stored) {
			got = append(got, p.Line()+" ("+string(p.Cure)+")")
			if p.Degree < 1 {
				t.Errorf("%s: %+v", c.what, p)
			}
		}
		if text := strings.Join(got, ", "); text != c.want {
			t.Errorf("%s\ngot  %s\nwant %s", c.what, text, c.want)
		}
	}
}
