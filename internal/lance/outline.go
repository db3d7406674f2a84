package lance

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/readers"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// outline is what a manifest says of its commit and its files. Unlike a Dataset, it can be read whatever features the table
// uses.
type outline struct {
	path         string // of the manifest
	newest       bool   // latestOutline has found no later manifest, not even a damaged one
	version      int64
	at           time.Time
	writer       readers.LanceVersion
	operation    int32  // the number of its field in the transaction; 0: the manifest does not hold that
	transaction  string // the path of its file
	bases        map[uint64]base
	refs         []ref
	autoCleanup  bool // Lance cleans up within commits
	partial      bool // the fragments are listed elsewhere
	managedBlobs bool
	unknownFlags uint64            // that the workers' Lance lacks
	metadata     map[string]string // of the schema
	columns      []byte            // their names, ids, parents, types and nullability; read with the refs
	keyed        bool              // one of them is a primary key

	segments       []segment // of all indexes
	added, removed []segment // by a CreateIndex
}

// base is a place other than its own folder where a dataset has files.
type base struct {
	path    string // as its writer spelled it, which may be relative or lead through a link
	dataset bool   // the folder of another dataset
}

// ref is a file that a version needs, or the folder of an index segment that does not list its files.
type ref struct {
	path     string
	index    string // the name of the index that it is of
	borrowed bool   // it is in a base
	base     uint64
	size     int64 // of a data file; 0: not noted
}

// Operations of a transaction.
const (
	opFirst            = 100
	opAppend           = 100
	opDelete           = 101
	opOverwrite        = 102
	opCreateIndex      = 103
	opRewrite          = 104
	opMerge            = 105
	opRestore          = 106
	opReserveFragments = 107
	opUpdate           = 108
	opProject          = 109
	opUpdateConfig     = 110
	opDataReplacement  = 111 // also of a compaction that repacks columns
	opUpdateMemWAL     = 112
	opClone            = 113
	opUpdateBases      = 114
	opDataOverlay      = 115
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

// outliner decodes an outline, and keeps the first error.
type outliner struct {
	outline
	err error
}

func (o *outliner) fields(v value) fields {
	f := fields{}
	o.visit(v, func(field int32, v value) { f[field] = append(f[field], v) })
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

// readOutline reads a manifest, with or without its refs. The outline is nil if the file has been removed.
func readOutline(ctx context.Context, in folder, f entry, withRefs bool) (*outline, error) {
	o := &outliner{outline: outline{path: f.path, bases: map[uint64]base{}, metadata: map[string]string{}}}
	object, err := in.openFile(ctx, f)
	if err == nil {
		defer object.Close()
		if err = o.file(ctx, object, withRefs); err != nil && !isIOError(err) && CodeOf(err) == "" && ctx.Err() == nil {
			err = &Error{Code: ManifestDamaged, File: f.path, Reason: err.Error()}
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, readError(ctx, err, strings.TrimPrefix(f.path, versionsDir+"/"))
	}
	return &o.outline, nil
}

func (o *outliner) file(ctx context.Context, object Object, withRefs bool) error {
	file, message, err := openManifest(ctx, object)
	if err != nil {
		return err
	}
	if binary.LittleEndian.Uint16(file.data[len(file.data)-len(magic)-2:]) < minorVersion {
		o.writer = readers.AncientLance // unless the manifest names it
	}
	numbers := fields{}
	err = message.walk(func(field int32) bool { return field > 2 && field <= 18 || field <= 2 && withRefs }, func(field int32, v value) error {
		if !o.field(field, v) {
			numbers[field] = []value{v}
		}
		return o.err
	})
	o.version, o.partial = signed(numbers.number(3)), numbers.number(9)&(1<<fragmentTree) != 0
	o.managedBlobs = numbers.number(9)&(1<<managedBlobs) != 0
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
			if field == opCreateIndex {
				o.createIndex(o.fields(v))
			}
			return o.err
		})
	}
	return err
}

// noteOperation notes which operation a transaction has, and reports whether to read it. Most are large.
func (o *outliner) noteOperation(field int32) bool {
	if field >= opFirst {
		o.operation = cmp.Or(o.operation, field)
	}
	return field == opCreateIndex
}

func (o *outline) millis() times.Millis { return times.Millis(max(o.at.UnixMilli(), 1)) }

// field takes in a field of the manifest, if it is one of the messages and texts that matter here.
func (o *outliner) field(field int32, v value) bool {
	switch field {
	case 1:
		f := o.fields(v)
		o.columns = fmt.Appendf(o.columns, "%q %d %d %q %d\n", f.text(2), f.number(3), f.number(4), f.text(5), f.number(6))
		o.keyed = o.keyed || f.number(12) != 0
	case 2:
		o.fragment(v)
	case 5:
		f := o.fields(v)
		o.metadata[f.text(1)] = f.text(2)
	case 7:
		f := o.fields(v)
		o.at = time.Unix(signed(f.number(1)), signed(f.number(2)))
	case 12:
		o.transaction = transactionsDir + string(v.bytes)
	case 13:
		o.writer = cmp.Or(writerOf(v), o.writer)
	case 16:
		key := o.fields(v).text(1)
		o.autoCleanup = o.autoCleanup || strings.HasPrefix(key, "lance.auto_cleanup.") && strings.HasSuffix(key, "interval")
	case 18:
		f := o.fields(v)
		o.bases[f.number(1)] = base{path: f.text(4), dataset: f.number(3) != 0}
	default:
		return false
	}
	return true
}

func (o *outliner) add(path, index string, of fields, baseField int32) {
	o.refs = append(o.refs, ref{path: path, index: index, borrowed: of[baseField] != nil, base: of.number(baseField)})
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
	var r ref
	var name []byte
	o.visit(file, func(field int32, v value) {
		switch field {
		case 1:
			name = v.bytes
		case 6:
			r.size, _ = v.int64() // 0 if it is no number
		case 7:
			r.borrowed = true
			r.base, _ = v.uint64()
		}
	})
	r.path = dataDir + string(name)
	o.refs = append(o.refs, r)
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
	return fmt.Sprintf("%s%d-%d-%d.%s", deletionsDir, fragment.number(1), deletion.number(2), deletion.number(3), suffix)
}

// emptyBitmap is the length of a roaring bitmap without members.
const emptyBitmap = 8

func (o *outliner) index(field int32, v value, withRefs bool) error {
	if field != 1 {
		return nil
	}
	f := o.fields(v)
	o.segments = append(o.segments, o.segment(f))
	if !withRefs {
		return o.err
	}
	id, err := uuid(f.last(1), "")
	for _, file := range f[10] {
		o.add(indicesDir+id+"/"+o.fields(file).text(1), f.text(3), f, 9)
	}
	if f[10] == nil && len(f.last(5).bytes) != emptyBitmap && !strings.HasPrefix(f.text(3), indextype.ReservedPrefix) {
		o.add(indicesDir+id, f.text(3), f, 9)
	}
	return cmp.Or(err, o.err)
}
