package lance

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// oldestWorker is the oldest major version of pylance that workers run.
const oldestWorker = 13

// Outline is what a manifest says of its commit and its files. Unlike a Dataset, it can be read whatever features the table
// uses.
type Outline struct {
	Path         string // of the manifest
	Newest       bool   // its reader has found no later manifest, not even a damaged one
	Version      int64
	At           time.Time
	Writer       readers.LanceVersion
	Operation    int32  // the number of its field in the transaction; 0: the manifest does not hold that
	Transaction  string // the path of its file
	Bases        map[uint64]Base
	Refs         []Ref
	AutoCleanup  bool // Lance cleans up within commits
	Partial      bool // the fragments are listed elsewhere
	ManagedBlobs bool
	unknownFlags uint64            // that the workers' Lance lacks
	Metadata     map[string]string // of the schema
	Columns      []byte            // their names, ids, parents, types and nullability; read with the refs
	Keyed        bool              // one of them is a primary key

	Segments       []Segment      // of all indexes
	Added, Removed []Segment      // by a CreateIndex
	Restored       int64          // the version that a Restore has brought back
	Rewritten      Rewritten      // by an Update that has replaced columns in place; not read with the refs
	Engine         readers.Engine // that has made an Update; likewise
}

// Base is a place other than its own folder where a dataset has files.
type Base struct {
	Path    string // as its writer spelled it, which may be relative or lead through a link
	Dataset bool   // the folder of another dataset
}

// Ref is a file that a version needs, or the folder of an index segment that does not list its files.
type Ref struct {
	Path     string
	Index    string // the name of the index that it is of
	Borrowed bool   // it is in a base
	Base     uint64
	Size     int64 // of a data file; 0: not noted
}

// Operations of a transaction.
const (
	OpFirst            = 100
	OpAppend           = 100
	OpDelete           = 101
	OpOverwrite        = 102
	OpCreateIndex      = 103
	OpRewrite          = 104
	OpMerge            = 105
	OpRestore          = 106
	OpReserveFragments = 107
	OpUpdate           = 108
	OpProject          = 109
	OpUpdateConfig     = 110
	OpDataReplacement  = 111 // also of a compaction that repacks columns
	OpUpdateMemWAL     = 112
	OpClone            = 113
	OpUpdateBases      = 114
	OpDataOverlay      = 115
)

// fields holds a small message by the numbers of its fields.
type fields map[int32][]value

func (f fields) last(field int32) value {
	if all := f[field]; len(all) > 0 {
		return all[len(all)-1]
	}
	return value{}
}

func (f fields) text(field int32) string { return string(f.last(field).bytes) }

func (f fields) number(field int32) uint64 {
	n, _ := f.last(field).uint64() // 0 if it is left out
	return n
}

// flat holds the last value of each of a message's first fields. Unlike fields it allocates nothing, so it is for messages of
// which a manifest has thousands, or that each version has.
type flat [16]value

func (f *flat) text(field int32) string { return string(f[field].bytes) }

func (f *flat) number(field int32) uint64 {
	n, _ := f[field].uint64() // 0 if it is left out
	return n
}

// outliner decodes an outline, and keeps the first error.
type outliner struct {
	Outline
	err error
}

func (o *outliner) fields(v value) fields {
	f := fields{}
	o.visit(v, func(field int32, v value) { f[field] = append(f[field], v) })
	return f
}

func (o *outliner) flat(v value) (f flat) {
	o.visit(v, func(field int32, v value) {
		if int(field) < len(f) {
			f[field] = v
		}
	})
	return f
}

func (o *outliner) visit(message value, each func(field int32, v value)) {
	err := walkMessage(message.bytes, func(field int32, v value) error {
		each(field, v)
		return nil
	})
	if o.err == nil {
		o.err = err
	}
}

// DecodeOutline decodes the manifest that has a path in its dataset, with or without its refs.
func DecodeOutline(ctx context.Context, object Object, path string, withRefs bool) (*Outline, error) {
	o := &outliner{Outline: Outline{Path: path, Bases: map[uint64]Base{}, Metadata: map[string]string{}}}
	err := o.file(ctx, object, withRefs)
	if err == nil {
		return &o.Outline, nil
	}
	if !IsIOError(err) && CodeOf(err) == "" && ctx.Err() == nil {
		err = &Error{Code: ManifestDamaged, File: path, Reason: err.Error()}
	}
	return nil, err
}

func (o *outliner) file(ctx context.Context, object Object, withRefs bool) error {
	file, message, err := openManifest(ctx, object)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint16(file.data[len(file.data)-len(Magic)-2:]) < minorVersion {
		o.Writer = readers.AncientLance // unless the manifest names it
	}
	numbers := fields{}
	err = message.walk(func(field int32) bool { return field > 2 && field <= 18 || field <= 2 && withRefs }, func(field int32, v value) error {
		if !o.field(field, v) {
			numbers[field] = []value{v}
		}
		return o.err
	})
	o.Version, o.Partial = signed(numbers.number(3)), numbers.number(9)&(1<<FragmentTree) != 0
	o.ManagedBlobs = numbers.number(9)&(1<<managedBlobs) != 0
	o.unknownFlags = (numbers.number(9) | numbers.number(10)) &^ readers.AcceptedFlags()
	section := func(at int32, wanted func(int32) bool, visit visitor) {
		var s *section
		if err == nil && numbers[at] != nil {
			if s, err = openSection(ctx, file, signed(numbers.number(at)), message.end); err == nil {
				err = s.walk(wanted, visit)
			}
		}
	}
	section(6, func(field int32) bool { return field == 1 }, func(field int32, v value) error { return o.index(field, v, withRefs) })
	for _, transaction := range []int32{21, 23} { // the second since Lance 15
		section(transaction, o.noteOperation, func(field int32, v value) error {
			switch field {
			case OpCreateIndex:
				o.createIndex(o.fields(v))
			case OpRestore:
				o.Restored = signed(o.fields(v).number(1))
			}
			return o.err
		})
		if err == nil && o.Operation == OpUpdate && !withRefs {
			section(transaction, func(field int32) bool { return field == OpUpdate }, func(field int32, v value) error {
				if field == OpUpdate {
					o.Rewritten = rewrittenBy(v)
					o.Engine = engineOf(v, o.Writer)
				}
				return nil
			})
			if !IsIOError(err) { // it may be too large
				err = ctx.Err()
			}
		}
	}
	return err
}

// noteOperation notes which operation a transaction has, and reports whether to read it. Most are large.
func (o *outliner) noteOperation(field int32) bool {
	if field >= OpFirst {
		o.Operation = cmp.Or(o.Operation, field)
	}
	return field == OpCreateIndex || field == OpRestore
}

// Millis returns the time of the commit, which is never 0.
func (o *Outline) Millis() times.Millis { return times.Millis(max(o.At.UnixMilli(), 1)) }

// field takes in a field of the manifest, if it is one of the messages and texts that matter here.
func (o *outliner) field(field int32, v value) bool {
	switch field {
	case 1:
		f := o.flat(v)
		o.Columns = appendColumn(o.Columns, &f)
		for _, field := range []int32{3, 4, 6} {
			o.Columns = protowire.AppendVarint(o.Columns, f.number(field))
		}
		o.Keyed = o.Keyed || f.number(12) != 0
	case 2:
		o.fragment(v)
	case 5:
		f := o.flat(v)
		o.Metadata[f.text(1)] = f.text(2)
	case 7:
		f := o.flat(v)
		o.At = time.Unix(signed(f.number(1)), int64(int32(f.number(2)))) //nolint:gosec // protobuf drops the other bits
	case 12:
		o.Transaction = TransactionsDir + string(v.bytes)
	case 13:
		o.Writer = cmp.Or(writerOf(v), o.Writer)
	case 16:
		key := o.fields(v).text(1)
		o.AutoCleanup = o.AutoCleanup || strings.HasPrefix(key, "lance.auto_cleanup.") && strings.HasSuffix(key, "interval")
	case 18:
		f := o.flat(v)
		o.Bases[f.number(1)] = Base{Path: f.text(4), Dataset: f.number(3) != 0}
	default:
		return false
	}
	return true
}

// appendColumn adds the name and the type of a column to bytes that are only compared.
func appendColumn(to []byte, column *flat) []byte {
	return protowire.AppendBytes(protowire.AppendBytes(to, column[2].bytes), column[5].bytes)
}

func (o *outliner) add(path, index string, of fields, baseField int32) {
	o.Refs = append(o.Refs, Ref{Path: path, Index: index, Borrowed: of[baseField] != nil, Base: of.number(baseField)})
}

// fragment adds the files of one. A long history has millions, so the usual one is decoded without a map.
func (o *outliner) fragment(fragment value) {
	rare := false
	o.visit(fragment, func(field int32, v value) {
		if field == 2 {
			o.dataFile(v)
		}
		rare = rare || field == 3 || field == 11
	})
	if !rare {
		return
	}
	f := o.fields(fragment)
	for _, overlay := range f[11] {
		for _, v := range o.fields(overlay)[1] {
			o.dataFile(v)
		}
	}
	for _, v := range f[3] {
		if d := o.fields(v); d[inlineDeletions] == nil {
			o.add(deletionFile(f, d), "", d, 7)
		}
	}
}

func (o *outliner) dataFile(file value) {
	var r Ref
	var name []byte
	o.visit(file, func(field int32, v value) {
		switch field {
		case 1:
			name = v.bytes
		case 6:
			r.Size, _ = v.int64() // 0 if it is no number
		case 7:
			r.Borrowed = true
			r.Base, _ = v.uint64()
		}
	})
	r.Path = DataDir + string(name)
	o.Refs = append(o.Refs, r)
}

// inlineDeletions is the field of a deletion file that holds its content, if it is no file.
const inlineDeletions = 8

func deletionFile(fragment, deletion fields) string {
	if path := deletion.text(5); path != "" {
		return path
	}
	suffix := "arrow"
	if deletion.number(1) != 0 {
		suffix = "bin"
	}
	return fmt.Sprintf("%s%d-%d-%d.%s", DeletionsDir, fragment.number(1), deletion.number(2), deletion.number(3), suffix)
}

// emptyBitmap is the length of a roaring bitmap without members.
const emptyBitmap = 8

func (o *outliner) index(field int32, v value, withRefs bool) error {
	if field != 1 {
		return nil
	}
	o.Segments = append(o.Segments, o.segment(v))
	if !withRefs {
		return o.err
	}
	f := o.fields(v)
	id, err := uuid(f.last(1), "")
	for _, file := range f[10] {
		o.add(IndicesDir+id+"/"+o.fields(file).text(1), f.text(3), f, 9)
	}
	if f[10] == nil && len(f.last(5).bytes) != emptyBitmap && !strings.HasPrefix(f.text(3), indextype.ReservedPrefix) {
		o.add(IndicesDir+id, f.text(3), f, 9)
	}
	return cmp.Or(err, o.err)
}

// MayBeOurs reports whether a worker could have made the commit. Lance lets a compaction carry no mark of its author.
func (o *Outline) MayBeOurs() bool {
	if o.Guarded() {
		return true
	}
	return o.Writer >= readers.Lance(oldestWorker, 0) && slices.Contains([]int32{0, OpCreateIndex, OpRewrite, OpReserveFragments, OpDataReplacement}, o.Operation)
}
