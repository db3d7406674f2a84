package web

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
	"github.com/lancemaster/lancemaster/internal/lance"
	"github.com/lancemaster/lancemaster/internal/lance/health"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
	"github.com/lancemaster/lancemaster/internal/leader/report"
)

// tableJobs is how many of a table's jobs its page shows.
const tableJobs = 10

type table struct {
	report.TableHealth
	Unread  *api.Problem // why only its jobs can be shown
	Indexes []index
	Charts  []chart
	Fields  []api.Field
	Jobs    jobList
	Under   *rule.Rule // the rule that counts, or nil
	NoGoal  goalFields
	// Examined is the newest job with a report on damage, or nil. Unlike Verified, it is also known if the table does not open.
	Examined *api.Job
}

// index is one of a table's indexes.
type index struct {
	health.IndexHealth
	Quality  planner.IndexQuality
	Covered  int64      // how much of the table it has, in percent; -1: not known
	Checking *api.Job   // that has not ended
	Curve    *curve     // or nil
	Measured job.Sample // that the curve is from
}

func (t *table) title() string { return t.Name }
func (t *table) refresh() int {
	if slices.ContainsFunc(t.Jobs.Rows, func(j jobRow) bool { return !j.State.Terminal() }) {
		return often
	}
	return seldom
}

// call is a row of what the application was seen to do.
type call struct {
	usage.Call
	What, IndexUse string
}

// Calls are all kinds that were seen.
func (t *table) Calls() (list []call) {
	for _, c := range t.ObservedCalls() {
		list = append(list, call{c.Call, text.Calls(c.Call), text.IndexUse(c)})
	}
	return list
}

// BeingChecked reports whether an index is. A table has one check at a time.
func (t *table) BeingChecked() bool {
	return slices.ContainsFunc(t.Indexes, func(x index) bool { return x.Checking != nil })
}

// Problems are the findings that need action, worded as the commands word them.
func (t *table) Problems() (list report.Findings) {
	for _, f := range t.Findings.Actionable() {
		list = append(list, onOwnPage(text.WithLag(f, t.TableHealth)))
	}
	return list
}

// IsGone reports whether only the table's jobs are left.
func (t *table) IsGone() bool { return t.Unread != nil && t.Unread.Status == http.StatusNotFound }

// OwnRule is the pattern of a rule for this table alone.
func (t *table) OwnRule() string { return rule.OnlyTable(t.Name) }

// Gains sums up the days of maintenance.
func (t *table) Gains() (sum report.Gains) {
	if t.Done != nil {
		for _, d := range t.Done.Days {
			sum.AddDay(d)
		}
	}
	return sum
}

// PartialSpace warns of a breakdown that is not complete.
func (*table) PartialSpace() string { return text.PartialSpace }

// Column is a column, or a part of one.
type Column struct {
	Path, Type string
	Depth      int
}

// Columns are all columns, each followed by its parts.
func (t *table) Columns() []Column { return below(t.Fields, lance.TopLevel, "", 0) }

func below(all []api.Field, parent int32, path string, depth int) (list []Column) {
	for _, f := range all {
		if f.ParentID == parent {
			list = append(list, Column{path + f.Name, f.Type, depth})
			if f.Type == "struct" { // the items of a list cannot be indexed alone
				list = append(list, below(all, f.ID, path+f.Name+".", depth+1)...)
			}
		}
	}
	return list
}

func tablePage(v *visit) (string, any, error) {
	name := cmp.Or(v.r.PathValue("name"), v.r.URL.Query().Get("at"))
	if name == "" {
		return "", seeOther("/tables"), nil
	}
	var d table
	unread := d.read(v, name)
	if unread != nil {
		d = table{Unread: problemOf(unread)}
		d.Name, d.Condition = name, report.Attention
	}
	jobs, err := get[api.Jobs](v, "/jobs", url.Values{"table": {name}, "limit": {"100"}})
	if unread != nil && (err != nil || len(jobs.Jobs) == 0 && slices.Contains([]int{http.StatusNotFound, http.StatusForbidden}, d.Unread.Status)) {
		return "", nil, unread
	}
	if i := slices.IndexFunc(jobs.Jobs, func(j api.Job) bool { return j.Report() != nil && !j.Spec.Integrity.KeyOnly }); i >= 0 {
		d.Examined = &jobs.Jobs[i]
	}
	if d.BlockedWhy.Code == reason.TableDamaged || d.Unread != nil && d.Unread.Code == refuse.CodeDatasetDamaged { // the journal may not know it
		for i := range jobs.Jobs {
			jobs.Jobs[i].TableNow = api.TableDamaged
		}
	}
	rows := folded(jobs.Jobs)
	d.Jobs = jobList{Rows: rows[:min(len(rows), tableJobs)], OfOneTable: true}
	for _, x := range d.Health.Indexes {
		d.Indexes = append(d.Indexes, d.index(v, x, jobs.Jobs))
	}
	return "table.html", &d, err
}

func (t *table) read(v *visit, name string) (err error) {
	if t.TableHealth, err = get[report.TableHealth](v, "/tables/health", url.Values{"table": {name}, "space": {"true"}}); err != nil {
		return err
	}
	inspected, err := get[api.Table](v, "/tables/inspect", url.Values{"table": {name}})
	if err != nil {
		return err
	}
	rules, err := get[api.Rules](v, "/rules", nil)
	t.Fields, t.Under, t.Charts = inspected.Fields, rule.Find(rules.Rules, t.Rule), timeCharts(t.TableHealth)
	return err
}

func (t *table) index(v *visit, h health.IndexHealth, jobs []api.Job) index {
	x := index{IndexHealth: h, Quality: t.QualityOf(h.Name), Covered: -1}
	if c, rows := h.Coverage, t.Health.Rows; c != nil && rows >= 0 && c.UncoveredRows >= 0 {
		x.Covered = 100
		if rows > 0 {
			x.Covered = 100 * (rows - min(c.UncoveredRows, rows)) / rows
		}
	}
	for i, j := range jobs {
		if j.Spec.Mutation == mutation.Check && !j.State.Terminal() && (j.Target.IndexName == "" || j.Target.IndexName == h.Name) {
			x.Checking = &jobs[i]
		}
	}
	x.findCurve(v, jobs)
	return x
}

// findCurve takes the newest measurement with query options since the index was built.
func (x *index) findCurve(v *visit, known []api.Job) {
	if _, measured := x.Quality.Recall(); !measured {
		return
	}
	for _, s := range slices.Backward(x.Quality.History) {
		for _, m := range v.measurements(s.Job, known) {
			if m.Index == x.Name && len(m.Options) > 0 {
				x.Curve, x.Measured = curveOf(m, x.Quality.Target), s
				return
			}
		}
		if s.Built {
			return
		}
	}
}

// measurements are those of a job, unless it was removed.
func (v *visit) measurements(id job.ID, known []api.Job) []job.Measurement {
	if i := slices.IndexFunc(known, func(j api.Job) bool { return j.ID == id }); i >= 0 {
		return text.Measurements(known[i])
	}
	j, _ := get[api.Job](v, jobPath(id), nil) // the page does without the curve
	return text.Measurements(j)
}

// bestIndexes are those with the largest gain, and the number of the others.
type bestIndexes struct {
	Shown []report.IndexGain
	More  int
}

func bestIndexesOf(g report.Gains) bestIndexes {
	shown, more := text.BestIndexes(g)
	return bestIndexes{shown, more}
}
