package lance

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"slices"
	"strings"
)

const (
	// sampledFiles is from how many data files the size of a column is extrapolated.
	sampledFiles = 8
	// maxColumnMetadata bounds the list of a column's pages in one file, in bytes.
	maxColumnMetadata = 16 << 20
)

// columnFile is a data file, and the places that a column's fields have in it.
type columnFile struct {
	entry
	rows   int64
	places []int32
}

// StoredWidth returns the mean bytes that a value of a column takes in the data files, or 0 if they do not tell.
func (r *Reader) StoredWidth(ctx context.Context, locator string, options map[string]string, column string) float64 {
	width, _ := inTime(ctx, storeTime, locator, func(ctx context.Context) (float64, error) {
		in, err := r.source(ctx, locator, options)
		if err != nil {
			return 0, err
		}
		files, err := inLatest(ctx, in, func(manifest Object, name manifestName) (*[]columnFile, error) {
			d, err := readManifest(ctx, manifest, name, false)
			if err != nil {
				return nil, err
			}
			found, err := columnFiles(ctx, manifest, d, column)
			return &found, err
		})
		if err != nil {
			return 0, err
		}
		// Small files are mostly overhead, and are not compressed.
		slices.SortStableFunc(*files, func(a, b columnFile) int { return cmp.Compare(b.rows, a.rows) })
		var bytes, rows float64
		for _, f := range (*files)[:min(len(*files), sampledFiles)] {
			size, err := f.stored(ctx, in)
			if err != nil {
				return 0, err
			}
			bytes += float64(min(size, uint64(max(f.size, 0))))
			rows += float64(f.rows)
		}
		return bytes / max(rows, 1), nil
	})
	return width
}

// columnFiles lists the files in the table's own folder that hold a column, if the manifest has their sizes.
func columnFiles(ctx context.Context, manifest Object, d *Dataset, column string) (found []columnFile, err error) {
	const fragments, files, rows = 2, 2, 4
	const path, fieldIDs, places, size, base = 1, 2, 3, 6, 7
	within := map[int32]bool{}
	for _, f := range d.Fields {
		within[f.ID] = within[f.ParentID] || strings.EqualFold(d.PathOf(f.ID), column)
	}
	_, message, err := openManifest(ctx, manifest)
	if err != nil {
		return nil, err
	}
	var o outliner
	err = message.walk(func(field int32) bool { return field == fragments }, func(_ int32, v value) error {
		fragment := o.fields(v)
		for _, v := range fragment[files] {
			file := o.fields(v)
			f := columnFile{entry: entry{path: dataDir + file.text(path), size: signed(file.number(size))}, rows: signed(fragment.number(rows))}
			ids, _ := file.last(fieldIDs).int32s(nil, math.MaxUint16)
			at, _ := file.last(places).int32s(nil, math.MaxUint16) // the legacy format has none
			for i := range min(len(ids), len(at)) {
				if within[ids[i]] && at[i] >= 0 {
					f.places = append(f.places, at[i])
				}
			}
			if len(f.places) > 0 && f.size > 0 && file[base] == nil && fs.ValidPath(f.path) {
				found = append(found, f)
			}
		}
		return o.err
	})
	return found, err
}

// stored adds up the buffers of the column's pages. The file's footer leads to a table that says where each column lists them.
func (f columnFile) stored(ctx context.Context, in folder) (bytes uint64, err error) {
	const footer, pages, bufferSizes = 40, 2, 2
	object, err := in.openFile(ctx, f.entry)
	if err != nil {
		return 0, err
	}
	defer object.Close()
	read := func(at, length int64) ([]byte, error) {
		if at < 0 || length < 0 || length > min(maxColumnMetadata, object.Size()-at) {
			return nil, errors.New("the file's footer is damaged")
		}
		b := make([]byte, length)
		return b, object.ReadRange(ctx, b, at)
	}
	number := func(b []byte, i int) int64 { return signed(binary.LittleEndian.Uint64(b[8*i:])) }
	end, err := read(object.Size()-footer, footer)
	if err != nil {
		return 0, err
	}
	var o outliner
	for _, place := range f.places {
		where, err := read(number(end, 1)+16*int64(place), 16)
		if err != nil {
			return 0, err
		}
		metadata, err := read(number(where, 0), number(where, 1))
		if err != nil {
			return 0, err
		}
		for _, page := range o.fields(value{bytes: metadata})[pages] {
			bytes += sumOfVarints(o.fields(page).last(bufferSizes).bytes)
		}
	}
	return bytes, o.err
}

func sumOfVarints(packed []byte) (sum uint64) {
	for {
		n, length := binary.Uvarint(packed)
		if length <= 0 {
			return sum
		}
		sum += n
		packed = packed[length:]
	}
}
