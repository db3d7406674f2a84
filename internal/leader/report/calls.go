package report

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// CallSummary sums up what the applications of some tables were seen to do.
type CallSummary struct {
	Tables int          `json:"tables" doc:"of which lancemaster learn has seen a log"`
	Totals []usage.Call `json:"totals,omitzero" doc:"for each kind"`
	Worst  []TableCalls `json:"worst,omitzero" doc:"the 20 tables with the most calls that used no index"`

	BeforeIndex []usage.Kind `json:"before_index,omitzero" doc:"the kinds for which, wherever the latest call scanned, its index was only built afterwards"`

	unexplained map[usage.Kind]int // counts the shapes whose latest call scanned, and not before a build
}

// Uses returns the totals, each with what BeforeIndex says of it.
func (c *CallSummary) Uses() (list []CallUse) {
	for _, total := range c.Totals {
		list = append(list, CallUse{total, slices.Contains(c.BeforeIndex, total.Kind)})
	}
	return list
}

// CallUse counts the calls of one kind, in the light of the indexes that there are now.
type CallUse struct {
	usage.Call
	BeforeIndex bool // the latest one scanned, and its index was only built afterwards
}

// endsWithScan reports whether the latest of the calls is known to have used no index.
func (c CallUse) endsWithScan() bool {
	return !c.FromHistory && (c.Indexed == 0 || c.IndexedAt < c.LastAt)
}

// TableCalls are the totals of one table.
type TableCalls struct {
	Table  string       `json:"table"`
	Totals []usage.Call `json:"totals"`

	BuiltAt times.Millis `json:"-"` // of its newest index
}

// Scans counts the calls that used no index.
func (t TableCalls) Scans() (n int64) {
	for _, c := range t.Totals {
		n += c.Count - c.Indexed
	}
	return n
}

func (c *CallSummary) add(t *Table) {
	calls := t.Observed().Value().Calls
	if totals := usage.Totals(calls...); len(totals) > 0 {
		c.Tables++
		c.Totals = usage.Totals(append(c.Totals, totals...)...)
		c.explainScans(compared(calls, t.Outlook.ObservedIndexes))
		table := TableCalls{Table: t.Name, Totals: totals}
		for _, x := range t.Outlook.ObservedIndexes {
			table.BuiltAt = max(table.BuiltAt, x.BuiltAt)
		}
		c.Worst = append(c.Worst, table)
	}
}

// explainScans keeps those kinds in BeforeIndex of which all the latest scans so far came before a build.
func (c *CallSummary) explainScans(calls []CallUse) {
	for _, call := range calls {
		switch {
		case call.BeforeIndex && !slices.Contains(c.BeforeIndex, call.Kind):
			c.BeforeIndex = append(c.BeforeIndex, call.Kind)
		case !call.BeforeIndex && call.endsWithScan():
			count(&c.unexplained, call.Kind)
		}
	}
	c.BeforeIndex = slices.DeleteFunc(c.BeforeIndex, func(kind usage.Kind) bool { return c.unexplained[kind] > 0 })
	slices.Sort(c.BeforeIndex)
}

// ObservedCalls returns each kind of call that was seen.
func (v TableHealth) ObservedCalls() []CallUse {
	return compared(v.Observed.Value().Calls, indexesOf(v.Health, v.Status))
}

// compared says of each kind of call whether an index that would have served its latest scan was still to be built.
func compared(calls []usage.Call, indexes []usage.Index) (list []CallUse) {
	for _, call := range calls {
		c := CallUse{Call: call}
		serving := slices.DeleteFunc(slices.Clone(indexes), func(x usage.Index) bool { return !x.Serves(call) })
		wasThere := func(x usage.Index) bool { return x.BuiltAt <= call.LastAt }
		c.BeforeIndex = c.endsWithScan() && len(serving) > 0 && !slices.ContainsFunc(serving, wasThere)
		list = append(list, c)
	}
	return list
}

// observedIndexes returns those of a table, unless it has no calls to compare them with.
func observedIndexes(p planner.Plan) []usage.Index {
	if p.Usage == nil {
		return nil
	}
	return indexesOf(p.Report, p.Status)
}

// indexesOf returns those of a table. Its status may be nil.
func indexesOf(h health.Report, status *job.PlannerStatus) (list []usage.Index) {
	status = status.Clone()
	for _, x := range h.Indexes {
		// An optimize moves the time of an index, and the status may only know when it was first seen.
		builtAt := times.MillisOf(x.At)
		if st := status.Index(x.Name); st != nil && st.TrainedAt != 0 && (builtAt == 0 || st.TrainedAt < builtAt) {
			builtAt = st.TrainedAt
		}
		for _, column := range x.Columns {
			list = append(list, usage.Index{Column: column, Type: x.Type, BuiltAt: builtAt})
		}
	}
	return list
}

// Observed returns all that is known of the table's calls, or nil.
func (t *Table) Observed() *usage.Table {
	seen := t.Outlook.Usage
	for _, r := range t.Unsaved {
		if seen != nil {
			seen = seen.Add(r, seen.LearnedAt)
		}
	}
	return seen
}

// observed is Observed for lists, which have no room for a history of each table.
func (t *Table) observed() *usage.Table {
	seen := t.Observed()
	if seen == nil {
		return nil
	}
	brief := *seen
	brief.History = usage.History{}
	return &brief
}

// maxUnsaved bounds the instances whose counts are shown before the journal has them.
const maxUnsaved = 8

// NoteReport keeps a report until it is saved. It replaces the earlier one with its id, which it includes.
func (t *Table) NoteReport(r usage.Report, saved bool) {
	t.Unsaved = slices.DeleteFunc(slices.Clone(t.Unsaved), func(old usage.Report) bool { return old.ID == r.ID })
	if !saved {
		t.Unsaved = append(t.Unsaved[max(0, len(t.Unsaved)-maxUnsaved+1):], r)
	} else if seen := t.Outlook.Usage; seen != nil { // else the counts would fall until the table is planned again
		t.Outlook.Usage = seen.Add(r, seen.LearnedAt)
	}
}
