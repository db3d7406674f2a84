package job

import (
	"fmt"
	"regexp"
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
)

// IndexTypeDef is all there is to know of one type of index.
type IndexTypeDef struct {
	Name    IndexType
	Aliases []string
	Help    string // what it is good for
	Columns []ColumnKind
	Params  []Param
	MinRows int64 // with fewer, Lance makes an index that covers nothing
	// Since is the oldest Lance that searches, writes and optimizes a table with such an index of ours.
	Since LanceVersion
	// Multiple is what the dimension of vectors must be a multiple of; 0: of nothing.
	Multiple int32
	// Announced types go only to backends that say that they build them, the others to every backend.
	Announced bool
	// Details is the name of the message in a manifest that identifies the type. It is empty if the name alone does
	// not.
	Details string
}

// ColumnKind is a family of column types.
type ColumnKind struct {
	Name  string
	types *regexp.Regexp // as schema contracts spell them
}

// Param is one parameter of a type of index. A request gives it as a property.
type Param struct {
	Name     string
	Help     string
	Words    []string // its values, where it is no number
	Min, Max int64    // of a number
	Setting  string   // holds Max, where it can be changed
	Divides  bool     // the column's dimension
	Default  string   // the value, or how derive finds it
	derive   func(c Column, most int64) int64
}

var (
	vectors    = ColumnKind{"vectors of float16 or float32", regexp.MustCompile(`^fixed_size_list of float(16|32)$`)}
	booleans   = ColumnKind{"booleans", regexp.MustCompile(`^bool$`)}
	integers   = ColumnKind{"integers", regexp.MustCompile(`^u?int(8|16|32|64)$`)}
	floats     = ColumnKind{"floats", regexp.MustCompile(`^float(16|32|64)$`)}
	decimals   = ColumnKind{"decimals", regexp.MustCompile(`^decimal<(128|256)>\(\d{1,2},-?\d{1,2}\)$`)}
	texts      = ColumnKind{"strings", regexp.MustCompile(`^(large_)?utf8$`)}
	dates      = ColumnKind{"dates", regexp.MustCompile(`^date<(day|ms)>$`)}
	timestamps = ColumnKind{"timestamps", regexp.MustCompile(`^timestamp<(s|ms|us|ns),tz="[^"\\[:cntrl:]]*">$`)}
	wideFloats = ColumnKind{"float32 and float64", regexp.MustCompile(`^float(32|64)$`)}
	lists      = ColumnKind{"lists of strings, numbers, dates or booleans", regexp.MustCompile(`^list<((large_)?utf8|u?int(8|16|32|64)|float(16|32|64)|date<(day|ms)>|bool)>$`)}
)

// pqCodes is how many codes a product quantizer of 8 bits learns. It needs a row for each.
const pqCodes = 256

// leastEffort is the least ef_construction and the largest m: Lance wants the first one to be no smaller.
const leastEffort = 100

// Parameters that several types of vector indexes have.
var (
	metric        = Param{Name: "metric", Help: "how two vectors are compared", Words: []string{"l2", "cosine", "dot"}, Default: "l2"}
	codeBits      = Param{Name: "num_bits", Help: "bits of each sub-vector's code", Min: 8, Max: 8, Default: "8"}
	numSubVectors = Param{
		Name: "num_sub_vectors", Help: "pieces that a vector is cut into; more are more exact and larger",
		Min: 1, Setting: "admission.max_num_sub_vectors", Divides: true, Default: "dimension / 16, or the nearest divisor", derive: subVectorsFor,
	}
	neighbours = Param{Name: "m", Help: "neighbours of each vector in the graph; more are more exact and larger", Min: 4, Max: leastEffort, Default: "20"}
	effort     = Param{Name: "ef_construction", Help: "how many candidates are compared to find them; more are more exact and slower", Min: leastEffort, Max: 4096, Default: "150"}
)

// partitionsOf is the number of groups, each of about so many rows.
func partitionsOf(rows int64) Param {
	return Param{
		Name: "num_partitions", Help: "groups of similar vectors; a search reads some of them",
		Min: 1, Setting: "admission.max_num_partitions", Default: fmt.Sprintf("rows / %d, at most 4096", rows),
		derive: func(c Column, most int64) int64 { return partitionsFor(c, rows, most) },
	}
}

// Rows of a partition, as Lance chooses them. The graph of an HNSW index is over all rows of one.
const (
	plainPartition = 4096
	codePartition  = 8192
	graphPartition = 1 << 20
)

// indexTypes is the one table of index types. Validation, help texts and docs/index-types.md come from it. To add a
// type, add a row and its test. A request that names no type gets the first one that takes its column and that every
// backend builds. That is IVF_PQ for vectors, BITMAP for booleans, and BTREE for all others but lists, which only
// LABEL_LIST takes.
var indexTypes = []IndexTypeDef{
	{
		Name: IndexIVFPQ, Since: Lance(0, 33), Help: "finds similar vectors", Columns: []ColumnKind{vectors}, MinRows: pqCodes,
		Params: []Param{metric, codeBits, partitionsOf(codePartition), numSubVectors},
	},
	{
		Name: IndexBTree, Since: Lance(0, 39), Help: "filters by value or range", MinRows: 1, Details: "BTreeIndexDetails",
		Columns: []ColumnKind{integers, floats, decimals, texts, dates, timestamps},
	},
	{
		Name: IndexBitmap, Since: Lance(0, 19), Help: "filters by value, where there are few different ones", MinRows: 1, Details: "BitmapIndexDetails",
		Columns: []ColumnKind{booleans, integers, texts, dates},
	},
	{
		Name: IndexInverted, Since: Lance(0, 39), Aliases: []string{"FTS"}, Help: "searches for words", MinRows: 1, Details: "InvertedIndexDetails",
		Columns: []ColumnKind{texts}, Announced: true,
		Params: []Param{
			{Name: "ascii_folding", Help: "take é for e", Words: yesNo, Default: "true"},
			{Name: "base_tokenizer", Help: "where a word ends", Words: []string{"simple", "whitespace", "raw"}, Default: "simple"},
			{Name: "language", Help: "of stems and stop words", Words: languages, Default: "English"},
			{Name: "lower_case", Help: "take A for a", Words: yesNo, Default: "true"},
			{Name: "max_token_length", Help: "leave out longer words", Min: 1, Max: 65536, Default: "40"},
			{Name: "remove_stop_words", Help: "leave out words such as the", Words: yesNo, Default: "true"},
			{Name: "stem", Help: "take running for run", Words: yesNo, Default: "true"},
			{Name: "with_position", Help: "allow searches for phrases; the index grows", Words: yesNo, Default: "false"},
		},
	},
	{
		Name: IndexIVFFlat, Since: Lance(0, 33), Help: "finds similar vectors exactly, in some partitions; as large as the column", Columns: []ColumnKind{vectors}, MinRows: 1,
		Announced: true, Params: []Param{metric, partitionsOf(plainPartition)},
	},
	{
		Name: IndexIVFSQ, Since: Lance(0, 33), Help: "finds similar vectors; a quarter of the column", Columns: []ColumnKind{vectors}, MinRows: 1,
		Announced: true, Params: []Param{metric, partitionsOf(codePartition)},
	},
	{
		Name: IndexIVFRQ, Since: Lance(8, 0), Help: "finds similar vectors of many dimensions; small, and quick to build", Columns: []ColumnKind{vectors}, MinRows: 1, Multiple: 8,
		Announced: true, Params: []Param{metric, {Name: "num_bits", Help: "bits for each dimension; more are more exact and larger", Min: 1, Max: 9, Default: "5"}, partitionsOf(plainPartition)},
	},
	{
		Name: IndexIVFHNSWFlat, Since: Lance(0, 39), Help: "finds similar vectors quickly by a graph; larger than the column", Columns: []ColumnKind{vectors}, MinRows: 1,
		Announced: true, Params: []Param{effort, neighbours, metric, partitionsOf(graphPartition)},
	},
	{
		Name: IndexIVFHNSWPQ, Since: Lance(0, 39), Help: "the same, and small", Columns: []ColumnKind{vectors}, MinRows: pqCodes,
		Announced: true, Params: []Param{effort, neighbours, metric, codeBits, partitionsOf(graphPartition), numSubVectors},
	},
	{
		Name: IndexIVFHNSWSQ, Since: Lance(0, 39), Help: "the same, more exact and larger", Columns: []ColumnKind{vectors}, MinRows: 1,
		Announced: true, Params: []Param{effort, neighbours, metric, partitionsOf(graphPartition)},
	},
	{
		Name: IndexLabelList, Since: Lance(4, 0), Help: "filters by what a list holds", MinRows: 1, Details: "LabelListIndexDetails", Columns: []ColumnKind{lists}, Announced: true,
	},
	{
		Name: IndexNGram, Since: Lance(14, 0), Help: "searches for parts of words", MinRows: 1, Details: "NGramIndexDetails", Columns: []ColumnKind{texts}, Announced: true,
	},
	{
		Name: IndexZoneMap, Since: Lance(15, 0), Help: "skips parts of the table by range; tiny, for columns that are nearly sorted", MinRows: 1, Details: "ZoneMapIndexDetails",
		Columns: []ColumnKind{booleans, integers, floats, decimals, texts, dates, timestamps}, Announced: true,
	},
	{
		Name: IndexBloomFilter, Since: Lance(1, 0), Aliases: []string{"BLOOM_FILTER"}, Help: "skips parts of the table by value; small", MinRows: 1, Details: "BloomFilterIndexDetails",
		Columns: []ColumnKind{integers, wideFloats, texts, dates, timestamps}, Announced: true,
	},
}

var (
	yesNo     = []string{"true", "false"}
	languages = []string{
		"Arabic", "Danish", "Dutch", "English", "Finnish", "French", "German", "Greek", "Hungarian", "Italian", "Norwegian",
		"Portuguese", "Romanian", "Russian", "Spanish", "Swedish", "Tamil", "Turkish",
	}
)

// partitionsFor returns at most 4096 partitions, as Lance does. More would slow down training.
func partitionsFor(c Column, rows, most int64) int64 {
	if c.Rows == RowsUnknown {
		return 0
	}
	return max(1, min(c.Rows/rows, 4096, most))
}

// subVectorsFor is LanceDB's default: 16 dimensions to a sub-vector, else 8, which suit the processor. For other
// dimensions LanceDB takes one sub-vector; the widest of up to 16 finds five times as many neighbours.
func subVectorsFor(c Column, most int64) int64 {
	dimension := int64(c.Dimension)
	for _, width := range []int64{16, 8, 15, 14, 13, 12, 11, 10, 9, 7, 6, 5, 4, 3, 2, 1} {
		if dimension%width == 0 && dimension/width <= most {
			return dimension / width
		}
	}
	for n := most; n > 1; n-- {
		if dimension%n == 0 {
			return n
		}
	}
	return 1
}

// IndexTypes returns the table of index types.
func IndexTypes() []IndexTypeDef { return slices.Clone(indexTypes) }

// ParseIndexType reads the name of an index type, or an alias, in any case.
func ParseIndexType(s string) (IndexType, bool) {
	d, ok := findIndexType(s)
	return d.Name, ok
}

func findIndexType(s string) (IndexTypeDef, bool) {
	named := func(name string) bool { return lower(name) == lower(s) }
	for _, d := range indexTypes {
		if named(string(d.Name)) || slices.ContainsFunc(d.Aliases, named) {
			return d, true
		}
	}
	return IndexTypeDef{}, false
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
