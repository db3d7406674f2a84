package lance

import (
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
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
	wantCode(t, err, ColumnMissing, `"nope"`, "version 1", `its columns are "id", "entityId"`)
	_, err = typed.Column("meta.nope")
	wantCode(t, err, ColumnMissing, `"meta.nope"`, `the fields of "meta" are "userId", "tag"`)
	for _, name := range []string{
		"", "userId", "tag", "meta.", ".userId", ".", "meta..userId", "meta.id", "other.userId", "x.meta.userId", "meta.userId.x", "vec.item",
	} {
		_, err = typed.Column(name)
		wantCode(t, err, ColumnMissing)
	}
	_, err = typed.Column("meta.`user.id`")
	wantCode(t, err, ColumnUnsupported, "dot or a backtick")
}

// A field inside a list has no single value per row.
func TestColumnInAList(t *testing.T) {
	nested := openFixture(t, "nested.lance")
	for _, name := range []string{"tags.item", "items.item", "items.item.sku"} {
		_, err := nested.Column(name)
		wantCode(t, err, ColumnMissing)
	}
}

func TestColumnAmbiguous(t *testing.T) {
	d := &Dataset{Version: 1, Fields: []Field{
		top(0, "Key", "int8"), top(1, "KEY", "int8"), {ID: 2, ParentID: -1, Name: "outer", LogicalType: "struct", Nullable: true},
		{ID: 3, ParentID: 2, Name: "solo", LogicalType: "int8"}, top(4, "Solo", "int8"),
		{ID: 5, ParentID: 2, Name: "deep", LogicalType: "struct"}, {ID: 6, ParentID: 5, Name: "leaf", LogicalType: "int8"},
		{ID: 10, ParentID: 5, Name: "Twin", LogicalType: "int8"}, {ID: 11, ParentID: 5, Name: "TWIN", LogicalType: "int8"},
		top(7, "same", "int8"), top(8, "same", "int8"),
		top(9, "ΌΔΟΣ", "int8"),
	}}
	_, err := d.Column("key")
	wantCode(t, err, ColumnAmbiguous, `"Key"`, `"KEY"`, "exact")
	if c, err := d.Column("KEY"); err != nil || c.ID != 1 {
		t.Errorf("the exact spelling must win: %+v, %v", c, err)
	}
	if c, err := d.Column("solo"); err != nil || c.ID != 4 {
		t.Errorf("a nested field must not stand in the way of a top-level one: %+v, %v", c, err)
	}
	_, err = d.Column("same")
	wantCode(t, err, ColumnAmbiguous)
	_, err = d.Column("outer.deep.twin")
	wantCode(t, err, ColumnAmbiguous, "outer.deep.twin", `"Twin"`)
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
	d := &Dataset{Version: 1}
	long := strings.Repeat("N", 10_000)
	for i := range int32(100) {
		d.Fields = append(d.Fields, Field{ID: i, ParentID: i - 1, Name: long, LogicalType: "struct"})
	}
	for i := int32(100); i < maxFields; i++ {
		d.Fields = append(d.Fields, Field{ID: i, ParentID: 99, Name: "leaf" + strconv.Itoa(int(i)), LogicalType: "int8"})
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := d.Column("absent" + strings.Repeat("é", 1000))
	wantCode(t, err, ColumnMissing)
	if len(err.Error()) > 4096 {
		t.Errorf("the message is %d bytes long", len(err.Error()))
	}
	_, err = d.Column(strings.Repeat(strings.ToLower(long)+".", 100) + "absent")
	wantCode(t, err, ColumnMissing)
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
	wantCode(t, err, IndexAmbiguous, `"Twin_Idx"`, `"twin_idx"`)
	if found {
		t.Error("twins were found and refused at once")
	}
	if _, found, err := twins.FindIndex("other"); found || err != nil {
		t.Errorf("another name: %v, %v", found, err)
	}
}

func TestFindIndexInSegments(t *testing.T) {
	segment := Index{Name: "A", Type: indextype.BTree, FieldIDs: []int32{1}, DatasetVersion: 1}
	later := segment
	later.DatasetVersion = 2
	d := &Dataset{Indexes: []Index{segment, {Name: "b"}, later}}
	if x, found, err := d.FindIndex("a"); err != nil || !found || x.Type != indextype.BTree || x.DatasetVersion != 1 {
		t.Errorf("segments of one definition: got %+v, %v, %v", x, found, err)
	}
	for name, change := range map[string]func(*Index){
		"type":        func(x *Index) { x.Type = indextype.Bitmap },
		"columns":     func(x *Index) { x.FieldIDs = []int32{2} },
		"metric":      func(x *Index) { x.Metric = Dot },
		"bits":        func(x *Index) { x.NumBits = 4 },
		"sub-vectors": func(x *Index) { x.NumSubVectors = 4 },
	} {
		d.Indexes[2] = segment
		change(&d.Indexes[2])
		if x, found, err := d.FindIndex("a"); err != nil || !found || x.Type != OtherIndex {
			t.Errorf("segments that differ in %s: got %+v, %v, %v; want no type", name, x, found, err)
		}
	}
	d.Indexes[2] = Index{Name: "a"}
	_, _, err := d.FindIndex("a")
	wantCode(t, err, IndexAmbiguous)
}
