package job

import (
	"slices"
	"strings"
)

// IndexType names a kind of index.
type IndexType string

// The index types of the table below.
const (
	IndexIVFPQ    IndexType = "IVF_PQ"
	IndexBTree    IndexType = "BTREE"
	IndexBitmap   IndexType = "BITMAP"
	IndexInverted IndexType = "INVERTED"

	IndexIVFFlat     IndexType = "IVF_FLAT"
	IndexIVFSQ       IndexType = "IVF_SQ"
	IndexIVFRQ       IndexType = "IVF_RQ"
	IndexIVFHNSWFlat IndexType = "IVF_HNSW_FLAT"
	IndexIVFHNSWPQ   IndexType = "IVF_HNSW_PQ"
	IndexIVFHNSWSQ   IndexType = "IVF_HNSW_SQ"
	IndexLabelList   IndexType = "LABEL_LIST"
	IndexNGram       IndexType = "NGRAM"
	IndexZoneMap     IndexType = "ZONEMAP"
	IndexBloomFilter IndexType = "BLOOMFILTER"

	IndexIVFHNSWRQ IndexType = "IVF_HNSW_RQ"
	IndexFM        IndexType = "FM"
	IndexMinHash   IndexType = "MINHASHLSH"
	IndexJSON      IndexType = "JSON"
	IndexRTree     IndexType = "RTREE"
)

// IndexTypeDef is all there is to know of one type of index.
type IndexTypeDef struct {
	Name    IndexType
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
	// Extended types make a job extended, and so do MoreColumns; see Spec.Extended.
	Extended    bool
	MoreColumns []ColumnKind
}

// Further columns that several types take.
var (
	floatVectors = []ColumnKind{doubleVectors, multivectors}
	anyVectors   = []ColumnKind{doubleVectors, multivectors, bitVectors}
)

// indexTypes is the one table of index types. Validation, help texts and docs/reference/index-types.md come from it. To add a
// type, add a row and its test. A request that names no type gets the first one that takes its column and that every
// backend builds. That is IVF_PQ for vectors, BITMAP for booleans, and BTREE for all others but lists, which only
// LABEL_LIST takes.
var indexTypes = []IndexTypeDef{
	{
		Name: IndexIVFPQ, Help: "vector search with product quantization; small", MinRows: pqCodes,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors,
		Params: trained(metric, codeBits, partitionsOf(codePartition), numSubVectors),
	},
	{
		Name: IndexBTree, Help: "equality and range filters", MinRows: 1, Details: "BTreeIndexDetails",
		Columns:     []ColumnKind{integers, floats, decimals, texts, dates, timestamps},
		MoreColumns: []ColumnKind{booleans, times, durations, binaries, fixedBinary},
		Params:      []Param{optionalNumber("zone_size", "rows per page", 1, 1<<24, "4096")},
	},
	{
		Name: IndexBitmap, Help: "equality filters on columns of low cardinality", MinRows: 1, Details: "BitmapIndexDetails",
		Columns:     []ColumnKind{booleans, integers, texts, dates},
		MoreColumns: []ColumnKind{floats, decimals, timestamps, times, durations, binaries, fixedBinary},
	},
	{
		Name: IndexInverted, Aliases: []string{"FTS"}, Help: "full-text search", MinRows: 1, Details: "InvertedIndexDetails",
		Columns: []ColumnKind{texts}, MoreColumns: []ColumnKind{textLists, documents}, Announced: true, Params: textParams,
	},
	{
		Name: IndexIVFFlat, Help: "vector search without quantization; as large as the column", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: anyVectors, Announced: true,
		Params: trained(metric, partitionsOf(plainPartition)),
	},
	{
		Name: IndexIVFSQ, Help: "vector search with scalar quantization; a quarter of the column", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(metric, partitionsOf(codePartition)),
	},
	{
		Name: IndexIVFRQ, Help: "vector search with RaBitQ quantization; small, and fast to build", MinRows: 1, Multiple: 8,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(metric, dimensionBits, partitionsOf(plainPartition)),
	},
	{
		Name: IndexIVFHNSWFlat, Help: "vector search on an HNSW graph; larger than the column", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: anyVectors, Announced: true,
		Params: trained(effort, neighbours, metric, partitionsOf(graphPartition), graphLevels),
	},
	{
		Name: IndexIVFHNSWPQ, Help: "HNSW with product quantization; small", MinRows: pqCodes,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(effort, neighbours, metric, codeBits, partitionsOf(graphPartition), numSubVectors, graphLevels),
	},
	{
		Name: IndexIVFHNSWSQ, Help: "HNSW with scalar quantization; higher recall than PQ, and larger", MinRows: 1,
		Columns: []ColumnKind{vectors}, MoreColumns: floatVectors, Announced: true,
		Params: trained(effort, neighbours, metric, partitionsOf(graphPartition), graphLevels),
	},
	{
		Name: IndexLabelList, Help: "filters on the elements of a list", MinRows: 1, Details: "LabelListIndexDetails",
		Columns: []ColumnKind{lists}, MoreColumns: []ColumnKind{otherLists}, Announced: true,
	},
	{
		Name: IndexNGram, Help: "substring search by n-grams", MinRows: 1, Details: "NGramIndexDetails", Columns: []ColumnKind{texts}, Announced: true,
	},
	{
		Name: IndexZoneMap, Help: "range filters on nearly sorted columns, by skipping zones; tiny", MinRows: 1, Details: "ZoneMapIndexDetails",
		Columns:     []ColumnKind{booleans, integers, floats, decimals, texts, dates, timestamps},
		MoreColumns: []ColumnKind{times, durations, binaries, fixedBinary}, Announced: true,
		Params: []Param{optionalNumber("rows_per_zone", "rows per zone", 1, 1<<31-1, "8192")},
	},
	{
		Name: IndexBloomFilter, Aliases: []string{"BLOOM_FILTER"}, Help: "equality filters, by skipping zones; small", MinRows: 1, Details: "BloomFilterIndexDetails",
		Columns: []ColumnKind{integers, wideFloats, texts, dates, timestamps}, MoreColumns: []ColumnKind{times, binaries}, Announced: true,
		Params: bloomParams,
	},
	{
		Name: IndexIVFHNSWRQ, Help: "HNSW with RaBitQ quantization", MinRows: 1, Multiple: 8,
		Columns: []ColumnKind{vectors, doubleVectors, multivectors}, Announced: true, Extended: true,
		Params: trained(effort, neighbours, metric, dimensionBits, partitionsOf(graphPartition), graphLevels),
	},
	{
		Name: IndexFM, Help: "search for substrings of any length; larger than the column", MinRows: 1, Details: "FMIndexDetails",
		Columns: []ColumnKind{texts}, Announced: true, Extended: true,
	},
	{
		Name: IndexMinHash, Aliases: []string{"MINHASH_LSH"}, Help: "near-duplicate detection in text", MinRows: 1, Details: "MinHashLshIndexDetails",
		Columns: []ColumnKind{texts}, Announced: true, Extended: true, Params: minHashParams,
	},
	{
		Name: IndexJSON, Help: "filters on one JSON key", MinRows: 1, Details: "JsonIndexDetails",
		Columns: []ColumnKind{documents}, Announced: true, Extended: true, Params: []Param{jsonPath},
	},
	{
		Name: IndexRTree, Help: "spatial filters", MinRows: 1, Details: "RTreeIndexDetails",
		Columns: []ColumnKind{geometries}, Announced: true, Extended: true,
		Params: []Param{optionalNumber("page_size", "entries per page", 2, 1<<24, "4096")},
	},
}

// IndexTypes returns the table of index types.
func IndexTypes() []IndexTypeDef { return slices.Clone(indexTypes) }

// ParseIndexType reads the name of an index type, or an alias, in any case.
func ParseIndexType(s string) (IndexType, bool) {
	d, ok := findIndexType(s)
	return d.Name, ok
}

func findIndexType(s string) (IndexTypeDef, bool) {
	for _, d := range indexTypes {
		if d.named(s) {
			return d, true
		}
	}
	return IndexTypeDef{}, false
}

func (d IndexTypeDef) named(s string) bool {
	same := func(name string) bool { return len(name) == len(s) && lower(name) == lower(s) }
	return same(string(d.Name)) || slices.ContainsFunc(d.Aliases, same)
}

// Valid reports whether t is one of the index types, in its own spelling.
func (t IndexType) Valid() bool {
	parsed, ok := ParseIndexType(string(t))
	return ok && parsed == t
}

// Announced reports whether only those backends build the type that say so.
func (t IndexType) Announced() bool {
	d, _ := findIndexType(string(t))
	return d.Announced
}

// Takes reports whether the type has a parameter.
func (t IndexType) Takes(param string) bool {
	d, _ := findIndexType(string(t))
	return slices.ContainsFunc(d.Params, func(p Param) bool { return p.Name == param })
}

// IndexTypeOfDetails returns the type that the name of a message in a manifest identifies, or nothing.
func IndexTypeOfDetails(message string) IndexType {
	for _, d := range indexTypes {
		if d.Details != "" && strings.EqualFold(d.Details, message) {
			return d.Name
		}
	}
	return ""
}

// indexTypeNames lists the names for a message.
func indexTypeNames() string {
	names := make([]string, len(indexTypes))
	for i, d := range indexTypes {
		names[i] = string(d.Name)
	}
	return strings.Join(names, ", ")
}
