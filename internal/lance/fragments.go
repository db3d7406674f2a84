package lance

import (
	"context"
	"io/fs"
	"math"
	"slices"
)

// FragmentFiles are the files of a fragment.
type FragmentFiles struct {
	ID           uint64
	Rows         int64
	Files        []FieldFile
	HasDeletions bool
	Deletions    string // the path of their file, if that is in the table's own folder
}

// FieldFile is a data file with the place that each of its fields has in it. The legacy format has no places.
type FieldFile struct {
	Path        string
	Size        int64
	Own         bool // it is in the table's own folder
	IDs, Places []int32
}

// EachFragment visits those of a manifest.
func EachFragment(ctx context.Context, manifest Object, visit func(FragmentFiles)) error {
	const fragments = 2
	_, message, err := openManifest(ctx, manifest)
	if err != nil {
		return err
	}
	var o outliner
	return message.walk(func(field int32) bool { return field == fragments }, func(_ int32, v value) error {
		visit(o.fragmentFiles(o.fields(v)))
		return o.err
	})
}

func (o *outliner) fragmentFiles(fragment fields) FragmentFiles {
	const id, files, deletions, rows, base = 1, 2, 3, 4, 7
	f := FragmentFiles{ID: fragment.number(id), Rows: signed(fragment.number(rows)), HasDeletions: fragment[deletions] != nil}
	for _, v := range fragment[files] {
		f.Files = append(f.Files, fieldFileOf(o.fields(v)))
	}
	if deletion := o.fields(fragment.last(deletions)); deletion[base] == nil {
		f.Deletions = deletionFile(fragment, deletion)
	}
	return f
}

func fieldFileOf(file fields) FieldFile {
	const path, fieldIDs, places, size, base = 1, 2, 3, 6, 7
	f := FieldFile{Path: DataDir + file.text(path), Size: signed(file.number(size))}
	f.Own = file[base] == nil && fs.ValidPath(f.Path)
	f.IDs, _ = file.last(fieldIDs).int32s(nil, math.MaxUint16)
	f.Places, _ = file.last(places).int32s(nil, math.MaxUint16)
	return f
}

// replacedField is the id that a field has in its old file, once it is rewritten.
const replacedField = -2

// Schema has the ids of a table's fields.
type Schema struct {
	ids   map[int32]bool
	Blobs bool // one of them has its values in files of their own
}

// SchemaOf returns that of a version.
func SchemaOf(d *Dataset) Schema {
	s := Schema{ids: make(map[int32]bool, len(d.Fields))}
	for _, f := range d.Fields {
		s.ids[f.ID] = true
		s.Blobs = s.Blobs || f.Blob
	}
	return s
}

// IsDead reports whether a field of a data file is no longer one of the table.
func (s Schema) IsDead(id int32) bool { return id == replacedField || id >= 0 && !s.ids[id] }

// noteFields takes in a data file of the fragment that is being decoded. Most have the fields of the one before.
func (d *decoder) noteFields(dataFile value) {
	_ = walkMessage(dataFile.bytes, func(field int32, v value) error { // a file that cannot be decoded fails where its size is read
		if field != 2 || d.dataset.DeadColumns || string(v.bytes) == d.lastFields {
			return nil
		}
		if d.schema.ids == nil { // the fields come before the fragments
			d.schema = SchemaOf(d.dataset)
		}
		d.lastFields = string(v.bytes)
		ids, _ := v.int32s(nil, math.MaxUint16)
		d.dataset.DeadColumns = slices.ContainsFunc(ids, d.schema.IsDead)
		return nil
	})
}

// leastWeighed is the size from which the deleted rows of a fragment are not just counted.
const leastWeighed = 64 << 10

// MayWaste reports whether its data files have dead columns, or deleted rows that could be much larger than the others.
func (d *Dataset) MayWaste() bool {
	return d.DeadColumns || slices.ContainsFunc(d.Fragments, func(f Fragment) bool { return f.Deleted > 0 && f.Bytes >= leastWeighed })
}

// blobExtension is the Arrow extension type of a column whose large values are in files of their own. Those lie in a folder
// that is named after their data file, and no manifest has their sizes.
const blobExtension = "lance.blob.v2"

// noteBlobFolder takes in a data file of the fragment that is being decoded.
func (d *Dataset) noteBlobFolder(dataFile value) {
	if d.BlobFolders == nil {
		d.BlobFolders = map[string]int{}
	}
	var o outliner // a file that cannot be decoded fails where its size is read
	d.BlobFolders[Unit(DataDir+o.fields(dataFile).text(1))] = len(d.Fragments)
}
