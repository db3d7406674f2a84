package lance_test

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/lancetest"
)

func TestColumn(t *testing.T) {
	typed := openFixture(t, "typed.lance")
	for name, want := range map[string]struct {
		id       int32
		path     string
		nullable bool
	}{
		"id": {0, "id", false}, "ID": {0, "id", false}, "entityId": {1, "entityId", false}, "entityid": {1, "entityId", false},
		"vec": {9, "vec", false}, "Vec16": {10, "vec16", false}, "note": {11, "note", true}, "meta": {12, "meta", false},
		"meta.userId": {13, "meta.userId", false}, "META.USERID": {13, "meta.userId", false}, "meta.tag": {14, "meta.tag", true},
		"`id`": {0, "id", false}, "`meta`.`userId`": {13, "meta.userId", false}, // as Lance quotes odd names
	} {
		if c, err := typed.Column(name); err != nil || c.ID != want.id || c.Path != want.path || c.Nullable != want.nullable {
			t.Errorf("%s: %+v, %v; want %+v", name, c, err, want)
		}
	}
	_, err := typed.Column("nope")
	lancetest.WantCode(t, err, lance.ColumnMissing, `"nope"`, "version 1", `its columns are "id", "entityId"`)
	_, err = typed.Column("meta.nope")
	lancetest.WantCode(t, err, lance.ColumnMissing, `"meta.nope"`, `the fields of "meta" are "userId", "tag"`)
	for _, name := range []string{
		"", "userId", "tag", "meta.", ".userId", ".", "meta..userId", "meta.id", "other.userId", "x.meta.userId", "meta.userId.x", "vec.item",
	} {
		_, err = typed.Column(name)
		lancetest.WantCode(t, err, lance.ColumnMissing)
	}
	_, err = typed.Column("meta.`user.id`")
	lancetest.WantCode(t, err, lance.ColumnUnsupported, "dot or a backtick")
}

// A field inside a list has no single value per row.
func TestColumnInAList(t *testing.T) {
	nested := openFixture(t, "nested.lance")
	for _, name := range []string{"tags.item", "items.item", "items.item.sku"} {
		_, err := nested.Column(name)
		lancetest.WantCode(t, err, lance.ColumnMissing)
	}
}

func TestColumnAmbiguous(t *testing.T) {
	d := &lance.Dataset{Version: 1, Fields: []lance.Field{
		lancetest.Top(0, "Key", "int8"), lancetest.Top(1, "KEY", "int8"), {ID: 2, ParentID: -1, Name: "outer", LogicalType: "struct", Nullable: true},
		{ID: 3, ParentID: 2, Name: "solo", LogicalType: "int8"}, lancetest.Top(4, "Solo", "int8"),
		{ID: 5, ParentID: 2, Name: "deep", LogicalType: "struct"}, {ID: 6, ParentID: 5, Name: "leaf", LogicalType: "int8"},
		{ID: 10, ParentID: 5, Name: "Twin", LogicalType: "int8"}, {ID: 11, ParentID: 5, Name: "TWIN", LogicalType: "int8"},
		lancetest.Top(7, "same", "int8"), lancetest.Top(8, "same", "int8"),
		lancetest.Top(9, "ΌΔΟΣ", "int8"),
	}}
	_, err := d.Column("key")
	lancetest.WantCode(t, err, lance.ColumnAmbiguous, `"Key"`, `"KEY"`, "exact")
	if c, err := d.Column("KEY"); err != nil || c.ID != 1 {
		t.Errorf("the exact spelling must win: %+v, %v", c, err)
	}
	if c, err := d.Column("solo"); err != nil || c.ID != 4 {
		t.Errorf("a nested field must not stand in the way of a top-level one: %+v, %v", c, err)
	}
	_, err = d.Column("same")
	lancetest.WantCode(t, err, lance.ColumnAmbiguous)
	_, err = d.Column("outer.deep.twin")
	lancetest.WantCode(t, err, lance.ColumnAmbiguous, "outer.deep.twin", `"Twin"`)
	if c, err := d.Column("OUTER.deep.Leaf"); err != nil || c.ID != 6 || c.Path != "outer.deep.leaf" || !c.Nullable {
		t.Errorf("a field in a struct that may be null: %+v, %v", c, err)
	}
	if c, err := d.Column("όδος"); err != nil || c.ID != 9 {
		t.Errorf("letters beyond ASCII compare in lower case: %+v, %v", c, err)
	}
}

// A wide, deep schema with long names must not make one lookup expensive, and
// its message stays short.
func TestColumnOfHostileSchema(t *testing.T) {
	d := &lance.Dataset{Version: 1}
	long := strings.Repeat("N", 10_000)
	for i := range int32(100) {
		d.Fields = append(d.Fields, lance.Field{ID: i, ParentID: i - 1, Name: long, LogicalType: "struct"})
	}
	for i := int32(100); i < lance.MaxFields; i++ {
		d.Fields = append(d.Fields, lance.Field{ID: i, ParentID: 99, Name: "leaf" + strconv.Itoa(int(i)), LogicalType: "int8"})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := d.Column("absent" + strings.Repeat("é", 1000))
	lancetest.WantCode(t, err, lance.ColumnMissing)
	if len(err.Error()) > 4096 {
		t.Errorf("the message is %d bytes long", len(err.Error()))
	}
	_, err = d.Column(strings.Repeat(strings.ToLower(long)+".", 100) + "absent")
	lancetest.WantCode(t, err, lance.ColumnMissing)
	if len(err.Error()) > 4096 {
		t.Errorf("the message is %d bytes long", len(err.Error()))
	}
	// The path of each leaf is a megabyte long, so a lookup that spells them out allocates gigabytes.
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 256<<20 {
		t.Errorf("two lookups allocated %d MB", allocated>>20)
	}
}

func TestFindIndex(t *testing.T) {
	indexed := openFixture(t, "indexed.lance")
	x, found, err := indexed.FindIndex("vec_ivfpq")
	if err != nil || !found || x.Name != "Vec_IvfPq" {
		t.Errorf("got %+v, %v, %v", x, found, err)
	}
	for _, absent := range []string{"Vec_IvfPq", "vec", ""} {
		if x, found, err := indexed.FindIndex(absent); found || err != nil {
			t.Errorf("%q: got %+v, %v, %v; only the normalized form is a match", absent, x, found, err)
		}
	}
	twins := openFixture(t, "casetwins.lance")
	_, found, err = twins.FindIndex("twin_idx")
	lancetest.WantCode(t, err, lance.IndexAmbiguous, `"Twin_Idx"`, `"twin_idx"`)
	if found {
		t.Error("twins were found and refused at once")
	}
	if _, found, err := twins.FindIndex("other"); found || err != nil {
		t.Errorf("another name: %v, %v", found, err)
	}
}

func TestFindIndexInSegments(t *testing.T) {
	segment := lance.Index{Name: "A", Type: indextype.BTree, FieldIDs: []int32{1}, DatasetVersion: 1}
	later := segment
	later.DatasetVersion = 2
	d := &lance.Dataset{Indexes: []lance.Index{segment, {Name: "b"}, later}}
	if x, found, err := d.FindIndex("a"); err != nil || !found || x.Type != indextype.BTree || x.DatasetVersion != 1 {
		t.Errorf("segments of one definition: got %+v, %v, %v", x, found, err)
	}
	for name, change := range map[string]func(*lance.Index){
		"type":        func(x *lance.Index) { x.Type = indextype.Bitmap },
		"columns":     func(x *lance.Index) { x.FieldIDs = []int32{2} },
		"metric":      func(x *lance.Index) { x.Metric = lance.Dot },
		"bits":        func(x *lance.Index) { x.NumBits = 4 },
		"sub-vectors": func(x *lance.Index) { x.NumSubVectors = 4 },
	} {
		d.Indexes[2] = segment
		change(&d.Indexes[2])
		if x, found, err := d.FindIndex("a"); err != nil || !found || x.Type != lance.OtherIndex {
			t.Errorf("segments that differ in %s: got %+v, %v, %v; want no type", name, x, found, err)
		}
	}
	d.Indexes[2] = lance.Index{Name: "a"}
	_, _, err := d.FindIndex("a")
	lancetest.WantCode(t, err, lance.IndexAmbiguous)
}
