package indextype

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// RowsUnknown stands for a number of rows that is not known.
const RowsUnknown = -1

// Column is what the choice of an index depends on.
type Column struct {
	Name      string
	Type      string // as a schema contract spells it; a vector's is "fixed_size_list of float32"
	Dimension int32  // of a vector
	Rows      int64  // of the table, or RowsUnknown
}

// typeText is the column's type for a message; a time zone may be anything.
func (c Column) typeText() string { return strings.ReplaceAll(safetext.Printable(c.Type), `\"`, `"`) }

// ElementBytes is the size of one number of a vector.
func (c Column) ElementBytes() float64 {
	bits, _ := strconv.Atoi(c.Type[len(strings.TrimRight(c.Type, "0123456789")):])
	return float64(cmp.Or(bits, 32)) / 8
}

// RowsFor returns the rows from which the parameters of a guess follow. A fallback is never built as it is guessed, so
// it does without them.
func (c Column) RowsFor(guess Type) int64 {
	if guess == IVFFlat && c.Rows == RowsUnknown {
		return 1
	}
	return c.Rows
}

// KnownColumnType reports whether there are indexes on columns of a type.
func KnownColumnType(spelling string) bool {
	return slices.ContainsFunc(defs, func(d Def) bool { return d.takes(Column{Type: spelling}) })
}

// ColumnKind is a family of column types.
type ColumnKind struct {
	Name   string
	Metric string         // the only one for such vectors; empty: any but hamming
	types  *regexp.Regexp // as schema contracts spell them
}

func columnKind(name, types string) ColumnKind {
	return ColumnKind{Name: name, types: regexp.MustCompile(`^(` + types + `)$`)}
}

func (k ColumnKind) comparedBy(metric string) ColumnKind {
	k.Metric = metric
	return k
}

func (k ColumnKind) has(c Column) bool { return k.types.MatchString(c.Type) }

const (
	decimalTypes   = `decimal<(128|256)>\(\d{1,2},-?\d{1,2}\)`
	timestampTypes = `timestamp<(s|ms|us|ns),tz="[^"\\[:cntrl:]]*">`
	timeTypes      = `time<(s|ms|us|ns)>`
	durationTypes  = `duration<(s|ms|us|ns)>`
	binaryTypes    = `(large_)?binary`
	textTypes      = `(large_)?utf8`
)

var (
	vectors       = columnKind("vectors of float16 or float32", `fixed_size_list of float(16|32)`)
	halfVectors   = columnKind("vectors of float16", `fixed_size_list of float16`)
	doubleVectors = columnKind("vectors of float64", `fixed_size_list of float64`)
	bitVectors    = columnKind("vectors of uint8", `fixed_size_list of uint8`).comparedBy("hamming")
	multivectors  = columnKind("multivectors of floats", `multivector of float(16|32|64)`).comparedBy("cosine")

	booleans    = columnKind("booleans", `bool`)
	integers    = columnKind("integers", `u?int(8|16|32|64)`)
	floats      = columnKind("floats", `float(16|32|64)`)
	wideFloats  = columnKind("float32 and float64", `float(32|64)`)
	decimals    = columnKind("decimals", decimalTypes)
	texts       = columnKind("strings", textTypes)
	dates       = columnKind("dates", `date<(day|ms)>`)
	timestamps  = columnKind("timestamps", timestampTypes)
	times       = columnKind("times", timeTypes)
	durations   = columnKind("durations", durationTypes)
	binaries    = columnKind("binary", binaryTypes)
	fixedBinary = columnKind("fixed-size binary", `fixed_size_binary<\d{1,10}>`)
	documents   = columnKind("JSON", `json`)
	// Well-known text is stored as strings, and only the worker sees that they are geometries.
	geometries = columnKind("GeoArrow geometries", `geometry|`+textTypes)

	lists      = columnKind("lists of strings, numbers, dates or booleans", `list<(`+textTypes+`|u?int(8|16|32|64)|float(16|32|64)|date<(day|ms)>|bool)>`)
	textLists  = columnKind("lists of strings", `list<`+textTypes+`>`)
	otherLists = columnKind("lists of decimals, timestamps, times, durations or binary",
		`list<(`+decimalTypes+`|`+timestampTypes+`|`+timeTypes+`|`+durationTypes+`|`+binaryTypes+`)>`)
)

var columnFeatures = map[string]ColumnKind{
	"column=float16": halfVectors, "column=float64": doubleVectors, "column=uint8": bitVectors, "column=multivector": multivectors,
	"column=json": documents, "column=list": textLists, "column=float": floats, "column=timestamp": timestamps,
}

// Features returns the names that the compatibility table has for the column's type, sorted.
func (c Column) Features() (names []string) {
	for name, kind := range columnFeatures { //order: sorted below
		if kind.has(c) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
