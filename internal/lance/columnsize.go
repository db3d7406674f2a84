package lance

import (
	"cmp"
	"context"
	"slices"
	"strings"
)

// sampledFiles is from how many data files the size of a column is extrapolated.
const sampledFiles = 8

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
	const files, rows = 2, 4
	within := map[int32]bool{}
	for _, f := range d.Fields {
		within[f.ID] = within[f.ParentID] || strings.EqualFold(d.PathOf(f.ID), column)
	}
	err = eachFragment(ctx, manifest, func(o *outliner, fragment fields) {
		for _, v := range fragment[files] {
			file := fieldFileOf(o.fields(v))
			f := columnFile{entry: file.entry, rows: signed(fragment.number(rows))}
			for i := range min(len(file.ids), len(file.places)) {
				if within[file.ids[i]] && file.places[i] >= 0 {
					f.places = append(f.places, file.places[i])
				}
			}
			if len(f.places) > 0 && f.size > 0 && file.own {
				found = append(found, f)
			}
		}
	})
	return found, err
}

// stored adds up the column's pages.
func (f columnFile) stored(ctx context.Context, in folder) (bytes uint64, _ error) {
	file, err := openDataFile(ctx, in, f.entry)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	for _, place := range f.places {
		pages, err := file.pages(ctx, place)
		if err != nil {
			return 0, err
		}
		for _, page := range pages {
			bytes += page.bytes()
		}
	}
	return bytes, nil
}
