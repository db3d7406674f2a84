// Package indextype is the table of index types, with their columns and parameters. It chooses and checks the index
// that a request asks for.
package indextype

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Type names a kind of index.
type Type string

// The index types of the table below.
const (
	IVFPQ    Type = "IVF_PQ"
	BTree    Type = "BTREE"
	Bitmap   Type = "BITMAP"
	Inverted Type = "INVERTED"

	IVFFlat     Type = "IVF_FLAT"
	IVFSQ       Type = "IVF_SQ"
	IVFRQ       Type = "IVF_RQ"
	IVFHNSWFlat Type = "IVF_HNSW_FLAT"
	IVFHNSWPQ   Type = "IVF_HNSW_PQ"
	IVFHNSWSQ   Type = "IVF_HNSW_SQ"
	LabelList   Type = "LABEL_LIST"
	NGram       Type = "NGRAM"
	ZoneMap     Type = "ZONEMAP"
	BloomFilter Type = "BLOOMFILTER"

	IVFHNSWRQ Type = "IVF_HNSW_RQ"
	FM        Type = "FM"
	MinHash   Type = "MINHASHLSH"
	JSON      Type = "JSON"
	RTree     Type = "RTREE"
)

// Def is all there is to know of one type of index.
type Def struct {
	Name    Type
	Aliases []string
	Help    string // what it is good for
	Columns []ColumnKind
	Params  []Param
	MinRows int64 // with fewer, Lance makes an index that covers nothing
	// Multiple is what the dimension of vectors must be a multiple of; 0: of nothing.
	Multiple int32
	// Announced types go only to backends that say that they build them, the others to every backend.
	Announced bool
	// Details is the name of the message in a manifest that identifies the type. It is empty if the name alone does
	// not.
	Details string
	// Extended types make a job extended, and so do MoreColumns; see extended.go.
	Extended    bool
	MoreColumns []ColumnKind
}

// Further columns that several types take.
var (
	floatVectors = []ColumnKind{doubleVectors, multivectors}
	anyVectors   = []ColumnKind{doubleVectors, multivectors, bitVectors}
)

// defs is the one table of index types. Validation, help texts and docs/reference/index-types.md come from it. To add a
// type, add a row and its test. A request that names no type gets the first one that takes its column and that every
// backend builds. That is IVF_PQ for vectors, BITMAP for booleans, and BTREE for all others but lists, which only
// LABEL_LIST takes.
var defs = []Def{
	{
		Name: IVFPQ, Help: "vector search with product quantization; small", MinRows: PQCodes,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors,
		Params: trained(metric, codeBits, partitionsOf(codePartition), numSubVectors),
	},
	{
		Name: BTree, Help: "equality and range filters", MinRows: 1, Details: "BTreeIndexDetails",
		Columns:     []ColumnKind{integers, floats, decimals, texts, dates, timestamps},
		MoreColumns: []ColumnKind{booleans, times, durations, binaries, fixedBinary},
		Params:      []Param{optionalNumber("zone_size", "rows per page", 1, 1<<24, "4096")},
	},
	{
		Name: Bitmap, Help: "equality filters on columns of low cardinality", MinRows: 1, Details: "BitmapIndexDetails",
		Columns:     []ColumnKind{booleans, integers, texts, dates},
		MoreColumns: []ColumnKind{floats, decimals, timestamps, times, durations, binaries, fixedBinary},
	},
	{
		Name: Inverted, Aliases: []string{"FTS"}, Help: "full-text search", MinRows: 1, Details: "InvertedIndexDetails",
		Columns: []ColumnKind{texts}, MoreColumns: []ColumnKind{textLists, documents}, Announced: true, Params: textParams,
	},
	{
		Name: IVFFlat, Help: "vector search without quantization; as large as the column", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: anyVectors, Announced: true,
		Params: trained(metric, partitionsOf(PlainPartition)),
	},
	{
		Name: IVFSQ, Help: "vector search with scalar quantization; a quarter of the column", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(metric, partitionsOf(codePartition)),
	},
	{
		Name: IVFRQ, Help: "vector search with RaBitQ quantization; small, and fast to build", MinRows: 1, Multiple: 8,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(metric, dimensionBits, partitionsOf(PlainPartition)),
	},
	{
		Name: IVFHNSWFlat, Help: "vector search on an HNSW graph; larger than the column", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: anyVectors, Announced: true,
		Params: trained(effort, neighbours, metric, partitionsOf(graphPartition), graphLevels),
	},
	{
		Name: IVFHNSWPQ, Help: "HNSW with product quantization; small", MinRows: PQCodes,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(effort, neighbours, metric, codeBits, partitionsOf(graphPartition), numSubVectors, graphLevels),
	},
	{
		Name: IVFHNSWSQ, Help: "HNSW with scalar quantization; higher recall than PQ, and larger", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(effort, neighbours, metric, partitionsOf(graphPartition), graphLevels),
	},
	{
		Name: LabelList, Help: "filters on the elements of a list", MinRows: 1, Details: "LabelListIndexDetails",
		Columns: []ColumnKind{lists}, MoreColumns: []ColumnKind{otherLists}, Announced: true,
	},
	{
		Name: NGram, Help: "substring search by n-grams", MinRows: 1, Details: "NGramIndexDetails", Columns: []ColumnKind{texts}, Announced: true,
	},
	{
		Name: ZoneMap, Help: "range filters on nearly sorted columns, by skipping zones; tiny", MinRows: 1, Details: "ZoneMapIndexDetails",
		Columns:     []ColumnKind{booleans, integers, floats, decimals, texts, dates, timestamps},
		MoreColumns: []ColumnKind{times, durations, binaries, fixedBinary}, Announced: true,
		Params: []Param{optionalNumber("rows_per_zone", "rows per zone", 1, 1<<31-1, "8192")},
	},
	{
		Name: BloomFilter, Aliases: []string{"BLOOM_FILTER"}, Help: "equality filters, by skipping zones; small", MinRows: 1, Details: "BloomFilterIndexDetails",
		Columns: []ColumnKind{integers, wideFloats, texts, dates, timestamps}, MoreColumns: []ColumnKind{times, binaries}, Announced: true,
		Params: bloomParams,
	},
	{
		Name: IVFHNSWRQ, Help: "HNSW with RaBitQ quantization", MinRows: 1, Multiple: 8,
		Columns: []ColumnKind{vectors, doubleVectors, multivectors}, Announced: true, Extended: true,
		Params: trained(effort, neighbours, metric, dimensionBits, partitionsOf(graphPartition), graphLevels),
	},
	{
		Name: FM, Help: "search for substrings of any length; larger than the column", MinRows: 1, Details: "FMIndexDetails",
		Columns: []ColumnKind{texts}, Announced: true, Extended: true,
	},
	{
		Name: MinHash, Aliases: []string{"MINHASH_LSH"}, Help: "near-duplicate detection in text", MinRows: 1, Details: "MinHashLshIndexDetails",
		Columns: []ColumnKind{texts}, Announced: true, Extended: true, Params: minHashParams,
	},
	{
		Name: JSON, Help: "filters on one JSON key", MinRows: 1, Details: "JsonIndexDetails",
		Columns: []ColumnKind{documents}, Announced: true, Extended: true, Params: []Param{jsonPath},
	},
	{
		Name: RTree, Help: "spatial filters", MinRows: 1, Details: "RTreeIndexDetails",
		Columns: []ColumnKind{geometries}, Announced: true, Extended: true,
		Params: []Param{optionalNumber("page_size", "entries per page", 2, 1<<24, "4096")},
	},
}

// All returns the table of index types.
func All() []Def { return slices.Clone(defs) }

// Parse reads the name of an index type, or an alias, in any case.
func Parse(s string) (Type, bool) {
	d, ok := Find(s)
	return d.Name, ok
}

// Find returns the row for the name of a type, or an alias, in any case.
func Find(s string) (Def, bool) {
	for _, d := range defs {
		if d.named(s) {
			return d, true
		}
	}
	return Def{}, false
}

func (d Def) named(s string) bool {
	same := func(name string) bool { return len(name) == len(s) && safetext.Lower(name) == safetext.Lower(s) }
	return same(string(d.Name)) || slices.ContainsFunc(d.Aliases, same)
}

// Valid reports whether t is one of the index types, in its own spelling.
func (t Type) Valid() bool {
	parsed, ok := Parse(string(t))
	return ok && parsed == t
}

// Announced reports whether only those backends build the type that say so.
func (t Type) Announced() bool {
	d, _ := Find(string(t))
	return d.Announced
}

// Takes reports whether the type has a parameter.
func (t Type) Takes(param string) bool {
	d, _ := Find(string(t))
	return slices.ContainsFunc(d.Params, func(p Param) bool { return p.Name == param })
}

// OfDetails returns the type that the name of a message in a manifest identifies, or nothing.
func OfDetails(message string) Type {
	for _, d := range defs {
		if d.Details != "" && strings.EqualFold(d.Details, message) {
			return d.Name
		}
	}
	return ""
}

// Names lists the names for a message.
func Names() string {
	names := make([]string, len(defs))
	for i, d := range defs {
		names[i] = string(d.Name)
	}
	return strings.Join(names, ", ")
}

// IsVector reports whether the type is for vector search.
func (t Type) IsVector() bool { return t.Takes(Metric) }

// candidates returns the row of the type. If it is empty, the column decides, so any row may apply.
func (t Type) candidates() []Def {
	if t == "" {
		return defs
	}
	if d, ok := Find(string(t)); ok {
		return []Def{d}
	}
	return nil
}

// OptimizeRuins reports whether Lance encodes new rows of such an index so that its recall collapses. Workers skip it.
func OptimizeRuins(kind Type, metric string) bool {
	return (kind == IVFPQ || kind == IVFHNSWPQ) && metric == "dot"
}
