package lance

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
)

const (
	footerLen    = 16
	Magic        = "LANC"
	majorVersion = 0
	minorVersion = 2
	// oldMinorVersion is what Lance wrote before 1.0, with the same layout.
	oldMinorVersion = 1
	// MaxManifest bounds the size of a manifest. Manifests grow with the number of fragments;
	// the largest in practice are some tens of MiB.
	MaxManifest = 256 << 20

	maxFields  = 1 << 16
	maxIndexes = 1 << 16
	maxKept    = 1 << 20  // fragments, where they are kept
	maxText    = 64 << 10 // one name or logical type
	maxTexts   = 32 << 20 // all of them
	maxDepth   = 128      // fields within fields
)

// A manifest names the features that its readers must know by bits. The understood ones change nothing of the fields,
// rows and indexes that are read here, or are taken into account.
const (
	mixedFileFormats    = 8
	FragmentTree        = 12
	independentCovering = 13
	managedBlobs        = 14

	// From 15 on: field ids that are not reused, zone seeds, object metadata, row address indexes, inline deletions, and at
	// 21 deletion files with paths.
	understood = (1<<20-1)&^(1<<FragmentTree) | 1<<21
)

// ReadManifest decodes one manifest file into a Dataset.
func ReadManifest(ctx context.Context, object Object, name ManifestName, whole bool) (*Dataset, error) {
	d := &decoder{whole: whole, dataset: &Dataset{ManifestPath: ManifestPath(name.Name), NamingScheme: name.Scheme}}
	err := d.file(ctx, object, name.Version)
	if err == nil {
		return d.dataset, nil
	}
	if EndedBy(ctx, err) {
		return nil, err
	}
	if failed, ok := errors.AsType[*IOError](err); ok {
		return nil, ReadError(ctx, failed.Err, name.Name)
	}
	if refusal, ok := errors.AsType[*Error](err); ok {
		return nil, ReadError(ctx, refusal, name.Name)
	}
	return nil, unlessNewer(ctx, object, &Error{Code: ManifestDamaged, File: d.dataset.ManifestPath, Reason: err.Error()})
}

// decoder builds a Dataset out of one file. Its errors are damage unless they
// say otherwise.
type decoder struct {
	dataset    *Dataset
	whole      bool  // keep the fragments, and what the indexes cover
	index      int64 // offset of the index section
	hasIndex   bool
	seconds    int64 // of the timestamp
	nanos      int32
	hasTime    bool
	version    int64
	texts      int    // bytes of text kept so far
	hasBlobs   bool   // a field has; Lance writes the fields before the fragments
	lastFields string // of a data file, as packed varints
	schema     Schema
	uncounted  bool          // a fragment does not say how many rows it has
	miscount   error         // a fragment has more deleted rows than rows
	hasWriter  bool          // the manifest names its writer
	byID       map[int32]int // field id to its place in dataset.Fields
	depth      []int         // of each field
}

// openManifest finds the manifest's message in its file.
func openManifest(ctx context.Context, object Object) (*tail, *section, error) {
	size := object.Size()
	switch {
	case size > MaxManifest:
		return nil, nil, TooMuch("the file is %d bytes long; the limit is %d", size, MaxManifest)
	case size < footerLen:
		return nil, nil, fmt.Errorf("the file is %d bytes long and so cannot hold the %d bytes a manifest ends in", size, footerLen)
	}
	file, err := readTail(ctx, object)
	if err != nil {
		return nil, nil, &IOError{err}
	}
	limit := size - footerLen
	position, err := parseFooter(file.data[len(file.data)-footerLen:])
	if err != nil {
		return nil, nil, err
	}
	message, err := openSection(ctx, file, position, limit)
	if err != nil {
		return nil, nil, InPart("the manifest", err)
	}
	if message.end != limit {
		return nil, nil, fmt.Errorf("the manifest at position %d ends at byte %d and not at the footer, byte %d", position, message.end, limit)
	}
	return file, message, nil
}

func (d *decoder) file(ctx context.Context, object Object, version int64) error {
	file, message, err := openManifest(ctx, object)
	if err != nil {
		return err
	}
	if err := d.manifest(message); err != nil {
		return InPart("the manifest", err)
	}
	if err := d.checkManifest(version); err != nil {
		return err
	}
	if d.dataset.ReaderFlags&(1<<mixedFileFormats) != 0 {
		if err := d.dataset.noteFileFormats(ctx, object); err != nil {
			return InPart("the manifest", err)
		}
	}
	if !d.hasIndex {
		return nil
	}
	section, err := openSection(ctx, file, d.index, message.end)
	if err != nil {
		return InPart("the index section", err)
	}
	return InPart("the index section", d.indexSection(section))
}

// InPart says in which part of the file an error was met, unless the bytes could
// not be read at all. A refusal keeps its code.
func InPart(part string, err error) error {
	if err == nil || IsIOError(err) {
		return err
	}
	if refusal, ok := errors.AsType[*Error](err); ok {
		return &Error{Code: refusal.Code, Reason: part + ": " + refusal.Reason}
	}
	return fmt.Errorf("%s: %w", part, err)
}

func parseFooter(b []byte) (position int64, err error) {
	if got := b[12:16]; string(got) != Magic {
		return 0, fmt.Errorf("the file ends in %q where a Lance manifest ends in %q", got, Magic)
	}
	major, minor := binary.LittleEndian.Uint16(b[8:]), binary.LittleEndian.Uint16(b[10:])
	if major > majorVersion || minor > minorVersion {
		return 0, tooNew(fmt.Sprintf("a manifest in the format %d.%d", major, minor), 0)
	}
	if minor < oldMinorVersion {
		return 0, &Error{Code: Unsupported, Reason: fmt.Sprintf(
			"the manifest has format version %d.%d; only 0.%d and 0.%d are known", major, minor, oldMinorVersion, minorVersion)}
	}
	return signed(binary.LittleEndian.Uint64(b)), nil
}

func (d *decoder) manifest(s *section) error {
	wanted := func(field int32) bool {
		switch field {
		case 1, 2, 3, 6, 7, 9, 10, 12, 13, 15, 16:
			return true
		}
		return false
	}
	return s.walk(wanted, func(field int32, v value) (err error) {
		switch field {
		case 1:
			if err := d.field(v); err != nil {
				return InPart(fmt.Sprintf("field description %d", len(d.dataset.Fields)+1), err)
			}
		case 2:
			return InPart("fragment", d.fragment(v))
		case 3:
			d.version, err = v.natural()
			return InPart("version", err)
		case 6:
			d.hasIndex = true
			d.index, err = v.natural()
			return InPart("index section offset", err)
		case 7:
			d.hasTime = true
			return InPart("timestamp", d.timestamp(v))
		case 9:
			d.dataset.ReaderFlags, err = v.uint64()
			return InPart("reader flags", err)
		case 10:
			d.dataset.WriterFlags, err = v.uint64()
			return InPart("writer flags", err)
		case 12:
			var file string
			err = d.text(&file, v)
			d.dataset.Transaction = transactionID(file)
			return InPart("transaction file", err)
		case 13:
			d.hasWriter = true
			d.dataset.Writer = writerOf(v)
		case 15:
			d.dataset.noteDataFormat(new(outliner).fields(v).text(2))
		case 16:
			entry := new(outliner).fields(v)
			d.dataset.noteConfig(entry.text(1), entry.text(2))
		}
		return nil
	})
}

// transactionID returns the id in the name of a transaction's file, such as 12-ec29f218-….txn.
func transactionID(file string) string {
	_, id, _ := strings.Cut(strings.TrimSuffix(file, ".txn"), "-")
	if len(id) != len("ec29f218-1194-4334-9c3f-171b38f46fce") {
		return "" // not Lance's
	}
	return id
}

// checkManifest holds what the manifest says against itself and its file name.
func (d *decoder) checkManifest(named int64) error {
	if unread := d.dataset.ReaderFlags &^ understood; unread != 0 {
		return tooNew(flagNames(unread), d.dataset.Writer)
	}
	if d.version != named {
		return fmt.Errorf("the file name stands for version %d and the manifest in it for version %d", named, d.version)
	}
	d.dataset.Version = named
	// Lance 0.8.0 noted wrong row counts. Lance ignores the counts of manifests that do not name their writer.
	if d.miscount != nil && d.hasWriter {
		return d.miscount
	}
	if d.uncounted || d.miscount != nil {
		d.dataset.Rows = indextype.RowsUnknown
	}
	if d.hasTime {
		at, err := wallTime(d.seconds, int64(d.nanos))
		if err != nil {
			return InPart("timestamp", err)
		}
		d.dataset.Timestamp = at
	}
	return nil
}

// fragment counts the rows of one piece of the table.
func (d *decoder) fragment(v value) error {
	b, err := v.message()
	if err != nil {
		return err
	}
	var f Fragment
	hasDeletions := false
	err = walkMessage(b, func(field int32, v value) (err error) {
		if !d.whole && field < 3 {
			return nil
		}
		switch field {
		case 1:
			f.ID, err = v.uint32()
			return InPart("id", err)
		case 2:
			if d.hasBlobs {
				d.dataset.noteBlobFolder(v)
			}
			d.noteFields(v)
			return InPart("data file", addFile(&f.Bytes, v, 6))
		case 3:
			hasDeletions = true
			f.Deleted, err = deletedRows(v)
			return InPart("deletion file", err)
		case 4:
			f.Rows, err = v.natural()
			return InPart("rows", err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if d.whole {
		if len(d.dataset.Fragments) >= maxKept {
			return TooMuch("more than %d fragments", maxKept)
		}
		kept := f
		kept.Deleted = min(f.Deleted, f.Rows)
		d.dataset.Fragments = append(d.dataset.Fragments, kept)
	}
	switch {
	case f.Rows == 0, hasDeletions && f.Deleted == 0:
		d.uncounted = true
		return nil
	case f.Deleted > f.Rows:
		d.miscount = fmt.Errorf("a fragment has %d rows, %d of them deleted", f.Rows, f.Deleted)
		return nil
	case f.Rows > math.MaxInt64-d.dataset.Rows:
		return fmt.Errorf("%d rows, %d of them deleted, make no sense", f.Rows, f.Deleted)
	}
	d.dataset.Rows += f.Rows - f.Deleted
	return nil
}

// addFile adds the size in the description of a data file or, in another field, of an index file. The sum is unknown if
// one size is, or if a file is in the folder of another dataset.
func addFile(sum *int64, v value, sizeField int32) error {
	const base = 7 // where a data file is, if not in the dataset's folder
	b, err := v.message()
	if err != nil {
		return err
	}
	var size int64
	err = walkMessage(b, func(field int32, v value) (err error) {
		switch field {
		case sizeField:
			size, err = v.natural()
		case base:
			*sum = BytesUnknown
		}
		return err
	})
	if *sum == BytesUnknown || size == 0 || size > math.MaxInt64-*sum {
		*sum = BytesUnknown
	} else {
		*sum += size
	}
	return err
}

func deletedRows(v value) (rows int64, err error) {
	b, err := v.message()
	if err != nil {
		return 0, err
	}
	err = walkMessage(b, func(field int32, v value) (err error) {
		if field == 4 {
			rows, err = v.natural()
		}
		return err
	})
	return rows, err
}

func (d *decoder) timestamp(v value) error {
	b, err := v.message()
	if err != nil {
		return err
	}
	return walkMessage(b, func(field int32, v value) (err error) {
		switch field {
		case 1:
			d.seconds, err = v.int64()
		case 2:
			d.nanos, err = v.int32()
		}
		return err
	})
}

// wallTime refuses times outside the years 1 to 9999. Nobody wrote such a date, and it cannot be printed and read back.
func wallTime(seconds, nanos int64) (time.Time, error) {
	const first, last = -62135596800, 253402300799
	if seconds < first || seconds > last || nanos < 0 || nanos > 999_999_999 {
		return time.Time{}, fmt.Errorf("%d s %d ns is not a time between the years 1 and 9999", seconds, nanos)
	}
	return time.Unix(seconds, nanos).UTC(), nil
}

// text keeps a copy of a text within the limits of one and of all.
func (d *decoder) text(to *string, v value) error {
	s, err := v.text(maxText)
	if err != nil {
		return err
	}
	if d.texts += len(s); d.texts > maxTexts {
		return TooMuch("more than %d bytes of names and types", maxTexts)
	}
	*to = s
	return nil
}

func (d *decoder) field(v value) error {
	b, err := v.message()
	if err != nil {
		return err
	}
	if len(d.dataset.Fields) >= maxFields {
		return TooMuch("more than %d fields", maxFields)
	}
	var f Field
	err = walkMessage(b, func(field int32, v value) (err error) {
		switch field {
		case 2:
			return InPart("name", d.text(&f.Name, v))
		case 3:
			f.ID, err = v.int32()
			return InPart("id", err)
		case 4:
			f.ParentID, err = v.int32()
			return InPart("parent id", err)
		case 5:
			return InPart("logical type", d.text(&f.LogicalType, v))
		case 6:
			f.Nullable, err = v.bool()
			return InPart("nullable", err)
		case 10:
			extension := extensionName(v)
			d.dataset.noteEngine(new(outliner).fields(v).text(1))
			f.Geometry = f.Geometry || strings.HasPrefix(extension, "geoarrow.")
			f.Blob = f.Blob || extension == blobExtension
			d.hasBlobs = d.hasBlobs || f.Blob
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.place(f)
}

// place adds a field to the tree. Lance writes parents before their children, so
// asking for that order also rules out cycles.
func (d *decoder) place(f Field) error {
	if f.ID < 0 {
		return fmt.Errorf("id %d is negative", f.ID)
	}
	if d.byID == nil {
		d.byID = make(map[int32]int)
	}
	if _, taken := d.byID[f.ID]; taken {
		return fmt.Errorf("id %d is taken by an earlier field", f.ID)
	}
	depth := 1
	if !f.TopLevel() {
		parent, ok := d.byID[f.ParentID]
		if !ok {
			return fmt.Errorf("parent id %d is not that of an earlier field", f.ParentID)
		}
		if depth = d.depth[parent] + 1; depth > maxDepth {
			return TooMuch("fields nest more than %d deep", maxDepth)
		}
	}
	d.byID[f.ID] = len(d.dataset.Fields)
	d.depth = append(d.depth, depth)
	d.dataset.Fields = append(d.dataset.Fields, f)
	return nil
}
