package planner

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/lance"
)

// A LanceDB query that names no metric adopts that of its column's index. So a build or a drop can change its scores.

// BuildChangesMetric says that building a vector index changes the metric of queries that name none, or returns nothing.
// An empty metric is that of the index of the same name, or else the default. One that a person has named gets only a note.
func BuildChangesMetric(d *lance.Dataset, index, path string, choice MetricChoice) reason.Notices {
	column, err := d.Column(path)
	metric := choice.Metric
	if err != nil || !hasVectors(d, path) || choice.Source.IsSent(metric) {
		return nil
	}
	if metric == "" && slices.ContainsFunc(d.Indexes, func(x lance.Index) bool { return isNamed(x, index) && isOn(x, column) }) {
		return nil
	}
	severity := reason.Warning
	if choice.Source == indextype.MetricOfRequest || choice.Source == indextype.MetricOfRule {
		severity = reason.Note
		if strings.EqualFold(d.Application().MetricOn(column.Path), metric) { // its queries name the same
			return nil
		}
	}
	if column.Items != "" { // multivectors have no other
		metric = "cosine"
	}
	after := append(metricsOn(d, column, index), cmp.Or(strings.ToLower(metric), unindexedMetric(column)))
	return metricChange(d, column, after, severity)
}

// DropChangesMetric is BuildChangesMetric for dropping an index.
func DropChangesMetric(d *lance.Dataset, index string) reason.Notices {
	i := slices.IndexFunc(d.Indexes, func(x lance.Index) bool { return isNamed(x, index) && len(x.FieldIDs) > 0 })
	if i < 0 {
		return nil
	}
	column, err := d.Column(d.PathOf(d.Indexes[i].FieldIDs[0]))
	if err != nil || !hasVectors(d, column.Path) {
		return nil
	}
	return metricChange(d, column, metricsOn(d, column, index), reason.Warning)
}

// Warn notes that the task changes the metric of queries that name none.
func (c *Task) Warn(d *lance.Dataset) {
	switch {
	case c.State.Stopped() && c.Why.Code == reason.ReaderTooOld: // it is not built
	case c.against.Code != "":
		c.Notices = reason.Notices{c.against.As(reason.Warning)}
	case c.Mutation == mutation.Drop:
		c.Notices = DropChangesMetric(d, c.Index)
	case c.build != nil && c.build.MayBeVector():
		c.Notices = BuildChangesMetric(d, c.Index, c.build.Column, MetricChoice{c.build.Properties()[indextype.Metric], c.MetricSource})
	}
	c.Warnings = c.Notices.AllLines()
}

func metricChange(d *lance.Dataset, column lance.Column, after []string, severity reason.Severity) reason.Notices {
	adopted := func(metrics []string) string {
		return cmp.Or(strings.Join(slices.Compact(slices.Sorted(slices.Values(metrics))), " or "), unindexedMetric(column))
	}
	before := metricsOn(d, column, "")
	if slices.Contains(before, "") || adopted(before) == adopted(after) { // an old manifest does not tell; then the worker warns
		return nil
	}
	change := reason.ScoresChange.Withf("searches of %s without distance_type() will return %s distances instead of %s, and may return other rows",
		column.Path, adopted(after), adopted(before))
	return reason.Notices{change.Then(remedy.Do("check any threshold on _distance")).As(severity)}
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
