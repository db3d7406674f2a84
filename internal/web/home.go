package web

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/cluster/members"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// homeRows is how many tables and failed jobs the home page names.
const homeRows = 5

type home struct {
	api.Status
	Troubled, Behind tableGroup
	Impaired         tableGroup // the degraded ones
	Shares           []share
	FailedJobs, Work jobList
	Failures         int

	// Before there is a rule.
	Catalogs []string
	Unruled  tableList
	NoGoal   goalFields
}

// tableGroup is the tables that have a condition. Its count, its rows and its link all come from that condition.
type tableGroup struct {
	report.Condition
	Count int
	Worst []report.TableHealth
}

func groupOf(s api.Status, c report.Condition) tableGroup {
	worst := s.Worst(c)
	return tableGroup{Condition: c, Count: s.Summary.Conditions[c], Worst: worst[:min(len(worst), homeRows)]}
}

// Link is the path of the list of all of them.
func (g tableGroup) Link() string { return tablesLink(report.Query{Condition: g.Condition}) }

// share is the part of all tables that has a condition. X and Width are in percent.
type share struct {
	report.Condition
	Count    int
	X, Width float64
}

// Unlisted counts the tables that need attention and that no list shows, such as damaged ones without a rule.
func (d home) Unlisted() int {
	tables := map[string]bool{}
	for _, w := range d.Troubles {
		if w.Table != "" && w.Remembered && w.Condition == report.Attention {
			tables[w.Table] = true
		}
	}
	return len(tables)
}

func (d home) refresh() int {
	if d.Summary.Tables > fewTables { // each refresh has the leader go through all of them
		return seldom
	}
	return regularly
}

func homePage(v *visit) (string, any, error) {
	if query := v.r.URL.Query(); query.Has("search") || query.Has("offset") { // the tables were here once
		return "", seeOther("/tables?" + query.Encode()), nil
	}
	status, err := get[api.Status](v, "/status", nil)
	if err != nil {
		return "", nil, err
	}
	d := home{
		Status: status, Troubled: groupOf(status, report.Attention), Behind: groupOf(status, report.Late), Impaired: groupOf(status, report.Degraded),
		Shares: shares(status.Summary.Conditions), Failures: len(status.Failed) + status.MoreFailed,
	}
	if slices.ContainsFunc(d.Warnings, func(w members.Warning) bool { return w.Code == api.WarnNoBackend }) {
		d.Summary.HaltedWhy = reason.Reason{} // which says the same
	}
	for _, f := range d.Failed[:min(len(d.Failed), homeRows)] {
		d.FailedJobs.Rows = append(d.FailedJobs.Rows, jobRow{Job: f.Job, Times: f.Times})
	}
	d.Work.Rows = folded(d.Running)
	if d.Summary.Rules > 0 {
		return "home.html", d, nil
	}
	if d.Catalogs, err = v.catalogNames(); err != nil {
		return "", nil, err
	}
	d.Unruled, err = v.tables(report.Query{Condition: report.NoRule, Limit: homeRows})
	return "home.html", d, err
}

// shares divides a bar. One table among 100,000 still gets a part that can be seen.
func shares(counts map[report.Condition]int) (list []share) {
	const least = 1.0
	all, x := 0, 0.0
	for _, c := range report.Conditions {
		if n := counts[c]; n > 0 {
			list, all = append(list, share{Condition: c, Count: n}), all+n
		}
	}
	for i, s := range list {
		width := least + (100-least*float64(len(list)))*float64(s.Count)/float64(all)
		list[i].X, list[i].Width, x = x, width, x+width
	}
	return list
}
