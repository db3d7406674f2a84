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
}

// Explain says of each call which columns it scans. r is the rule that follows, and tasks are those of the table under it.
func (t *Table) Explain(r *rule.Rule, tasks []planner.Chore) {
	sortCalls(t.Calls)
	t.noteMetrics(r, tasks)
	for i := range t.Calls {
		c := &t.Calls[i]
		if c.Kind == planlog.Search && !c.searchesIndex {
			c.Scans = append(c.Scans, Scan{c.Column, cmp.Or(t.planned(c.Column, tasks), t.unusedBySearch(c))})
		}
		if len(c.Texts) > 0 && !slices.Contains(t.Notes, tiedTexts) {
			t.Notes = append(t.Notes, tiedTexts)
		}
		for _, column := range c.Texts {
			c.Scans = append(c.Scans, Scan{column, cmp.Or(t.planned(column, tasks), t.unusedByText(column))})
		}
		for _, condition := range c.Conditions {
			if !c.Postfilter && !slices.Contains(c.indexed, condition.Column) { // a postfilter reads only the hits
				t.explainCondition(c, condition, tasks)
			}
		}
	}
}

// noteMetrics says where the searches do not show one metric.
func (t *Table) noteMetrics(r *rule.Rule, tasks []planner.Chore) {
	for _, c := range t.Calls {
		var note string
		switch metrics := r.UseOf(c.Column).Metrics; {
		case c.Kind != planlog.Search:
			continue
		case len(metrics) > 1:
			note = fmt.Sprintf("the searches of %s send %s, now or in an earlier log, and no index serves two metrics. None is built that changes"+
				" a score, unless the rule has --metric", c.Column, strings.Join(metrics, " and "))
		case len(metrics) == 0 && t.reader.IgnoresMetric():
			note = fmt.Sprintf("with an index on %s, %s logs its metric for every search. Only a log from before its build shows theirs", c.Column, t.reader)
		case len(metrics) == 0:
			note = fmt.Sprintf("the searches of %s send the metric of its index, or adopt it; the log does not tell which", c.Column)
		case slices.ContainsFunc(tasks, func(task planner.Chore) bool {
			return t.path(task.Column) == c.Column && !task.Stuck && task.MetricSource.IsSent(task.Metric)
		}):
			note = fmt.Sprintf("a search of %s that was not seen, and names no metric, will get %s from the index", c.Column, metrics[0])
		}
		if note != "" && !slices.Contains(t.Notes, note) {
			t.Notes = append(t.Notes, note)
		}
	}
}

func (t *Table) explainCondition(c *Call, condition predicate.Condition, tasks []planner.Chore) {
	x, indexed := t.indexOn(condition.Column)
	var why string
	switch {
	case condition.Operator == predicate.Other:
		why = "no index answers such a comparison"
	case !indexed:
		why = cmp.Or(t.planned(condition.Column, tasks), noIndex)
	case !answers(x, condition.Operator):
		why = fmt.Sprintf("%s is of the type %s, which does not answer this", x.Name, x.Type)
	case c.Kind == usage.Upsert && x.Type == string(indextype.BloomFilter):
		why = x.Name + " is a BLOOMFILTER, which serves only lookups"
	case c.FromHistory:
		c.Indexes = with(c.Indexes, x.Name)
		return
	default:
		why = bypassed(x)
	}
	if scan := (Scan{condition.Column, why}); !slices.Contains(c.Scans, scan) {
		c.Scans = append(c.Scans, scan)
	}
}

const (
	noIndex   = "it has no index"
	tiedTexts = "with a full-text index, hits that have equal scores may come in another order"
)

// planned says what the rule does about a column's index, or nothing.
func (t *Table) planned(column string, tasks []planner.Chore) string {
	for _, task := range tasks {
		switch {
		case t.path(task.Column) != column:
		case task.Waits != "":
			return task.Waits
		case task.Metric != "":
			return fmt.Sprintf("the rule builds %s, for %s", task.Index, task.Metric)
		case task.Optional:
			return fmt.Sprintf("the rule builds %s, if a trial shows that it is used and harms no call", task.Index)
		default:
			return "the rule builds " + task.Index
		}
	}
	return ""
}

func (t *Table) unusedBySearch(c *Call) string {
	x, indexed := t.indexOn(c.Column)
	switch {
	case !indexed:
		return noIndex
	case x.Metric != "" && x.Metric != c.Metric:
		return fmt.Sprintf("%s is for %s, and stays so until the rule has --metric %s", x.Name, x.Metric, c.Metric)
	}
	if h := t.handles[[2]string{c.Column, c.Metric}]; h != nil && h.indexedSince != 0 {
		return "later ones use " + x.Name
	}
	return bypassed(x)
}

func (t *Table) unusedByText(column string) string {
	if x, indexed := t.textIndexOn(column); indexed {
		return bypassed(x)
	}
	return "it has no full-text index"
}

func bypassed(x api.Index) string {
	return fmt.Sprintf("the application opened the table before %s was built, so restart it; or its Lance does not use that index here", x.Name)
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
		parts = append(parts, "by a key that maintenance will look for")
	}
	return strings.Join(parts, ", ")
}
