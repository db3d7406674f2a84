package inspect

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/tablefs"
)

// sampledFiles is from how many data files the size of a column is extrapolated.
const sampledFiles = 8

// columnFile is a data file, and the places that a column's fields have in it.
type columnFile struct {
	tablefs.Entry
	rows   int64
	places []int32
}

// StoredWidth returns the mean bytes that a value of a column takes in the data files, or 0 if they do not tell.
func (r *Reader) StoredWidth(ctx context.Context, locator string, options map[string]string, column string) float64 {
	width, _ := tablefs.InTime(ctx, tablefs.StoreTime, locator, func(ctx context.Context) (float64, error) {
		in, err := r.FS.Open(ctx, locator, options)
		if err != nil {
			return 0, err
		}
		files, err := InLatest(ctx, in, func(manifest lance.Object, name lance.ManifestName) (*[]columnFile, error) {
			d, err := lance.ReadManifest(ctx, manifest, name, false)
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
			bytes += float64(min(size, uint64(max(f.Size, 0))))
			rows += float64(f.rows)
		}
		return bytes / max(rows, 1), nil
	})
	return width
}

// columnFiles lists the files in the table's own folder that hold a column, if the manifest has their sizes.
func columnFiles(ctx context.Context, manifest lance.Object, d *lance.Dataset, column string) (found []columnFile, err error) {
	within := map[int32]bool{}
	for _, f := range d.Fields {
		within[f.ID] = within[f.ParentID] || strings.EqualFold(d.PathOf(f.ID), column)
	}
	err = lance.EachFragment(ctx, manifest, func(fragment lance.FragmentFiles) {
		for _, file := range fragment.Files {
			f := columnFile{Entry: tablefs.Entry{Path: file.Path, Size: file.Size}, rows: fragment.Rows}
			for i := range min(len(file.IDs), len(file.Places)) {
				if within[file.IDs[i]] && file.Places[i] >= 0 {
					f.places = append(f.places, file.Places[i])
				}
			}
			if len(f.places) > 0 && f.Size > 0 && file.Own {
				found = append(found, f)
			}
		}
	})
	return found, err
}

// stored adds up the column's pages.
func (f columnFile) stored(ctx context.Context, in tablefs.Folder) (bytes uint64, _ error) {
	file, err := openDataFile(ctx, in, f.Entry)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	for _, place := range f.places {
		pages, err := file.Pages(ctx, place)
		if err != nil {
			return 0, err
		}
		for _, page := range pages {
			bytes += page.Bytes()
		}
	}
	return bytes, nil
}

// openDataFile returns a file that the caller closes.
func openDataFile(ctx context.Context, in tablefs.Folder, at tablefs.Entry) (*lance.DataFile, error) {
	object, err := in.OpenFile(ctx, at)
	if err != nil {
		return nil, err
	}
	f, err := lance.NewDataFile(ctx, object)
	if err != nil {
		return nil, errors.Join(err, object.Close())
	}
	return f, nil
}
