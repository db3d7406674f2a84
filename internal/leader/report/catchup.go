package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/rule"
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
	Asked  []rule.Asked `json:"asked,omitzero" doc:"the deletions that the caller itself asks for, which wait for no confirmation"`
}

// Backlog is how far a catch-up is.
type Backlog struct {
	Since  times.Millis `json:"since"`
	Done   bool         `json:"done"`
	Tables int          `json:"tables" doc:"under a rule, as far as they were found"`
	Left   int          `json:"tables_left" doc:"that are still to be read, or have work"`
	// Work says that a worker is needed.
	Work      bool          `json:"work" doc:"a job is due, or has not ended"`
	Halted    string        `json:"halted,omitzero" doc:"why no work begins anywhere"`
	HaltedWhy reason.Reason `json:"halted_why,omitzero" doc:"the same, with its code"`
	Paused    bool          `json:"paused,omitzero" doc:"an operator has halted it"`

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

	Notices      reason.Notices `json:"notices,omitzero" doc:"with their codes and subjects: attention as failures, warnings and guessed_metrics as warnings, skipped and advice as notes"`
	FreshHandles bool           `json:"fresh_handles,omitzero" doc:"for every table, its rule or its recognized application says that open handles are refreshed, or a query engine writes it"`

	Advice reason.Notices `json:"-"` // it joins the notices

	openHandles int // tables of which that is not known
	newer       NewerWriters
}

// Progress is how far a catch-up has come with a table.
type Progress struct {
	Unfinished   bool // it has ended first
	NotSubmitted bool // it has given up submitting the table's jobs
}

// Add notes what is left of a table.
func (m *Remainder) Add(t *Table, d Details, p Progress, now time.Time) {
	t = m.warnOfProblems(t)
	m.Applications.Add(t.Name, t.Outlook.Application)
	if !t.Outlook.Application.FreshHandles() && !t.Rule.FreshHandles && t.Outlook.Engine == "" {
		m.openHandles++
	}
	m.addWarnings(t)
	m.newer.Add(t.Name, t.Outlook.NewerWriter)
	poor := t.poorRecall()
	undone := -1 // the task that Attention tells of
	urgent := slices.DeleteFunc(t.findings(d, now).AtLeast(SeverityAttention), func(f Finding) bool { return f.Code == reason.RecallPoor })
	switch {
	case len(urgent) > 0:
		m.Attention = append(m.Attention, Unread(t.Name, t.Locator, urgent[0].Reason))
		if t.Failed.Code != "" {
			return
		}
		if !urgent[0].isFrom(fromBlocker, fromLockOut) {
			undone = slices.IndexFunc(t.Outlook.Tasks, func(c planner.Task) bool { return c.State.NeedsPerson() })
		}
	case p.NotSubmitted:
		why := reason.Refused.With("its jobs could not be submitted").Then(remedy.Do("see the cause in the master's log, which run shows with -o wide"))
		m.Attention = append(m.Attention, Unread(t.Name, "", why))
		return
	case poor != "": // nobody has asked for more, so the run does not fail
		step := remedy.Do(fmt.Sprintf("to have it rebuilt, name its column with --index and add --recall %g", indextype.DefaultRecall))
		m.Warn(t.Name, reason.RecallPoor.With(poor).Then(step))
	}
	if t.Outlook.Indexable {
		m.AddUnindexed(t.Name, t.RuleInForce(), t.Outlook.Report)
	}
	for i, task := range t.Outlook.Tasks {
		if task.State.IsRefusal() {
			m.Refused = append(m.Refused, PlannedJob{Table: t.Name, Locator: t.Locator, Task: task})
		}
		if i == undone {
			continue
		}
		if p.Unfinished && task.Due(now) {
			task.WaitFor(reason.RunEnded.With("the run has ended first"))
		} else if !isPutOff(task, now) || slices.ContainsFunc(d.Lacks, task.Builds) {
			continue
		}
		m.Later = append(m.Later, PlannedJob{Table: t.Name, Locator: t.Locator, Task: task})
	}
}

// addWarnings fails a run for a deadline that will be missed, while there is still time: a cron job has no other alert.
func (m *Remainder) addWarnings(t *Table) {
	for _, warning := range t.Outlook.Warnings {
		if warning.Code == reason.NotErased {
			m.Attention = append(m.Attention, Unread(t.Name, t.Locator, warning.Reason))
		} else {
			m.Warn(t.Name, warning.Reason)
		}
	}
}

// warnOfProblems warns of the problems that fail no run, and returns the table without them.
func (m *Remainder) warnOfProblems(t *Table) *Table {
	rest := *t
	rest.Outlook.Problems = nil
	for _, p := range t.Outlook.Problems {
		if p.OnlyWarns {
			m.Warn(t.Name, p.Reason)
		} else {
			rest.Outlook.Problems = append(rest.Outlook.Problems, p)
		}
	}
	return &rest
}

// isPutOff reports whether a person would miss a task. The next cleanup and the next checks are always ahead.
func isPutOff(c planner.Task, now time.Time) bool {
	return c.State.IsRefusal() || !c.Due(now) && !c.Mutation.Def().ReadOnly && (c.Mutation != mutation.Cleanup || c.Waits != "")
}

// rank puts refusals first, and cleanups last, so that those do not crowd out what slows searches.
func (j PlannedJob) rank() int {
	if j.State.IsRefusal() {
		return -1
	}
	if j.Mutation == mutation.Cleanup {
		return 1
	}
	return 0
}

// maxRemaining bounds each list of a Remainder.
const maxRemaining = 100

// Warn adds a warning about a table, or about the rules if the subject is empty.
func (m *Remainder) Warn(subject string, why reason.Reason) {
	m.Notices = append(m.Notices, why.As(reason.Warning).About(subject))
}

// AddSimilar names tables that lack the index of a similar one, in place of the advice that knows no metric.
func (m *Remainder) AddSimilar(groups []Similar) {
	for _, s := range groups {
		m.Unindexed = slices.DeleteFunc(m.Unindexed, func(c UnindexedColumn) bool {
			return s.use.IsOf(c.Column) && slices.Contains(s.Unindexed, c.Tables[0])
		})
		m.Warn(s.Notice().Subject, s.Notice().Reason)
	}
}

// Finish sorts and bounds the lists, and derives the notices and the texts from each other.
func (m *Remainder) Finish() {
	m.GroupUnindexed()
	m.FreshHandles = m.openHandles == 0
	slices.SortFunc(m.Attention, func(a, b UnreadTable) int { return cmp.Compare(a.Table, b.Table) })
	slices.SortStableFunc(m.Later, func(a, b PlannedJob) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Table, b.Table))
	})
	slices.SortStableFunc(m.Refused, func(a, b PlannedJob) int { return cmp.Compare(a.Table, b.Table) })
	m.Refused = m.Refused[:min(len(m.Refused), maxRemaining)]
	m.More = max(len(m.Attention)-maxRemaining, 0) + max(len(m.Later)-maxRemaining, 0)
	m.Attention = m.Attention[:min(len(m.Attention), maxRemaining)]
	m.Later = m.Later[:min(len(m.Later), maxRemaining)]
	m.finishWarnings()
	m.Notices = slices.Concat(m.Notices, m.newer.Notices(), m.Advice)
	for _, u := range m.Attention {
		m.Notices = append(m.Notices, u.Notice())
	}
	for _, s := range m.Skipped {
		m.Notices = append(m.Notices, s.Notice())
	}
}

// finishWarnings puts those about rules first, so that the bound does not cut them off.
func (m *Remainder) finishWarnings() {
	all := m.Notices
	m.Notices = nil
	slices.SortFunc(all, func(a, b reason.Notice) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Detail, b.Detail))
	})
	for _, n := range all {
		texts := &m.Warnings
		if n.Code == reason.MetricGuessed {
			texts = &m.Guessed
		}
		if len(*texts) < maxRemaining {
			*texts = append(*texts, n.Line())
			m.Notices = append(m.Notices, n)
		}
	}
}

// FirstNames names some of many tables.
func FirstNames(tables []string) string {
	names := slices.Sorted(slices.Values(tables))
	if more := len(names) - 3; more > 0 {
		names = append(names[:3], fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}
