package report

import (
	"cmp"
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/application"
)

// Recognized is an application that some tables' columns show.
type Recognized struct {
	Name   string   `json:"name"`
	Metric string   `json:"metric" doc:"that its queries send, none, or unknown"`
	Tables []string `json:"tables" doc:"the first 10"`
	Count  int      `json:"count" doc:"of the tables"`

	FreshHandles bool `json:"fresh_handles,omitzero" doc:"it sees each commit without a restart"`
}

// Applications are those of some tables.
type Applications []Recognized

// Add notes the application of a table, if it has one.
func (list *Applications) Add(table string, app application.Application) {
	if app.Name == "" {
		return
	}
	i, found := slices.BinarySearchFunc(*list, app, func(r Recognized, app application.Application) int {
		return cmp.Or(cmp.Compare(r.Name, app.Name), cmp.Compare(r.Metric, app.Metric))
	})
	if !found {
		*list = slices.Insert(*list, i, Recognized{Name: app.Name, Metric: app.Metric, FreshHandles: app.FreshHandles()})
	}
	r := &(*list)[i]
	r.Count++
	r.Tables = append(r.Tables, table)
	slices.Sort(r.Tables)
	r.Tables = r.Tables[:min(len(r.Tables), namedTables)]
}

// FreshTables counts the tables whose application needs no advice on its handles.
func (list *Applications) FreshTables() (n int) {
	for _, r := range *list {
		if r.FreshHandles {
			n += r.Count
		}
	}
	return n
}
