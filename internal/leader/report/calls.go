package report

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// CallSummary sums up what the applications of some tables were seen to do.
type CallSummary struct {
	Tables int          `json:"tables" doc:"of which lancemaster learn has seen a log"`
	Totals []usage.Call `json:"totals,omitzero" doc:"for each kind"`
	Worst  []TableCalls `json:"worst,omitzero" doc:"the 20 tables with the most calls that used no index"`
}

// TableCalls are the totals of one table.
type TableCalls struct {
	Table  string       `json:"table"`
	Totals []usage.Call `json:"totals"`
}

// Scans counts the calls that used no index.
func (t TableCalls) Scans() (n int64) {
	for _, c := range t.Totals {
		n += c.Count - c.Indexed
	}
	return n
}

func (c *CallSummary) add(t *Table) {
	if totals := usage.Totals(t.observed().Value().Calls...); len(totals) > 0 {
		c.Tables++
		c.Totals = usage.Totals(append(c.Totals, totals...)...)
		c.Worst = append(c.Worst, TableCalls{t.Name, totals})
	}
}

// observed returns all that is known of the table's calls, or nil.
func (t *Table) observed() *usage.Table {
	seen := t.Outlook.Usage
	for _, r := range t.Unsaved {
		if seen != nil {
			seen = seen.Add(r, seen.LearnedAt)
		}
	}
	return seen
}

// maxUnsaved bounds the instances whose counts are shown before the journal has them.
const maxUnsaved = 8

// NoteReport keeps a report until it is saved. It replaces the earlier one with its id, which it includes.
func (t *Table) NoteReport(r usage.Report, saved bool) {
	t.Unsaved = slices.DeleteFunc(slices.Clone(t.Unsaved), func(old usage.Report) bool { return old.ID == r.ID })
	if !saved {
		t.Unsaved = append(t.Unsaved[max(0, len(t.Unsaved)-maxUnsaved+1):], r)
	}
}
