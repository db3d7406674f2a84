package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// A LanceDB query that names no metric adopts that of its column's index. So a build or a drop can change its scores.

// BuildChangesMetric warns that building a vector index changes the metric of queries that name none, or returns nothing.
// An empty metric is that of the index of the same name, or else the default.
func BuildChangesMetric(d *lance.Dataset, index, path, metric string) string {
	column, err := d.Column(path)
	if err != nil || !holdsVectors(d, path) {
		return ""
	}
	if metric == "" && slices.ContainsFunc(d.Indexes, func(x lance.Index) bool { return isNamed(x, index) && isOn(x, column) }) {
		return ""
	}
	if column.Items != "" { // multivectors have no other
		metric = "cosine"
	}
	after := append(metricsOn(d, column, index), cmp.Or(strings.ToLower(metric), unindexedMetric(column)))
	return metricChange(d, column, after)
}

// DropChangesMetric is BuildChangesMetric for dropping an index.
func DropChangesMetric(d *lance.Dataset, index string) string {
	i := slices.IndexFunc(d.Indexes, func(x lance.Index) bool { return isNamed(x, index) && len(x.FieldIDs) > 0 })
	if i < 0 {
		return ""
	}
	column, err := d.Column(d.PathOf(d.Indexes[i].FieldIDs[0]))
	if err != nil || !holdsVectors(d, column.Path) {
		return ""
	}
	return metricChange(d, column, metricsOn(d, column, index))
}

// changesMetric is the same for a task.
func (c *Chore) changesMetric(d *lance.Dataset) string {
	switch {
	case c.Mutation == mutation.Drop:
		return DropChangesMetric(d, c.Index)
	case c.build != nil && c.build.MayBeVector():
		return BuildChangesMetric(d, c.Index, c.build.Column, c.build.Properties()[indextype.Metric])
	}
	return ""
}

func metricChange(d *lance.Dataset, column lance.Column, after []string) string {
	adopted := func(metrics []string) string {
		return cmp.Or(strings.Join(slices.Compact(slices.Sorted(slices.Values(metrics))), " or "), unindexedMetric(column))
	}
	before := metricsOn(d, column, "")
	if slices.Contains(before, "") || adopted(before) == adopted(after) { // an old manifest does not tell; then the worker warns
		return ""
	}
	return fmt.Sprintf("queries on %s that name no metric get %s now, and will get %s: their scores change, and their rows can, so check any threshold on _distance",
		column.Path, adopted(before), adopted(after))
}

// metricsOn returns those of the indexes on a vector column, but for one of them.
func metricsOn(d *lance.Dataset, column lance.Column, except string) (metrics []string) {
	for _, x := range d.Indexes {
		if isOn(x, column) && !isNamed(x, except) {
			metrics = append(metrics, string(x.Metric))
		}
	}
	return metrics
}

func unindexedMetric(column lance.Column) string {
	if column.Type().Element == "uint8" {
		return "hamming"
	}
	return string(lance.L2)
}

func isNamed(x lance.Index, name string) bool {
	return indextype.NormalizeName(x.Name) == indextype.NormalizeName(name)
}

func isOn(x lance.Index, column lance.Column) bool {
	return slices.Equal(x.FieldIDs, []int32{column.ID})
}
