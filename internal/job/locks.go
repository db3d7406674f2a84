package job

import (
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
)

// WholeTable stands in the place of an index name, as does the name of a kind. No normalized name has capitals.
const WholeTable = "TABLE"

// FenceName returns what a job keeps to itself: an index, the whole table, or its own kind.
func FenceName(m mutation.Kind, index string) string {
	switch lock := m.Def().Lock; {
	case lock == mutation.LockOwnKind:
		return m.String()
	case lock == mutation.LockTable, lock == mutation.LockIndexOrTable && index == "":
		return WholeTable
	}
	return indextype.NormalizeName(index)
}

// IsIndexKey reports whether what FenceName has returned is the name of an index.
func IsIndexKey(key string) bool { return key != WholeTable && !Target{IndexKey: key}.LocksOwnKind() }

// Locks says for people what a job with this target keeps to itself.
func (t Target) Locks() string {
	switch {
	case t.IndexKey == WholeTable:
		return "the whole table"
	case t.LocksOwnKind():
		return "the table's " + strings.ToLower(t.IndexKey)
	}
	return "index " + t.IndexKey
}

// LocksOwnKind reports whether a job with this target runs beside those of all other kinds.
func (t Target) LocksOwnKind() bool {
	_, is := mutation.Parse(t.IndexKey)
	return is
}
