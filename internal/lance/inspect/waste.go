package inspect

import (
	"cmp"
	"context"
	"io/fs"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/datafile"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

const (
	// LeastWaste is the dead share of a fragment for which it is rewritten to free space, as in the engine's maintenance/waste.py.
	LeastWaste = 0.02
	// weighedFragments is of how many the data files are read. The others are estimated from them.
	weighedFragments = 16
)

// Waste is the dead bytes in the data files of the newest version, with their blobs.
type Waste struct {
	DeletedRows int64
	DeadColumns int64 // that were dropped, or rewritten
	Kept        int64 // the part of both that a rewrite would not free, by the Kept of each fragment
	Pays        bool  // some fragment is worth a rewrite
}

// wastefulFragment is one with dead values.
type wastefulFragment struct {
	lance.Fragment
	files     []lance.FieldFile
	deletions string // the path of their file, if that is in the table's own folder
}

// Weigh finds the waste of a version that was read whole, with its blobs. What cannot be read is estimated from the manifest.
// rest is the size of each fragment whose own is not known.
func Weigh(ctx context.Context, in tablefs.Folder, d *lance.Dataset, rest int64) (w Waste) {
	s := lance.SchemaOf(d)
	var read map[uint32]*wastefulFragment
	if d.MayWaste() {
		read = readWasteful(ctx, in, s)
	}
	var list []wastefulFragment
	for _, f := range d.Fragments {
		one := *cmp.Or(read[f.ID], &wastefulFragment{})
		if one.Fragment = f; f.Bytes == lance.BytesUnknown {
			one.Bytes = rest
		}
		if f.Rows > 0 && (f.Deleted > 0 || len(one.files) > 0) {
			list = append(list, one)
		}
	}
	slices.SortStableFunc(list, func(a, b wastefulFragment) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var sampled, sampledDead float64 // bytes of the fragments with dead columns
	for i, f := range list {
		hasDead := slices.ContainsFunc(f.files, func(file lance.FieldFile) bool { return slices.ContainsFunc(file.IDs, s.IsDead) })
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
		dead := part.DeletedRows + part.DeadColumns
		w.Kept += min(dead, f.Kept)
		w.Pays = w.Pays || part.Pays && f.Kept == 0 || float64(dead-f.Kept) >= LeastWaste*float64(max(f.Bytes, 1))
	}
	return w
}

// estimate takes all rows to be of one size.
func (f wastefulFragment) estimate(deadShare float64) Waste {
	columns := float64(f.Bytes) * deadShare
	return Waste{DeadColumns: int64(columns), DeletedRows: int64((float64(f.Bytes) - columns) * float64(f.Deleted) / float64(f.Rows))}
}

// deadShare takes all fields to be of one size.
func (f wastefulFragment) deadShare(s lance.Schema) float64 {
	var all, dead float64
	for _, file := range f.files {
		for _, id := range file.IDs {
			if all++; s.IsDead(id) {
				dead++
			}
		}
	}
	return dead / max(all, 1)
}

// weigh reads the fragment's files, and reports whether it could.
func (f wastefulFragment) weigh(ctx context.Context, in tablefs.Folder, s lance.Schema) (w Waste, _ bool) {
	deleted := roaring.New()
	if f.Deleted > 0 {
		if deleted = readDeletions(ctx, in, f.deletions); deleted == nil {
			return w, false
		}
	}
	blobs := f.Bytes
	for _, file := range f.files {
		part, err := weighFile(ctx, in, file, s, deleted, f.Rows)
		if err != nil {
			return w, false
		}
		w.DeletedRows += part.DeletedRows
		w.DeadColumns += part.DeadColumns
		blobs -= file.Size
	}
	if blobs > 0 && f.Deleted > 0 { // only the worker can read which blobs are those of deleted rows
		w.DeletedRows += int64(float64(blobs) * float64(f.Deleted) / float64(f.Rows))
		w.Pays = true
	}
	return w, len(f.files) > 0
}

func readDeletions(ctx context.Context, in tablefs.Folder, path string) *roaring.Bitmap {
	if !fs.ValidPath(path) {
		return nil
	}
	object, err := in.OpenPath(ctx, path)
	if err != nil {
		return nil
	}
	defer object.Close()
	content := make([]byte, min(object.Size(), lance.MaxMessage))
	if object.ReadRange(ctx, content, 0) != nil {
		return nil
	}
	rows, err := datafile.Deleted(content)
	if err != nil {
		return nil
	}
	return rows
}

func weighFile(ctx context.Context, in tablefs.Folder, f lance.FieldFile, s lance.Schema, deleted *roaring.Bitmap, rows int64) (w Waste, _ error) {
	if !f.Own || f.Size <= 0 || len(f.Places) != len(f.IDs) {
		return w, fs.ErrInvalid
	}
	file, err := openDataFile(ctx, in, tablefs.Entry{Path: f.Path, Size: f.Size})
	if err != nil {
		return w, err
	}
	defer file.Close()
	var dead, ofRows uint64
	for i, id := range f.IDs {
		if f.Places[i] < 0 || !s.IsDead(id) && deleted.IsEmpty() {
			continue
		}
		pages, err := file.Pages(ctx, f.Places[i])
		if err != nil {
			return w, err
		}
		var size, values, exact uint64
		for _, page := range pages {
			if !s.IsDead(id) {
				exact += file.BytesOf(ctx, deleted, page, values)
			}
			size += page.Bytes()
			values += page.Rows
		}
		switch {
		case s.IsDead(id):
			dead += size
		case int64(values) == rows:
			ofRows += exact
		default: // the items of a list, in format 2.0
			ofRows += uint64(float64(size) * float64(deleted.GetCardinality()) / float64(rows))
		}
	}
	w.DeadColumns = min(int64(dead), f.Size)
	w.DeletedRows = min(int64(ofRows), f.Size-w.DeadColumns)
	if dead > 0 && !s.Blobs { // the blobs of a dropped column
		err = in.Walk(ctx, lance.Unit(f.Path)+"/", func(blob tablefs.Entry) bool {
			w.DeadColumns += blob.Size
			return true
		})
	}
	return w, err
}

// readWasteful lists the files of the fragments that have dead values, by their ids. Others may have committed since the schema was read.
func readWasteful(ctx context.Context, in tablefs.Folder, s lance.Schema) map[uint32]*wastefulFragment {
	found := map[uint32]*wastefulFragment{}
	_, _ = InLatest(ctx, in, func(manifest lance.Object, _ lance.ManifestName) (*struct{}, error) { // the rest is estimated
		return &struct{}{}, lance.EachFragment(ctx, manifest, func(f lance.FragmentFiles) {
			hasDead := slices.ContainsFunc(f.Files, func(file lance.FieldFile) bool { return slices.ContainsFunc(file.IDs, s.IsDead) })
			if (hasDead || f.HasDeletions) && f.ID <= math.MaxUint32 {
				found[uint32(f.ID)] = &wastefulFragment{files: f.Files, deletions: f.Deletions}
			}
		})
	})
	return found
}
