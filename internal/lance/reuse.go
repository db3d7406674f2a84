package lance

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// ReuseIndex is what a compaction with defer_index_remap adds instead of updating the indexes. It records which fragments
// replaced which, so the stored bitmaps of the indexes have to be translated with it.
const ReuseIndex = "__lance_frag_reuse"

var errUnknownReuse = errors.New("a fragment reuse index of an unknown form")

// TranslateCovers makes the bitmaps of the indexes current. If that fails they become unknown, and the table stays readable.
func (d *Dataset) TranslateCovers(read ReadFile) {
	at := slices.IndexFunc(d.Indexes, func(x Index) bool { return x.Name == ReuseIndex })
	if at < 0 {
		return
	}
	details := d.reuse
	d.reuse = nil
	d.Indexes[at].Covers = nil // it indexes no rows
	living := roaring.New()
	for _, f := range d.Fragments {
		living.Add(f.ID)
	}
	var stale []*Index
	for i, x := range d.Indexes {
		if x.Covers != nil && x.Covers.AndCardinality(living) < x.Covers.GetCardinality() {
			stale = append(stale, &d.Indexes[i])
		}
	}
	if len(stale) == 0 {
		return
	}
	content, err := reuseContent(read, d.Indexes[at].UUID, details)
	if err == nil {
		err = eachRewrite(content, func(before, after *roaring.Bitmap) {
			for _, x := range stale {
				if x.Covers.AndCardinality(before) == before.GetCardinality() {
					x.Covers.Or(after)
				}
				x.Covers.AndNot(before)
			}
		})
	}
	if err != nil {
		for _, x := range stale {
			x.Covers = nil
		}
	}
}

// reuseContent returns the records, which from 200 kB on are in a file of their own.
func reuseContent(read ReadFile, id string, details []byte) ([]byte, error) {
	const inline, external = 1, 2
	forms, err := lastFields(details)
	if content, found := forms[inline]; found || err != nil {
		return content.bytes, err
	}
	file, err := lastFields(forms[external].bytes)
	name := string(file[1].bytes)
	if err != nil || !fs.ValidPath(name) || file[2].number != 0 {
		return nil, errUnknownReuse
	}
	return read(IndicesDir+id+"/"+name, signed(file[3].number))
}

// eachRewrite visits the groups of fragments that were rewritten, the oldest first.
func eachRewrite(content []byte, visit func(before, after *roaring.Bitmap)) error {
	const versions, groups = 1, 3
	return walkMessage(content, func(field int32, version value) error {
		if field != versions {
			return errUnknownReuse
		}
		return walkMessage(version.bytes, func(field int32, group value) error {
			if field != groups {
				return nil
			}
			before, after, err := rewritten(group.bytes)
			if err == nil && !before.IsEmpty() {
				visit(before, after)
			}
			return err
		})
	})
}

func rewritten(group []byte) (before, after *roaring.Bitmap, err error) {
	before, after = roaring.New(), roaring.New()
	sides := map[int32]*roaring.Bitmap{2: before, 3: after}
	err = walkMessage(group, func(field int32, v value) error {
		if sides[field] == nil {
			return nil
		}
		digest, err := lastFields(v.bytes)
		if err != nil {
			return err
		}
		id, err := digest[1].uint32()
		sides[field].Add(id)
		return err
	})
	return before, after, err
}
