// Package application recognizes common applications by the columns of their tables. applications.json has what their
// source code says of their queries, which no table shows.
package application

import (
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
)

// FactsJSON is that file. The worker's engine reads it, too.
//
//go:embed applications.json
var FactsJSON string

// Application describes one kind of table, and how its owner uses it. The zero value is an unknown application.
type Application struct {
	Name   string `json:"name"`
	Source string `json:"source"` // where the facts were read

	Columns []string `json:"columns"` // that every such table has
	Only    bool     `json:"only"`    // the table has no other top-level column

	Vector  string   `json:"vector"`   // the column that it searches
	Metric  string   `json:"metric"`   // that the queries of every release name, NoMetric or UnknownMetric
	MaySend string   `json:"may_send"` // of an unknown one: what only some releases name
	Filters []string `json:"filters"`  // the columns by which they commonly prefilter

	DistanceRanges bool `json:"distance_ranges"` // its queries have bounds on the distance
	Rescores       bool `json:"rescores"`        // the score of each hit depends on which others the vector search has found

	WholeRows bool `json:"whole_rows"` // it sends no partial upserts

	Handles           string `json:"handles"`             // "fresh" if each call sees the newest version, else "open"
	ReplacesTextIndex bool   `json:"replaces_text_index"` // within a search
}

const (
	// NoMetric is the metric of an application whose queries name none, and so adopt the index's.
	NoMetric = "none"
	// UnknownMetric is that of columns which do not tell: its releases differ, or other programs have such tables, too.
	UnknownMetric = "unknown"
)

var known = read()

func read() []Application {
	var facts struct{ Applications []Application }
	decoder := json.NewDecoder(strings.NewReader(FactsJSON))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&facts); err != nil {
		panic("applications.json: " + err.Error())
	}
	return facts.Applications
}

// All returns the known applications, the most specific first.
func All() []Application { return slices.Clone(known) }

// Recognize returns the application of a table that has so many top-level columns. has reports whether it has a path.
func Recognize(columns int, has func(path string) bool) Application {
	lacks := func(path string) bool { return !has(path) }
	for _, a := range known {
		if !slices.ContainsFunc(a.Columns, lacks) && (!a.Only || a.topLevel() == columns) {
			return a
		}
	}
	return Application{}
}

func (a Application) topLevel() int {
	var names []string
	for _, path := range a.Columns {
		if name, _, _ := strings.Cut(path, "."); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return len(names)
}

// Searches reports whether its vector queries go to a column.
func (a Application) Searches(column string) bool { return a.Name != "" && column == a.Vector }

// MetricOn returns the metric that its queries on a column name, NoMetric or UnknownMetric.
func (a Application) MetricOn(column string) string {
	if !a.Searches(column) {
		return UnknownMetric
	}
	return a.Metric
}

// MayBoundDistances reports whether the table's queries may have distance ranges.
func (a Application) MayBoundDistances() bool {
	return a.Name == "" || a.DistanceRanges || a.Metric == UnknownMetric
}

// NeedsExactHits reports whether an approximate index on a column would move its scores by far more than the distances.
func (a Application) NeedsExactHits(column string) bool { return a.Rescores && a.Searches(column) }

// FreshHandles reports whether it sees the commits of others without a restart.
func (a Application) FreshHandles() bool { return a.Handles == "fresh" }
