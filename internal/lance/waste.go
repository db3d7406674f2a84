package lance

import (
	"cmp"
	"context"
	"io/fs"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/lance/datafile"
)

const (
	// LeastWaste is the dead share of a fragment for which it is rewritten to free space, as in the engine's maintenance/waste.py.
	LeastWaste = 0.02
	// weighedFragments is of how many the data files are read. The others are estimated from them.
	weighedFragments = 16
	// leastWeighed is the size from which the deleted rows of a fragment are not just counted.
	leastWeighed = 64 << 10
	// replacedField is the id that a field has in its old file, once it is rewritten.
	replacedField = -2
)

// Waste is the dead bytes in the data files of the newest version, with their blobs.
type Waste struct {
	DeletedRows int64
	DeadColumns int64 // that were dropped, or rewritten
	Pays        bool  // some fragment is worth a rewrite
}

// MayWaste reports whether its data files have dead columns, or deleted rows that could be much larger than the others.
func (d *Dataset) MayWaste() bool {
	return d.deadColumns || slices.ContainsFunc(d.Fragments, func(f Fragment) bool { return f.Deleted > 0 && f.Bytes >= leastWeighed })
}

// schema has the ids of a table's fields.
type schema struct {
	ids   map[int32]bool
	blobs bool // one of them has its values in files of their own
}

func schemaOf(d *Dataset) schema {
	s := schema{ids: make(map[int32]bool, len(d.Fields))}
	for _, f := range d.Fields {
		s.ids[f.ID] = true
		s.blobs = s.blobs || f.Blob
	}
	return s
}

// isDead reports whether a field of a data file is no longer one of the table.
func (s schema) isDead(id int32) bool { return id == replacedField || id >= 0 && !s.ids[id] }

// noteFields takes in a data file of the fragment that is being decoded. Most have the fields of the one before.
func (d *decoder) noteFields(dataFile value) {
	_ = walkMessage(dataFile.bytes, func(field int32, v value) error { // a file that cannot be decoded fails where its size is read
		if field != 2 || d.dataset.deadColumns || string(v.bytes) == d.lastFields {
			return nil
		}
		if d.schema.ids == nil { // the fields come before the fragments
			d.schema = schemaOf(d.dataset)
		}
		d.lastFields = string(v.bytes)
		ids, _ := v.int32s(nil, math.MaxUint16)
		d.dataset.deadColumns = slices.ContainsFunc(ids, d.schema.isDead)
		return nil
	})
}

// wastefulFragment is one with dead values.
type wastefulFragment struct {
	Fragment
	files     []fieldFile
	deletions string // the path of their file, if that is in the table's own folder
}

// fieldFile is a data file with the place that each of its fields has in it. The legacy format has no places.
type fieldFile struct {
	entry
	own         bool // it is in the table's own folder
	ids, places []int32
}

// weigh finds the waste of a version that was read whole, with its blobs. What cannot be read is estimated from the manifest.
// rest is the size of each fragment whose own is not known.
func weigh(ctx context.Context, in folder, d *Dataset, rest int64) (w Waste) {
	s := schemaOf(d)
	var read map[uint32]*wastefulFragment
	if d.MayWaste() {
		read = readWasteful(ctx, in, s)
	}
	var list []wastefulFragment
	for _, f := range d.Fragments {
		one := *cmp.Or(read[f.ID], &wastefulFragment{})
		if one.Fragment = f; f.Bytes == BytesUnknown {
			one.Bytes = rest
		}
		if f.Rows > 0 && (f.Deleted > 0 || len(one.files) > 0) {
			list = append(list, one)
		}
	}
	slices.SortStableFunc(list, func(a, b wastefulFragment) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var sampled, sampledDead float64 // bytes of the fragments with dead columns
	for i, f := range list {
		hasDead := slices.ContainsFunc(f.files, func(file fieldFile) bool { return slices.ContainsFunc(file.ids, s.isDead) })
		part, weighed := Waste{}, false
		if i < weighedFragments {
			part, weighed = f.weigh(ctx, in, s)
		}
		switch {
		case !weighed && hasDead && sampled > 0:
			part = f.estimate(sampledDead / sampled)
		case !weighed:
			part = f.estimate(f.deadShare(s))
		case hasDead:
			sampled += float64(f.Bytes)
			sampledDead += float64(part.DeadColumns)
		}
		w.DeletedRows += part.DeletedRows
		w.DeadColumns += part.DeadColumns
		w.Pays = w.Pays || part.Pays || float64(part.DeletedRows+part.DeadColumns) >= LeastWaste*float64(max(f.Bytes, 1))
	}
	return w
}

// estimate takes all rows to be of one size.
func (f wastefulFragment) estimate(deadShare float64) Waste {
	columns := float64(f.Bytes) * deadShare
	return Waste{DeadColumns: int64(columns), DeletedRows: int64((float64(f.Bytes) - columns) * float64(f.Deleted) / float64(f.Rows))}
}

// deadShare takes all fields to be of one size.
func (f wastefulFragment) deadShare(s schema) float64 {
	var all, dead float64
	for _, file := range f.files {
		for _, id := range file.ids {
			if all++; s.isDead(id) {
				dead++
			}
		}
	}
	return dead / max(all, 1)
}

// weigh reads the fragment's files, and reports whether it could.
func (f wastefulFragment) weigh(ctx context.Context, in folder, s schema) (w Waste, _ bool) {
	deleted := roaring.New()
	if f.Deleted > 0 {
		if deleted = readDeletions(ctx, in, f.deletions); deleted == nil {
			return w, false
		}
	}
	blobs := f.Bytes
	for _, file := range f.files {
		part, err := file.weigh(ctx, in, s, deleted, f.Rows)
		if err != nil {
			return w, false
		}
		w.DeletedRows += part.DeletedRows
		w.DeadColumns += part.DeadColumns
		blobs -= file.size
	}
	if blobs > 0 && f.Deleted > 0 { // only the worker can read which blobs are those of deleted rows
		w.DeletedRows += int64(float64(blobs) * float64(f.Deleted) / float64(f.Rows))
		w.Pays = true
	}
	return w, len(f.files) > 0
}

func readDeletions(ctx context.Context, in folder, path string) *roaring.Bitmap {
	if !fs.ValidPath(path) {
		return nil
	}
	object, err := in.openPath(ctx, path)
	if err != nil {
		return nil
	}
	defer object.Close()
	content := make([]byte, min(object.Size(), maxMessage))
	if object.ReadRange(ctx, content, 0) != nil {
		return nil
	}
	rows, err := datafile.Deleted(content)
	if err != nil {
		return nil
	}
	return rows
}

func (f fieldFile) weigh(ctx context.Context, in folder, s schema, deleted *roaring.Bitmap, rows int64) (w Waste, _ error) {
	if !f.own || f.size <= 0 || len(f.places) != len(f.ids) {
		return w, fs.ErrInvalid
	}
	file, err := openDataFile(ctx, in, f.entry)
	if err != nil {
		return w, err
	}
	defer file.Close()
	var dead, ofRows uint64
	for i, id := range f.ids {
		if f.places[i] < 0 || !s.isDead(id) && deleted.IsEmpty() {
			continue
		}
		pages, err := file.pages(ctx, f.places[i])
		if err != nil {
			return w, err
		}
		var size, values, exact uint64
		for _, page := range pages {
			if !s.isDead(id) {
				exact += file.bytesOf(ctx, deleted, page, values)
			}
			size += page.bytes()
			values += page.rows
		}
		switch {
		case s.isDead(id):
			dead += size
		case signed(values) == rows:
			ofRows += exact
		default: // the items of a list, in format 2.0
			ofRows += uint64(float64(size) * float64(deleted.GetCardinality()) / float64(rows))
		}
	}
	w.DeadColumns = min(signed(dead), f.size)
	w.DeletedRows = min(signed(ofRows), f.size-w.DeadColumns)
	if dead > 0 && !s.blobs { // the blobs of a dropped column
		err = in.walk(ctx, unit(f.path)+"/", func(blob entry) bool {
			w.DeadColumns += blob.size
			return true
		})
	}
	return w, err
}

// readWasteful lists the files of the fragments that have dead values, by their ids. Others may have committed since the schema was read.
func readWasteful(ctx context.Context, in folder, s schema) map[uint32]*wastefulFragment {
	const id, files, deletions, base = 1, 2, 3, 7
	found := map[uint32]*wastefulFragment{}
	_, _ = inLatest(ctx, in, func(manifest Object, _ manifestName) (*struct{}, error) { // the rest is estimated
		return &struct{}{}, eachFragment(ctx, manifest, func(o *outliner, fragment fields) {
			f := &wastefulFragment{}
			hasDead := false
			for _, v := range fragment[files] {
				f.files = append(f.files, fieldFileOf(o.fields(v)))
				hasDead = hasDead || slices.ContainsFunc(f.files[len(f.files)-1].ids, s.isDead)
			}
			if deletion := o.fields(fragment.last(deletions)); deletion[base] == nil {
				f.deletions = deletionFile(fragment, deletion)
			}
			if number := fragment.number(id); (hasDead || fragment[deletions] != nil) && number <= math.MaxUint32 {
				found[uint32(number)] = f
			}
		})
	})
	return found
}

func fieldFileOf(file fields) fieldFile {
	const path, fieldIDs, places, size, base = 1, 2, 3, 6, 7
	f := fieldFile{entry: entry{path: dataDir + file.text(path), size: signed(file.number(size))}}
	f.own = file[base] == nil && fs.ValidPath(f.path)
	f.ids, _ = file.last(fieldIDs).int32s(nil, math.MaxUint16)
	f.places, _ = file.last(places).int32s(nil, math.MaxUint16)
	return f
}

func eachFragment(ctx context.Context, manifest Object, visit func(*outliner, fields)) error {
	const fragments = 2
	_, message, err := openManifest(ctx, manifest)
	if err != nil {
		return err
	}
	var o outliner
	return message.walk(func(field int32) bool { return field == fragments }, func(_ int32, v value) error {
		visit(&o, o.fields(v))
		return o.err
	})
}
