package learn

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/predicate"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/planlog"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// Scan is a column that a call reads without an index, and why.
type Scan struct {
	Column string `json:"column"`
	Why    string `json:"why"`
	Past   bool   `json:"past,omitzero"` // later calls use the column's index, or none has come since that was built
}

// IsPast reports whether the call only shows how the table was read before it had its indexes.
func (c Call) IsPast() bool {
	return len(c.Scans) > 0 && !slices.ContainsFunc(c.Scans, func(s Scan) bool { return !s.Past })
}

// Explain says of each call which columns it scans. r is the rule that follows, and tasks are those of the table under it.
func (t *Table) Explain(r *rule.Rule, tasks []planner.Task) {
	sortCalls(t.Calls)
	t.noteMetrics(r, tasks)
	for i := range t.Calls {
		c := &t.Calls[i]
		if c.Kind == planlog.Search && !c.searchesIndex {
			c.Scans = append(c.Scans, t.unusedBySearch(c, tasks))
		}
		if len(c.Texts) > 0 && !slices.Contains(t.Notes, tiedTexts) {
			t.Notes = append(t.Notes, tiedTexts)
		}
		for _, column := range c.Texts {
			c.Scans = append(c.Scans, t.unusedByText(c, column, tasks))
		}
		for _, condition := range c.Conditions {
			if !c.Postfilter && !slices.Contains(c.indexed, condition.Column) { // a postfilter reads only the hits
				t.explainCondition(c, condition, tasks)
			}
		}
	}
}

// noteMetrics says where the searches do not show one metric.
func (t *Table) noteMetrics(r *rule.Rule, tasks []planner.Task) {
	for _, c := range t.Calls {
		var note string
		switch metrics := r.UseOf(c.Column).Metrics; {
		case c.Kind != planlog.Search:
			continue
		case len(metrics) > 1:
			note = fmt.Sprintf("column %s was searched with the metrics %s, now or in an earlier run of learn. An index serves only one metric,"+
				" and searches with another one still scan. To choose the metric, add --metric; searches without distance_type() then return distances of that metric", c.Column, strings.Join(metrics, " and "))
		case len(metrics) == 0 && t.reader.IgnoresMetric():
			note = fmt.Sprintf("the metric of the searches of %s is unknown, since %s logs the index's metric for every search."+
				" Only a log from before the index was built shows their own", c.Column, t.reader)
		case len(metrics) == 0:
			note = fmt.Sprintf("searches of %s use the index's metric; the log does not show whether they set it, or get it by default", c.Column)
		case slices.ContainsFunc(tasks, func(task planner.Task) bool {
			return t.path(task.Column) == c.Column && !task.State.Stopped() && task.MetricSource.IsSent(task.Metric)
		}):
			note = fmt.Sprintf("with the new index on %s, searches without distance_type() will return %s distances", c.Column, metrics[0])
		}
		if note != "" && !slices.Contains(t.Notes, note) {
			t.Notes = append(t.Notes, note)
		}
	}
}

func (t *Table) explainCondition(c *Call, condition predicate.Condition, tasks []planner.Task) {
	x, indexed := t.indexOn(condition.Column)
	scan := Scan{Column: condition.Column}
	switch {
	case condition.Operator == predicate.Other:
		scan.Why = "no index can speed up this kind of condition"
	case !indexed:
		scan.Why = cmp.Or(t.planned(condition.Column, tasks), noIndex)
	case !answers(x, condition.Operator):
		scan.Why = fmt.Sprintf("%s has the type %s, which cannot serve this kind of condition", x.Name, x.Type)
	case c.Kind == usage.Upsert && x.Type == string(indextype.BloomFilter):
		scan.Why = x.Name + " is a BLOOMFILTER, which speeds up lookups but not upserts"
	case c.FromHistory:
		c.Indexes = with(c.Indexes, x.Name)
		return
	default:
		scan = t.bypassed(c, condition.Column, x)
	}
	if !slices.Contains(c.Scans, scan) {
		c.Scans = append(c.Scans, scan)
	}
}

const (
	noIndex   = "it has no index"
	tiedTexts = "with a full-text index, hits that have equal scores may come in another order"
)

// planned says what the rule does about a column's index, or nothing.
func (t *Table) planned(column string, tasks []planner.Task) string {
	for _, task := range tasks {
		switch {
		case t.path(task.Column) != column:
		case task.Waits != "":
			return task.Waits
		case task.Metric != "":
			return fmt.Sprintf("%s will be built, for the metric %s", task.Index, task.Metric)
		case task.Optional:
			return fmt.Sprintf("%s will be built if a trial shows that calls use it and none gets worse", task.Index)
		default:
			return task.Index + " will be built"
		}
	}
	return ""
}

func (t *Table) unusedBySearch(c *Call, tasks []planner.Task) Scan {
	x, indexed := t.indexOn(c.Column)
	isForOthers := func(task planner.Task) bool {
		return t.path(task.Column) == c.Column && task.Waits == "" && task.Metric != "" && c.Metric != "" && task.Metric != c.Metric
	}
	switch why := t.planned(c.Column, tasks); {
	case slices.ContainsFunc(tasks, isForOthers):
		return Scan{Column: c.Column, Why: why + ", so these searches will still scan"}
	case why != "" || !indexed:
		return Scan{Column: c.Column, Why: cmp.Or(why, noIndex)}
	case x.Metric != "" && x.Metric != c.Metric:
		return Scan{Column: c.Column, Why: fmt.Sprintf("%s was built for %s; to switch it, give the table's rule --metric %s", x.Name, x.Metric, c.Metric)}
	}
	return t.bypassed(c, c.Column, x)
}

func (t *Table) unusedByText(c *Call, column string, tasks []planner.Task) Scan {
	why := t.planned(column, tasks)
	if x, indexed := t.textIndexOn(column); indexed && why == "" {
		return t.bypassed(c, column, x)
	}
	return Scan{Column: column, Why: cmp.Or(why, "it has no full-text index")}
}

// bypassed says why a call has scanned a column that has an index now. A table gets at most one order to restart.
func (t *Table) bypassed(c *Call, column string, x api.Index) Scan {
	usesItLater := func(other Call) bool {
		return other.lastAt >= c.lastAt && slices.Contains(other.Indexes, x.Name) && !other.FromHistory
	}
	switch {
	case c.lastAt != 0 && slices.ContainsFunc(t.Calls, usesItLater):
		return Scan{Column: column, Why: "later calls use " + x.Name, Past: true}
	case c.lastAt != 0 && c.lastAt < x.CreatedAt:
		return Scan{Column: column, Why: "these calls came before " + x.Name + " was built", Past: true}
	}
	note := "if the application opened the table before its indexes were built, restart it, or have it call checkout_latest()"
	if t.Ended {
		note = "if the application opened the table before the indexes were built, it will use them after its next start"
	}
	if !slices.Contains(t.Notes, note) {
		t.Notes = append(t.Notes, note)
	}
	return Scan{Column: column, Why: x.Name + " exists, but these calls do not use it"}
}

// answers reports whether an index's type can answer an operator. Of a type that is not known, it is assumed.
func answers(x api.Index, operator predicate.Operator) bool {
	switch indextype.Type(x.Type) {
	case indextype.Inverted:
		return false
	case indextype.NGram:
		return operator == predicate.Contains
	case indextype.LabelList:
		return operator == predicate.Labels
	case indextype.BTree:
		return operator != predicate.Contains && operator != predicate.Labels
	case indextype.Bitmap:
		return operator == predicate.Equals || operator == predicate.Range
	default:
		return true
	}
}

// Shape describes a call in a few words.
func (c Call) Shape() string {
	parts := slices.Clone(c.Texts)
	if c.Kind == planlog.Search {
		parts = append(parts, strings.TrimSpace(c.Column+" "+c.Metric))
	}
	if c.MaxLimit > c.MinLimit {
		parts = append(parts, fmt.Sprintf("limit %d to %d", c.MinLimit, c.MaxLimit))
	} else if c.MinLimit > 0 {
		parts = append(parts, fmt.Sprintf("limit %d", c.MinLimit))
	}
	if c.Pylance {
		parts = append(parts, "through pylance")
	}
	if c.Range {
		parts = append(parts, "a distance range")
	}
	if where := text.Where(c.Conditions, c.Postfilter); c.Guessed {
		parts = append(parts, "probably "+where)
	} else if where != "" {
		parts = append(parts, where)
	}
	if c.Kind == usage.Upsert && len(c.Conditions) == 0 {
		parts = append(parts, "by a key that is not known yet; maintenance will look for it")
	}
	return strings.Join(parts, ", ")
}
