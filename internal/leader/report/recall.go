package report

import (
	"cmp"

	"github.com/lancemaster/lancemaster/internal/job"
)

// IndexRecall is the current recall of an index of a table under a rule.
type IndexRecall struct {
	Table   string   `json:"table"` // CATALOG/NAME
	Locator string   `json:"locator"`
	Index   string   `json:"index"`
	Recall  *float64 `json:"recall,omitzero"` // nil: an exact index, which gives wrong rows
	Target  float64  `json:"target,omitzero"`
	Problem string   `json:"problem,omitzero"`

	FilteredRecall *float64 `json:"filtered_recall,omitzero"` // under the worst of the filters that were tried
	Filters        []string `json:"filters,omitzero"`         // the columns under whose filters the target must hold

	Job     job.ID       `json:"job_id"` // that measured it
	History []job.Sample `json:"history"`
}

// Recalls lists the indexes that have a recall or a problem.
func (t *Table) Recalls() (list []IndexRecall) {
	for _, q := range t.Outlook.Quality {
		if _, known := q.Recall(); known || q.Wrong != "" {
			list = append(list, IndexRecall{
				Table: t.Name, Locator: t.Locator, Index: q.Index, Recall: q.Current.Recall, Target: q.Target, Problem: q.Problem(),
				FilteredRecall: q.Current.FilteredRecall, Filters: q.Filters, Job: q.Current.Job, History: q.History,
			})
		}
	}
	return list
}

// Rank is lower for an index with a problem than for any other, and otherwise its recall.
func (x IndexRecall) Rank() float64 {
	recall := *cmp.Or(x.Recall, new(0.0))
	if x.Problem != "" {
		return recall - 2
	}
	return recall
}

// CompareRecalls sorts the worst first.
func CompareRecalls(a, b IndexRecall) int {
	return cmp.Or(cmp.Compare(a.Rank(), b.Rank()), cmp.Compare(a.Table, b.Table), cmp.Compare(a.Index, b.Index))
}
