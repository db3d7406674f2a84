package lance

import (
	"math"
	"slices"
)

// tombstone takes the place of a field's id in a data file, once a newer file has that column.
const tombstone = -2

// Rewritten is what an Update has written again in the fragments whose columns it has replaced.
type Rewritten struct {
	Rows  int64
	Bytes int64 // of the new data files; no manifest has the sizes of blob files
}

// rewrittenBy reads an Update. To fill a new column replaces none.
func rewrittenBy(update value) (sum Rewritten) {
	const updatedFragments, fieldsModified, files, fieldIDs, physicalRows, fileSize = 2, 4, 2, 2, 4, 6
	const mode, rewriteColumns = 7, 1
	var o outliner // its errors only leave the sums too low
	f := o.fields(update)
	if f[fieldsModified] == nil || f.number(mode) != rewriteColumns {
		return sum
	}
	hasTombstone := func(file value) bool {
		ids, _ := o.fields(file).last(fieldIDs).int32s(nil, math.MaxUint16)
		return slices.Contains(ids, tombstone)
	}
	for _, v := range f[updatedFragments] {
		if fragment := o.fields(v); slices.ContainsFunc(fragment[files], hasTombstone) {
			sum.Rows += signed(fragment.number(physicalRows))
			sum.Bytes += signed(o.fields(fragment.last(files)).number(fileSize)) // Lance appends the new one
		}
	}
	return sum
}
