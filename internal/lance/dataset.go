package lance

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Dataset is what one manifest says: the latest version when it was read.
type Dataset struct {
	Version      int64     // 1 or more
	Timestamp    time.Time // UTC; zero when the manifest does not say
	Rows         int64     // without the deleted ones; job.RowsUnknown where an old writer did not note them
	Fields       []Field   // every field, parents before their children
	Indexes      []Index   // in stored order, one entry per segment
	ReaderFlags  uint64
	WriterFlags  uint64
	Writer       readers.LanceVersion // that has made this version, or 0
	NamingScheme NamingScheme
	ManifestPath string // relative to the dataset, with forward slashes
	Transaction  string // id of the transaction that made this version; empty when the manifest does not say

	Retention          times.Duration // that its config has under RetentionKey, or 0
	Engine             readers.Engine // that has declared its columns
	declaresPartitions bool

	// Only a manifest that is read whole has these.
	Fragments   []Fragment            // in stored order
	Definitions map[string]Definition // of the indexes, by name, as far as any of their segments tells
	Stored      time.Time             // when the store wrote the manifest; see Reader.Written in inspect
	KeptRoom    int64                 // see Kept in liveness, which sets this and what is kept of fragments and indexes

	BlobFolders    map[string]int // where blob files may be, and the place of their fragment; until their sizes are added
	DeadColumns    bool           // some data file has a column that was dropped or rewritten
	newDataFormat  string         // a version of the file format that it uses, and the workers' Lance lacks
	unstableFormat string         // one that it uses, and that each release of Lance changes
	memWAL         []byte         // the details of that index; nil without one
	reuse          []byte         // those of the ReuseIndex, until they are applied
}

// Fragment is one piece of the table.
type Fragment struct {
	ID      uint32
	Rows    int64 // with the deleted ones
	Deleted int64
	Bytes   int64 // of its data files and their blob files, or BytesUnknown
	Kept    int64 // the part of them that a tag, a branch or a clone keeps
}

// DeletedBytes estimates what its deleted rows take, from their share.
func (f Fragment) DeletedBytes() int64 {
	if f.Deleted <= 0 || f.Rows <= 0 || f.Bytes <= 0 {
		return 0
	}
	return int64(float64(f.Bytes) * float64(f.Deleted) / float64(f.Rows))
}

// BytesUnknown stands for a size that an old writer did not note, or for files in the folder of another dataset.
const BytesUnknown = -1

// HasNewFlags reports whether some release of Lance rejects the version's feature flags.
func (d *Dataset) HasNewFlags() bool {
	return readers.SinceFlags(d.ReaderFlags, d.WriterFlags).Rejects(readers.AncientLance)
}

// HasStableRowIDs reports whether a compaction keeps the ids of rows, and so rewrites no index.
func (d *Dataset) HasStableRowIDs() bool {
	const stableRowIDs = 1 << 1
	return d.ReaderFlags&stableRowIDs != 0
}

// HasLostFragments reports whether some fragment may have been replaced. A compaction gives its own higher ids.
func (d *Dataset) HasLostFragments() bool {
	return slices.ContainsFunc(d.Fragments, func(f Fragment) bool { return int(f.ID) >= len(d.Fragments) })
}

// UnsizedRows counts the rows of the fragments whose size is not known.
func (d *Dataset) UnsizedRows() (rows int64) {
	for _, f := range d.Fragments {
		if f.Bytes == BytesUnknown {
			rows += max(f.Rows, 0)
		}
	}
	return rows
}

// TopLevel is the parent id of a field that is in no other.
const TopLevel = -1

// Field is one field of the schema.
type Field struct {
	ID          int32
	ParentID    int32 // -1 for a top-level field
	Name        string
	LogicalType string // Lance's spelling; see ParseLogicalType
	Nullable    bool
	Geometry    bool // it has an extension type of GeoArrow
	Blob        bool // its large values are in files of their own
}

// TopLevel reports whether the field is a column of its own and not part of
// another one.
func (f Field) TopLevel() bool { return f.ParentID == TopLevel }

// Type is the field's parsed logical type.
func (f Field) Type() DataType { return ParseLogicalType(f.LogicalType) }

// FieldByID returns the field with this id.
func (d *Dataset) FieldByID(id int32) (Field, bool) {
	i := slices.IndexFunc(d.Fields, func(f Field) bool { return f.ID == id })
	if i < 0 {
		return Field{}, false
	}
	return d.Fields[i], true
}

// ColumnPaths returns what a rule can name: the columns, and the fields of structs.
func (d *Dataset) ColumnPaths() (paths []string) {
	prefixes := map[int32]string{TopLevel: ""}
	for _, f := range d.Fields { // a struct comes before its fields
		prefix, reachable := prefixes[f.ParentID]
		switch {
		case !reachable:
		case f.Type().Kind == StructKind:
			prefixes[f.ID] = prefix + f.Name + "."
		default:
			paths = append(paths, prefix+f.Name)
		}
	}
	return paths
}

// PathOf returns the path of a field: vec, or meta.source. It is empty if there is no such field.
func (d *Dataset) PathOf(id int32) string {
	f, found := d.FieldByID(id)
	switch {
	case !found:
		return ""
	case f.TopLevel():
		return f.Name
	}
	return d.PathOf(f.ParentID) + "." + f.Name
}

// Column is a field that an index can be built on.
type Column struct {
	Field        // Nullable also where a struct around it is
	Path  string // from the top, in the stored spelling: vec, or meta.source
	Items string // of a list: the logical type of what it holds
}

func (c Column) list() bool { return c.LogicalType == "list" || c.LogicalType == "large_list" }

// spelling is the name of the column's type in a contract, or nothing.
func (c Column) spelling() string {
	items := ParseLogicalType(c.Items)
	switch own := c.Type(); {
	case c.Geometry && own.Kind != StringKind && own.Kind != LargeStringKind:
		return "geometry"
	case !c.list():
		return own.Spelling()
	case items.Kind == VectorKind && c.LogicalType == "list":
		return Multivector
	case items.Kind == VectorKind || items.Spelling() == "":
		return ""
	}
	return "list<" + items.Spelling() + ">"
}

// Column finds the field that a path means. Each part of the path is a name spelled exactly so, else the only one
// spelled so in another case. Errors have the codes ColumnMissing, ColumnAmbiguous and ColumnUnsupported.
func (d *Dataset) Column(path string) (Column, error) {
	plain := PlainPath(path)
	if strings.Contains(plain, "`") {
		return Column{}, &Error{Code: ColumnUnsupported, Reason: fmt.Sprintf(
			"column %s: a name with a dot or a backtick is not supported; build this index with Lance itself", safetext.ShortQuote(path))}
	}
	column := Column{Field: Field{ID: TopLevel, LogicalType: "struct"}}
	for part := range strings.SplitSeq(plain, ".") {
		f, err := d.child(column, part, path)
		if err != nil {
			return Column{}, err
		}
		f.Nullable = f.Nullable || column.Nullable
		column = Column{Field: f, Path: strings.TrimPrefix(column.Path+"."+f.Name, ".")}
	}
	if i := slices.IndexFunc(d.Fields, func(f Field) bool { return f.ParentID == column.ID }); i >= 0 && column.list() {
		column.Items = d.Fields[i].LogicalType
	}
	return column, nil
}

// HasVectors reports whether the column has vectors or multivectors.
func (c Column) HasVectors() bool {
	return c.Type().Kind == VectorKind || ParseLogicalType(c.Items).Kind == VectorKind
}

// PlainPath takes the backticks away with which Lance writes a name that has other characters than letters. A name with a
// dot keeps them.
func PlainPath(path string) string {
	parts := strings.Split(path, ".")
	for i, part := range parts {
		if len(part) > 2 && part[0] == '`' && part[len(part)-1] == '`' {
			parts[i] = part[1 : len(part)-1]
		}
	}
	return strings.Join(parts, ".")
}

// child finds one part of a path among the fields of a struct, or of the dataset.
func (d *Dataset) child(parent Column, name, path string) (Field, error) {
	lower := newLower()
	folded := lower(name)
	var exact, similar, all []Field
	for _, f := range d.Fields {
		if f.ParentID != parent.ID || parent.Type().Kind != StructKind {
			continue
		}
		all = append(all, f)
		switch {
		case f.Name == name:
			exact = append(exact, f)
		case lower(f.Name) == folded:
			similar = append(similar, f)
		}
	}
	found := exact
	if len(found) == 0 {
		found = similar
	}
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 {
		return Field{}, &Error{Code: ColumnAmbiguous, Reason: fmt.Sprintf(
			"column %s could be any of %s; give the exact spelling of one", safetext.ShortQuote(path), listNames(found))}
	}
	where := "its columns"
	if parent.Path != "" {
		where = "the fields of " + safetext.ShortQuote(parent.Path)
	}
	return Field{}, &Error{Code: ColumnMissing, Reason: fmt.Sprintf(
		"the table has no column %s at version %d; %s are %s", safetext.ShortQuote(path), d.Version, where, listNames(all))}
}

// FindIndex finds the index whose stored name has this normalized form; found is
// false when there is none. Two stored names of the same form are an error with
// code IndexAmbiguous.
//
// If an index has several segments, FindIndex returns the first. If another segment has a different type, columns or
// parameters, Type is OtherIndex. Such an index must not match a definition that only a part of it has.
func (d *Dataset) FindIndex(normalized string) (index Index, found bool, err error) {
	lower := newLower()
	for _, x := range d.Indexes {
		switch {
		case lower(x.Name) != normalized:
		case !found:
			index, found = x, true
		case x.Name != index.Name:
			return Index{}, false, &Error{Code: IndexAmbiguous, Reason: fmt.Sprintf(
				"the table has the indexes %s and %s, whose names differ only in case", safetext.ShortQuote(index.Name), safetext.ShortQuote(x.Name))}
		case !x.sameDefinition(index):
			index.Type = OtherIndex
		}
	}
	return index, found, nil
}

func (x Index) sameDefinition(o Index) bool {
	return x.Type == o.Type && slices.Equal(x.FieldIDs, o.FieldIDs) &&
		x.Metric == o.Metric && x.NumBits == o.NumBits && x.NumSubVectors == o.NumSubVectors
}

// newLower returns the lower-casing that names are compared in, the same as for index names at admission. A caser has
// state, so each caller takes its own. Most never need one.
func newLower() func(string) string {
	caser := sync.OnceValue(func() cases.Caser { return cases.Lower(language.Und) })
	return func(s string) string {
		if isLowerASCII(s) {
			return s
		}
		return caser().String(s)
	}
}

func isLowerASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= 0x80 || 'A' <= s[i] && s[i] <= 'Z' {
			return false
		}
	}
	return true
}

// listNames spells a few names for a message.
func listNames(fields []Field) string {
	const most = 16
	if len(fields) == 0 {
		return "none"
	}
	var names []string
	for _, f := range fields[:min(len(fields), most)] {
		names = append(names, safetext.ShortQuote(f.Name))
	}
	list := strings.Join(names, ", ")
	if more := len(fields) - most; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return list
}
