package lancetest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// Fixture returns the folder of a dataset in the repository's testdata/lance, for the test of a package at any depth.
func Fixture(t testing.TB, name string) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return filepath.Join(dir, "testdata", "lance", name)
}

// DatasetNames are those of the fixtures in FixtureTable.
var DatasetNames = []string{"casetwins.lance", "indexed.lance", "nested.lance", "typed.lance", "v1names.lance"}

// FixtureLocator is the normalized locator of a fixture dataset.
func FixtureLocator(t testing.TB, name string) string {
	t.Helper()
	return "file://" + Fixture(t, name)
}

// Top returns a top-level field.
func Top(id int32, name, logicalType string) lance.Field {
	return lance.Field{ID: id, ParentID: -1, Name: name, LogicalType: logicalType}
}

// FixtureTable is what testdata/lance/README.md says of each dataset. An independent decoder finds the same in the
// files.
var FixtureTable = map[string]*lance.Dataset{
	"casetwins.lance": {
		Transaction: "f21d9250-e4b9-4ca0-b7dc-a33ce66ff383", Writer: readers.Lance(8, 0),
		Version: 3, Rows: 2, NamingScheme: lance.V2, ManifestPath: "_versions/18446744073709551612.manifest",
		Timestamp: time.Unix(1796158579, 166093682).UTC(),
		Fields:    []lance.Field{Top(0, "id", "int64"), Top(1, "entityId", "int64")},
		Indexes: []lance.Index{{
			UUID: "27531839-3f7d-4dad-843a-dbb70ab13cfe", Name: "Twin_Idx", FieldIDs: []int32{0}, DatasetVersion: 1,
			Type: indextype.BTree, TypeURL: "/lance.table.BTreeIndexDetails", CreatedAt: time.UnixMilli(1796158579162).UTC(),
		}, {
			UUID: "4f325332-97c5-490d-abfd-2b8afb752d57", Name: "twin_idx", FieldIDs: []int32{1}, DatasetVersion: 2,
			Type: indextype.BTree, TypeURL: "/lance.table.BTreeIndexDetails", CreatedAt: time.UnixMilli(1796158579165).UTC(),
		}},
	},
	"indexed.lance": {
		Transaction: "9101216c-9962-4e28-80f9-8ae63b799b7e", Writer: readers.Lance(8, 0),
		Version: 4, Rows: 256, NamingScheme: lance.V2, ManifestPath: "_versions/18446744073709551611.manifest",
		Timestamp: time.Unix(1796158579, 151235927).UTC(),
		Fields:    []lance.Field{Top(0, "id", "int64"), Top(1, "flag", "bool"), Top(2, "vec", "fixed_size_list:float:8")},
		Indexes: []lance.Index{{
			UUID: "1a4ff8ef-726c-4409-b887-4ac105fe23d2", Name: "id_btree", FieldIDs: []int32{0}, DatasetVersion: 1,
			Type: indextype.BTree, TypeURL: "/lance.table.BTreeIndexDetails", CreatedAt: time.UnixMilli(1796158579126).UTC(),
		}, {
			UUID: "0660872b-d433-48d2-b10d-80526cb91778", Name: "flag_bitmap", FieldIDs: []int32{1}, DatasetVersion: 2,
			Type: indextype.Bitmap, TypeURL: "/lance.table.BitmapIndexDetails", CreatedAt: time.UnixMilli(1796158579132).UTC(),
		}, {
			UUID: "337c26cc-09ba-4c26-a1db-4901cdcfda94", Name: "Vec_IvfPq", FieldIDs: []int32{2}, DatasetVersion: 3,
			Type: indextype.IVFPQ, TypeURL: "/lance.index.pb.VectorIndexDetails", Metric: lance.L2, NumBits: 8, NumSubVectors: 2, FormatVersion: 1,
			CreatedAt: time.UnixMilli(1796158579150).UTC(),
		}},
	},
	"nested.lance": {
		Transaction: "8be1da09-0f92-4ca4-a198-ce2153552792", Writer: readers.Lance(14, 0),
		Version: 4, Rows: 280, NamingScheme: lance.V2, ManifestPath: "_versions/18446744073709551611.manifest",
		Timestamp: time.Unix(1797497084, 565244404).UTC(), ReaderFlags: 1, WriterFlags: 1,
		Fields: []lance.Field{
			{ID: 0, ParentID: -1, Name: "id", LogicalType: "int64", Nullable: true},
			{ID: 1, ParentID: -1, Name: "text", LogicalType: "string", Nullable: true},
			{ID: 2, ParentID: -1, Name: "meta", LogicalType: "struct", Nullable: true},
			{ID: 3, ParentID: 2, Name: "Source", LogicalType: "string", Nullable: true},
			{ID: 4, ParentID: 2, Name: "vec", LogicalType: "fixed_size_list:float:4", Nullable: true},
			{ID: 5, ParentID: -1, Name: "tags", LogicalType: "list", Nullable: true},
			{ID: 6, ParentID: 5, Name: "item", LogicalType: "string", Nullable: true},
			{ID: 7, ParentID: -1, Name: "items", LogicalType: "list.struct", Nullable: true},
			{ID: 8, ParentID: 7, Name: "item", LogicalType: "struct", Nullable: true},
			{ID: 9, ParentID: 8, Name: "sku", LogicalType: "string", Nullable: true},
		},
		Indexes: []lance.Index{{
			UUID: "6fc17488-493b-4385-89f6-e2b207d165fc", Name: "text_idx", FieldIDs: []int32{1}, DatasetVersion: 1, FormatVersion: 2,
			Type: indextype.Inverted, TypeURL: "/lance.table.InvertedIndexDetails", CreatedAt: time.UnixMilli(1797497084521).UTC(),
		}, {
			UUID: "46756766-5932-443a-a189-5f8af8d4b24b", Name: "meta.Source_idx", FieldIDs: []int32{3}, DatasetVersion: 2,
			Type: indextype.BTree, TypeURL: "/lance.table.BTreeIndexDetails", CreatedAt: time.UnixMilli(1797497084541).UTC(),
		}},
	},
	"typed.lance": {
		Transaction: "87af1188-a5d0-4bb7-a170-ed45060c7ab6", Writer: readers.Lance(8, 0),
		Version: 1, Rows: 256, NamingScheme: lance.V2, ManifestPath: "_versions/18446744073709551614.manifest",
		Timestamp: time.Unix(1796158579, 91634870).UTC(),
		Fields: []lance.Field{
			Top(0, "id", "int64"), Top(1, "entityId", "int64"), Top(2, "title", "string"), Top(3, "flag", "bool"),
			Top(4, "day", "date32:day"), Top(5, "ts", "timestamp:us:UTC"), Top(6, "ts_naive", "timestamp:ms:-"),
			Top(7, "score", "double"), Top(8, "price", "decimal:128:10:2"),
			Top(9, "vec", "fixed_size_list:float:8"), Top(10, "vec16", "fixed_size_list:halffloat:8"),
			{ID: 11, ParentID: -1, Name: "note", LogicalType: "string", Nullable: true},
			Top(12, "meta", "struct"),
			{ID: 13, ParentID: 12, Name: "userId", LogicalType: "int32"},
			{ID: 14, ParentID: 12, Name: "tag", LogicalType: "string", Nullable: true},
		},
	},
	"v1names.lance": {
		Transaction: "f868d279-192a-4965-8462-b37f95a391b7", Writer: readers.Lance(8, 0),
		Version: 3, Rows: 3, NamingScheme: lance.V1, ManifestPath: "_versions/3.manifest",
		Timestamp: time.Unix(1796158579, 180248014).UTC(), ReaderFlags: 1, WriterFlags: 1,
		Fields: []lance.Field{Top(0, "id", "int64"), Top(1, "vec", "fixed_size_list:float:8")},
		Indexes: []lance.Index{{
			UUID: "23b5748f-15f5-4f46-bead-5416342696bf", Name: "id_btree", FieldIDs: []int32{0}, DatasetVersion: 1,
			Type: indextype.BTree, TypeURL: "/lance.table.BTreeIndexDetails", CreatedAt: time.UnixMilli(1796158579172).UTC(),
		}},
	},
}
