package lance

import (
	"math"
	"slices"
)

// tombstone takes the place of a field's id in a data file, once a newer file has that column.
const tombstone = -2

// rewrittenRows counts the rows of the fragments in which an Update has replaced columns. To fill a new column replaces none.
func rewrittenRows(update value) (rows int64) {
	const updatedFragments, fieldsModified, files, fieldIDs, physicalRows = 2, 4, 2, 2, 4
	const mode, rewriteColumns = 7, 1
	var o outliner // its errors only leave the count too low
	f := o.fields(update)
	if f[fieldsModified] == nil || f.number(mode) != rewriteColumns {
		return 0
	}
	hasTombstone := func(file value) bool {
		ids, _ := o.fields(file).last(fieldIDs).int32s(nil, math.MaxUint16)
		return slices.Contains(ids, tombstone)
	}
	for _, v := range f[updatedFragments] {
		if fragment := o.fields(v); slices.ContainsFunc(fragment[files], hasTombstone) {
			rows += signed(fragment.number(physicalRows))
		}
	}
	return rows
}
