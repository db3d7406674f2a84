package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/leader/planner"
)

// CatchUp asks for all that is pending for the tables in a folder, and for how far that is. It is sent again until the answer
// says done. A new leader takes it up where the last one stopped.
type CatchUp struct {
	Folder string       `json:"folder" doc:"a URI or an absolute path"`
	Since  times.Millis `json:"since,omitzero" doc:"of the first answer; missing: the catch-up begins now"`
	Seen   []job.ID     `json:"seen,omitzero" doc:"the ended jobs of the last answer, which are then not sent again"`
	Last   bool         `json:"last,omitzero" doc:"end it, also if it is not done"`
}

// Backlog is how far a catch-up is.
type Backlog struct {
	Since  times.Millis `json:"since"`
	Done   bool         `json:"done"`
	Tables int          `json:"tables" doc:"under a rule, as far as they were found"`
	Left   int          `json:"tables_left" doc:"that are still to be read, or have work"`
	// Work says that a worker is needed.
	Work   bool   `json:"work" doc:"a job is due, or has not ended"`
	Halted string `json:"halted,omitzero" doc:"why no work begins anywhere"`
	Paused bool   `json:"paused,omitzero" doc:"an operator has halted it"`

	Open, Ended []*job.Record `json:"-"`
	Report      *Remainder    `json:"report,omitempty" doc:"in the last answer"`
}

// Remainder is what a catch-up has left.
type Remainder struct {
	Attention []UnreadTable `json:"attention" doc:"tables, folders and rules for which a person has to act; at most 100 tables"`
	Later     []PlannedJob  `json:"later" doc:"tasks that are put off, and why; at most 100"`
	Refused   []PlannedJob  `json:"refused,omitzero" doc:"the tasks of both lists that waiting does not get done; at most 100"`
	More      int           `json:"more,omitzero" doc:"entries that are left out of both"`
	Warnings  []string      `json:"warnings,omitzero" doc:"poor recall, unexpected distances, missing columns, and rules that count for no table"`
	Skipped   []Skipped     `json:"skipped,omitzero"`
	IndexAdvice

	Applications Applications `json:"applications,omitzero" doc:"those that the tables' columns show"`
	Guessed      []string     `json:"guessed_metrics,omitzero" doc:"warnings of indexes whose metric release 0.5.0 may have taken from the table's columns; at most 100"`
}

// Progress is how far a catch-up has come with a table.
type Progress struct {
	Unfinished   bool // it has ended first
	NotSubmitted bool // it has given up submitting the table's jobs
}

// Add notes what is left of a table.
func (m *Remainder) Add(t *Table, d Details, p Progress, now time.Time) {
	m.Applications.Add(t.Name, t.Outlook.Application)
	for _, warning := range t.Outlook.Warnings {
		m.Warnings = append(m.Warnings, t.Name+": "+warning)
	}
	for _, warning := range t.Outlook.Guessed {
		m.Guessed = append(m.Guessed, t.Name+": "+warning)
	}
	poor := t.poorRecall()
	var trouble string
	switch {
	case t.attention() > 0, t.lowRecall() && !t.due(now):
		h := t.Health(d, now)
		trouble = h.Trouble()
		m.Attention = append(m.Attention, UnreadTable{Table: t.Name, Locator: t.Locator, Error: trouble, Why: h.Why()})
		if t.Failed.Code != "" {
			return
		}
	case p.NotSubmitted:
		m.Attention = append(m.Attention, Unread(t.Name, "", reason.Refused.With("its jobs could not be submitted; the master's log says why, which a run shows with -o wide")))
		return
	case poor != "": // nobody has asked for more, so the run does not fail
		m.Warnings = append(m.Warnings, fmt.Sprintf("%s: %s; to have it rebuilt, name its column with --index and add --recall %g", t.Name, poor, indextype.DefaultRecall))
	}
	if t.Outlook.Blocked == "" {
		m.AddUnindexed(t.Name, t.Rule, t.Outlook.Report)
	}
	for _, task := range t.Outlook.Tasks {
		if task.Refused {
			m.Refused = append(m.Refused, PlannedJob{Table: t.Name, Locator: t.Locator, Chore: task})
		}
		if task.Refused && trouble == task.Refusal() {
			continue
		}
		if p.Unfinished && task.Due(now) {
			task.WaitFor(reason.RunEnded.With("the run has ended first"))
		} else if !isPutOff(task, now) || slices.ContainsFunc(d.Lacks, task.Builds) {
			continue
		}
		m.Later = append(m.Later, PlannedJob{Table: t.Name, Locator: t.Locator, Chore: task})
	}
}

// isPutOff reports whether a person would miss a task. The next cleanup and the next checks are always ahead.
func isPutOff(c planner.Chore, now time.Time) bool {
	return c.Refused || !c.Due(now) && !c.Mutation.Def().ReadOnly && (c.Mutation != mutation.Cleanup || c.Waits != "")
}

// rank puts cleanups last: on a first run every table has one that waits, and they would crowd out what slows searches.
// Refusals come first.
func (j PlannedJob) rank() int {
	if j.Refused {
		return -1
	}
	if j.Mutation == mutation.Cleanup {
		return 1
	}
	return 0
}

// maxRemaining bounds each list of a Remainder.
const maxRemaining = 100

// Finish sorts and bounds the lists, and warns of columns that rules name. lacking has the tables without each, and ignored
// those whose filter columns do not apply, by the reason.
func (m *Remainder) Finish(lacking, ignored map[string][]string) {
	m.GroupUnindexed()
	for why, tables := range ignored {
		m.Warnings = append(m.Warnings, firstNames(tables)+": "+why)
	}
	slices.Sort(m.Guessed)
	m.Guessed = m.Guessed[:min(len(m.Guessed), maxRemaining)]
	slices.Sort(m.Warnings)
	m.Warnings = m.Warnings[:min(len(m.Warnings), maxRemaining)]
	for _, column := range slices.Sorted(maps.Keys(lacking)) {
		m.Warnings = append(m.Warnings, fmt.Sprintf("there is no column %q to index in %s", column, firstNames(lacking[column])))
	}
	slices.SortFunc(m.Attention, func(a, b UnreadTable) int { return cmp.Compare(a.Table, b.Table) })
	slices.SortStableFunc(m.Later, func(a, b PlannedJob) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Table, b.Table))
	})
	slices.SortStableFunc(m.Refused, func(a, b PlannedJob) int { return cmp.Compare(a.Table, b.Table) })
	m.Refused = m.Refused[:min(len(m.Refused), maxRemaining)]
	m.More = max(len(m.Attention)-maxRemaining, 0) + max(len(m.Later)-maxRemaining, 0)
	m.Attention = m.Attention[:min(len(m.Attention), maxRemaining)]
	m.Later = m.Later[:min(len(m.Later), maxRemaining)]
}

func firstNames(tables []string) string {
	names := slices.Sorted(slices.Values(tables))
	if more := len(names) - 3; more > 0 {
		names = append(names[:3], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
