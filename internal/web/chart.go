package web

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// chart is what assets/charts.js draws. Its texts are also the figures for those who do not see the picture.
type chart struct {
	ID      string    `json:"-"`
	Title   string    `json:"-"`
	Summary string    `json:"-"`
	X       string    `json:"x"` // the unit: time, in seconds since 1970, or ms
	Y       string    `json:"y"` // recall, rows, calls or bytes
	From    float64   `json:"from"`
	To      float64   `json:"to"`
	Steps   bool      `json:"steps"` // a value holds until the next
	Series  []series  `json:"series"`
	Targets []float64 `json:"targets,omitempty"`
	Marks   []mark    `json:"marks,omitempty"`

	Bars   float64 `json:"bars,omitempty"`   // the width in X of a bar for each point, with the series stacked
	Height int     `json:"height,omitempty"` // of the plot, in pixels
	Above  bool    `json:"above,omitempty"`  // another chart, whose X axis it shares
}

type series struct {
	Label  string  `json:"label"`
	Points []point `json:"points"`
	Dots   bool    `json:"dots,omitempty"`  // without a line
	Color  string  `json:"color,omitempty"` // a variable of the style sheet, in place of the next color
}

type point struct {
	X     float64 `json:"x"`
	Y     float64 `json:"y"`
	At    string  `json:"at"`
	Value string  `json:"value"`
}

// mark is a job that has ended.
type mark struct {
	X      float64 `json:"x"`
	Text   string  `json:"text"`
	Failed bool    `json:"failed"`
	Label  string  `json:"label,omitempty"` // is written beside it, where there is room
	At     string  `json:"-"`
}

func markOf(m job.Mark) mark {
	says := fmt.Sprintf("job %d: %s", m.Job, verb(m.Mutation))
	if m.Failed {
		says += ", failed"
	}
	return mark{X: seconds(m.At), Text: says, Failed: m.Failed, At: moment(m.At)}
}

// JSON is the chart for the script.
func (c *chart) JSON() (string, error) {
	data, err := json.Marshal(c)
	return string(data), err
}

// HasFailures reports whether a job that failed is marked.
func (c *chart) HasFailures() bool {
	return slices.ContainsFunc(c.Marks, func(m mark) bool { return m.Failed })
}

// add adds a series that has points. Of those with the same X the last counts, as a line has only one there.
func (c *chart) add(label string, points []point) {
	slices.Reverse(points)
	slices.SortStableFunc(points, func(a, b point) int { return cmp.Compare(a.X, b.X) })
	if points = slices.CompactFunc(points, func(a, b point) bool { return a.X == b.X }); len(points) > 0 {
		c.Series = append(c.Series, series{Label: label, Points: points})
	}
}

func seconds(m times.Millis) float64 { return float64(m) / 1000 }

// timeCharts are a table's recall, unindexed rows and size, over the same time and with the same marks.
func timeCharts(t report.TableHealth) []chart {
	if t.Timeline == nil {
		return nil
	}
	recall := chart{ID: "recall", Title: "Recall", Y: "recall", Summary: "No vector index was measured yet."}
	for _, q := range t.Quality {
		var points, filtered []point
		for _, s := range q.History {
			if s.FilteredRecall != nil {
				filtered = append(filtered, point{seconds(s.At), *s.FilteredRecall, moment(s.At), job.FormatRecall(*s.FilteredRecall)})
			}
			if s.Recall != nil {
				points = append(points, point{seconds(s.At), *s.Recall, moment(s.At), job.FormatRecall(*s.Recall)})
			}
		}
		recall.add(q.Index, points)
		recall.add(q.Index+", filtered", filtered)
		if q.Target != 0 && !slices.Contains(recall.Targets, q.Target) {
			recall.Targets = append(recall.Targets, q.Target)
		}
	}
	if len(recall.Series) > 0 {
		recall.Summary = "recall@10 at each build and check"
	}
	figure := func(of func(job.Point) int64, format func(int64) string) (points []point) {
		for _, p := range t.Timeline.Points {
			if n := of(p); n >= 0 {
				points = append(points, point{seconds(p.At), float64(n), moment(p.At), format(n)})
			}
		}
		return points
	}
	rows := chart{ID: "unindexed", Title: "Unindexed rows", Y: "rows", Steps: true, Summary: "It has no index."}
	if len(t.Health.Indexes) > 0 {
		rows.Summary = "of the index that has the most"
		rows.add("unindexed rows", figure(func(p job.Point) int64 { return p.Unindexed }, text.Grouped))
	}
	size := chart{ID: "size", Title: "Size", Y: "bytes", Steps: true, Summary: "of data and indexes"}
	size.add("newest version", figure(func(p job.Point) int64 { return p.Bytes }, text.Bytes))
	size.add("old versions", figure(func(p job.Point) int64 { return p.Unused }, text.Bytes))
	return overTime([]chart{recall, rows, size}, *t.Timeline)
}

// margin is the part of its span by which a time axis is longer at each end.
const margin = 0.02

// overTime gives charts the span of all their points, and the marks of the jobs.
func overTime(charts []chart, t job.Timeline) []chart {
	const leastSpan = 10.0
	now := seconds(t.Last().At)
	from := now - leastSpan
	var marks []mark
	for _, m := range t.Marks {
		marks = append(marks, markOf(m))
		from = min(from, seconds(m.At))
	}
	for _, c := range charts {
		for _, s := range c.Series {
			from = min(from, s.Points[0].X)
		}
	}
	for i := range charts {
		c := &charts[i]
		c.X, c.From, c.To, c.Marks = "time", from-margin*(now-from), now+margin*(now-from), marks
	}
	return charts
}

// curve is recall against query time, with a point for each set of query options.
type curve struct {
	Chart   chart
	Options []job.QueryOptions
	Target  float64
}

// curveOf is nil if no options were tried.
func curveOf(m job.Measurement, target float64) *curve {
	c := curve{Options: text.Options(m), Target: target}
	if len(c.Options) == 0 {
		return nil
	}
	c.Chart = chart{Title: "Recall against query time", X: "ms", Y: "recall", Summary: "a point for each query in the list"}
	if m.ScanMillis > 0 {
		c.Chart.Summary += "; a scan takes " + text.Millis(m.ScanMillis)
	}
	if target != 0 {
		c.Chart.Targets = []float64{target}
	}
	var best, beaten []point // the line joins the queries that no faster one matches
	for _, o := range c.Options {
		p := point{o.QueryMillis, o.Recall, text.Search(o), job.FormatRecall(o.Recall) + " in " + text.Millis(o.QueryMillis)}
		if slices.ContainsFunc(c.Options, func(other job.QueryOptions) bool {
			return other.QueryMillis < o.QueryMillis && other.Recall >= o.Recall || other.QueryMillis == o.QueryMillis && other.Recall > o.Recall
		}) {
			beaten = append(beaten, p)
		} else {
			best = append(best, p)
		}
	}
	c.Chart.add("best for its time", best)
	if c.Chart.add("slower and no better", beaten); len(beaten) > 0 {
		c.Chart.Series[1].Dots = true
	}
	return &c
}
