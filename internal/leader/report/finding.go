package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Severity says how much a finding matters.
type Severity string

// The severities. The first three give a table the condition of the same name.
const (
	SeverityAttention Severity = "attention" // a person has to act
	SeverityBehind    Severity = "behind"    // an index lags longer than the rule allows
	SeverityDegraded  Severity = "degraded"  // work is refused, or no work is planned against a problem
	SeverityWarning   Severity = "warning"   // a person may want to act
	SeverityRoutine   Severity = "routine"   // maintenance deals with it
	SeverityNote      Severity = "note"      // nobody has to do anything
)

var severities = []Severity{SeverityAttention, SeverityBehind, SeverityDegraded, SeverityWarning, SeverityRoutine, SeverityNote}

// rank is 0 for the worst. A severity of a newer master counts as a warning.
func (s Severity) rank() int {
	if i := slices.Index(severities, s); i >= 0 {
		return i
	}
	return SeverityWarning.rank()
}

// AtLeast reports whether it is as bad as another one, or worse.
func (s Severity) AtLeast(other Severity) bool { return s.rank() <= other.rank() }

// fresh is for how long evidence counts as that of the present.
const fresh = time.Minute

// Finding is one thing that is wrong with a table, or worth knowing about it. Its reason has the evidence and the next step.
// None is stored: each follows from what is known now, and so ends when its evidence does.
type Finding struct {
	Severity Severity `json:"severity" enum:"attention,behind,degraded,warning,routine,note" doc:"routine and note need no action"`
	reason.Reason
	SeenAt  times.Millis `json:"seen_at,omitzero" doc:"when the evidence was last seen"`
	Refused bool         `json:"refused,omitzero" doc:"it is about work that the rule asks for, and that is not done"`
	Job     job.ID       `json:"job_id,omitzero" doc:"the job that has failed, or has left its work unfinished"`

	origin     origin
	repeats    bool    // an earlier finding says the same, so the list of a table leaves this one out
	onlyRecall bool    // searches work, but find too little
	degree     float64 // orders the tables that have the same code
}

// origin says what kind of evidence a finding rests on.
type origin int

const (
	fromPoll    origin = iota + 1 // the last poll has failed
	fromBlocker                   // damage or a newer Lance stops most work
	fromLoss                      // files are missing
	fromErasure                   // an erasure has missed its deadline
	fromProblem                   // a problem of the table's health
	fromLockOut                   // a problem that keeps the application from opening or writing the table
	fromRefusal                   // a task is refused
	fromJournal                   // an earlier leader has found it
	fromLag                       // an index lags
	fromWarning                   // a warning of the planner
	fromNote                      // what others have done, and what an undo keeps from being done again
)

// IsDated reports whether a view gives the age of the evidence. What a recent poll has seen needs none, and a finding about
// searches has it in its text.
func (f Finding) IsDated(now time.Time) bool {
	return f.Job != 0 || f.SeenAt != 0 && now.Sub(f.SeenAt.Time()) >= fresh && f.Code != reason.SearchesScan
}

func (f Finding) isFrom(origins ...origin) bool { return slices.Contains(origins, f.origin) }

// isTrouble reports whether alerts are about the finding. A low recall counts also while it is being cured.
func (f Finding) isTrouble() bool {
	if f.isFrom(fromProblem, fromLockOut) {
		return f.Severity == SeverityAttention || f.onlyRecall
	}
	return f.isFrom(fromPoll, fromBlocker, fromErasure, fromRefusal, fromJournal, fromLag)
}

// TableFinding is a finding in a list about several tables.
type TableFinding struct {
	Table   string `json:"table"`
	Locator string `json:"locator"`
	Finding
}

// Findings are those of one table, the worst first.
type Findings []Finding

// With returns the list with more, each after those that are at least as bad.
func (list Findings) With(more ...Finding) Findings {
	all := slices.Concat(list, more)
	all.sort()
	return all
}

func (list Findings) sort() {
	slices.SortStableFunc(list, func(a, b Finding) int { return cmp.Compare(a.Severity.rank(), b.Severity.rank()) })
}

// AtLeast returns those with a severity, or a worse one.
func (list Findings) AtLeast(s Severity) Findings {
	if i := slices.IndexFunc(list, func(f Finding) bool { return !f.Severity.AtLeast(s) }); i >= 0 {
		return list[:i]
	}
	return list
}

// Actionable returns those that views show by default.
func (list Findings) Actionable() Findings { return list.AtLeast(SeverityWarning) }

// Quiet returns those that need no action.
func (list Findings) Quiet() Findings { return list[len(list.Actionable()):] }

// OnOwnPage returns a reason for the page of its table: without a next step that only leads there.
func OnOwnPage(why reason.Reason) reason.Reason {
	return why.Then(why.Unless(remedy.Lancemaster("table", "show")))
}
