package indextype

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

const (
	// FilterLevel is the feature level that added filter columns.
	FilterLevel = 3
	// MaxFilters bounds the filter columns of an index, since each costs test queries in every build and check.
	MaxFilters = 4
	// maxFilterName keeps the status of a table with many indexes within one record.
	maxFilterName = 128
)

func checkFilters(columns []string) *refuse.Refusal {
	if len(columns) > MaxFilters {
		return refuse.With(refuse.CodeInvalid, fmt.Sprintf("%d filter columns were given, and the limit is %d", len(columns), MaxFilters),
			"name those by which most queries filter")
	}
	for _, column := range columns {
		if refusal := cmp.Or(refuse.CheckName("a filter column", column), refuse.CheckText("a filter column", column, maxFilterName)); refusal != nil {
			return refusal
		}
	}
	return nil
}

// Filterable reports whether queries can filter on a column by equality, or by a label in its list.
func (c Column) Filterable() bool {
	return slices.ContainsFunc(defs, func(d Def) bool { return (d.Name == BTree || d.Name == Bitmap || d.Name == LabelList) && d.takes(c) })
}

// FilterKey identifies a set of filter columns, in any order. That of none is 0.
func FilterKey(columns []string) int64 {
	if len(columns) == 0 {
		return 0
	}
	sum := fnv.New32a()
	_, _ = sum.Write([]byte(strings.Join(slices.Sorted(slices.Values(columns)), "\x00"))) // a hash does not fail
	return int64(sum.Sum32()) + 1
}

// FilterWords names filter columns in a sentence: "filters on tenant and language".
func FilterWords(columns []string) string {
	names := make([]string, len(columns))
	for i, column := range columns {
		names[i] = safetext.WithoutControls(column)
	}
	if n := len(names); n > 1 {
		return "filters on " + strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
	return "filters on " + strings.Join(names, "")
}
