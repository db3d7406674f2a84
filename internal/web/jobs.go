package web

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/api"
	"github.com/lancemaster/lancemaster/internal/api/text"
	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/joblist"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// jobList is what a list of jobs shows.
type jobList struct {
	Rows       []jobRow
	OfOneTable bool // whose name is not repeated
}

// jobRow is a job, or the newest of several that failed alike.
type jobRow struct {
	api.Job
	Times   int
	Earlier []job.ID
}

// folded makes one row of the failures of a task that have the same cause, with no success between them. The newest job
// comes first.
func folded(jobs []api.Job) (rows []jobRow) {
	type task struct {
		table    job.TableKey
		index    string
		mutation mutation.Kind
	}
	newest := map[task]int{}
	for _, j := range jobs {
		t := task{j.Target.TableKey(), j.Target.IndexName, j.Spec.Mutation}
		if i, seen := newest[t]; seen && j.Failed() && rows[i].Failed() && j.State == rows[i].State && text.Happened(j) == text.Happened(rows[i].Job) {
			rows[i].Times, rows[i].Earlier = rows[i].Times+1, append(rows[i].Earlier, j.ID)
			continue
		}
		newest[t], rows = len(rows), append(rows, jobRow{Job: j, Times: 1})
	}
	return rows
}

type jobs struct {
	Open, Ended          jobList
	MoreOpen             bool
	State, Search, Table string
	Next                 string
}

func (jobs) refresh() int { return often }

// Filters are the links to the jobs in each state.
func (d jobs) Filters() (list []choice) {
	for _, state := range []string{"", "failed", "RUNNING", "PENDING", "COMMITTED", "NOT_COMMITTED", "UNKNOWN"} {
		list = append(list, choice{
			Label: safetext.Capital(cmp.Or(lower(state), "all")), Link: link("/jobs", "state", state, "search", d.Search, "table", d.Table),
			Current: strings.EqualFold(state, d.State),
		})
	}
	return list
}

func jobsPage(v *visit) (string, any, error) {
	query := v.r.URL.Query()
	d := jobs{State: query.Get("state"), Search: strings.TrimSpace(query.Get("search")), Table: strings.TrimSpace(query.Get("table"))}
	if d.Table != "" { // a whole name, or else a part of one
		if exact, err := get[api.Jobs](v, "/jobs", url.Values{"table": {d.Table}, "limit": {"1"}}); err != nil || len(exact.Jobs) == 0 {
			d.Search, d.Table = d.Table, ""
		}
	}
	list := func(open bool, limit int, token string) (api.Jobs, error) {
		return get[api.Jobs](v, "/jobs", given("state", d.State, "search", d.Search, "table", d.Table,
			"open", strconv.FormatBool(open), "limit", strconv.Itoa(limit), "page_token", token))
	}
	if !query.Has("page_token") {
		open, err := list(true, joblist.MaxPageLimit, "") // the quotas keep open jobs few
		if err != nil {
			return "", nil, err
		}
		d.Open.Rows, d.MoreOpen = folded(open.Jobs), open.Next != ""
		slices.SortStableFunc(d.Open.Rows, func(a, b jobRow) int { return cmp.Compare(b.State, a.State) }) // PENDING last
	}
	ended, err := list(false, perPage, query.Get("page_token"))
	if ended.Next != "" {
		d.Next = link("/jobs", "state", d.State, "search", d.Search, "table", d.Table, "page_token", ended.Next)
	}
	d.Ended.Rows = folded(ended.Jobs)
	return "jobs.html", d, err
}

// badge is a state in a word, and how it looks: good, warn, bad, busy, or plain.
type badge struct{ Tone, Text string }

func badgeOf(j api.Job) badge {
	switch {
	case j.State == job.StateUnknown:
		return badge{"bad", "unknown"}
	case j.Failed():
		return badge{"bad", "failed"}
	case j.WasCancelled():
		return badge{"", "cancelled"}
	case text.Noop(j):
		return badge{"", "nothing to do"}
	case text.Checked(j) && len(text.WrongIndexes(j)) > 0:
		return badge{"bad", text.Fault(j)}
	case j.LeftDamage():
		return badge{"bad", "damaged"}
	case j.State == job.StateCommitted:
		return badge{"good", lower(text.State(j))}
	case j.State == job.StatePending:
		return badge{"", "pending"}
	case j.Waiting() && len(j.Attempts) > 0:
		return badge{"warn", "retrying"}
	}
	return badge{"busy", "running"}
}

// task says what a job is to do, without its table.
func task(j api.Job) string {
	return strings.TrimSpace(verb(j.Spec.Mutation) + " " + j.Target.IndexName)
}

func verb(m mutation.Kind) string {
	if m == mutation.Replace {
		return "rebuild"
	}
	return lower(m)
}
