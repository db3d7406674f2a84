package report

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// ByKey has the findings of a table again, sorted under the JSON keys that the reference shows. It is only written, for other
// programs: ours read the findings.
type ByKey struct {
	Error    string         `json:"error,omitzero" doc:"why the last poll failed"`
	Blocked  string         `json:"blocked,omitzero" doc:"what is damaged or needs a newer Lance; most work stops until a person has acted"`
	LockOut  string         `json:"lock_out,omitzero" doc:"why the table's application can no longer open or write it, and what to do"`
	Problems []string       `json:"problems"`
	Warnings []string       `json:"warnings,omitzero" doc:"of indexes whose distances the application may not expect"`
	Notes    []string       `json:"notes,omitzero" doc:"what others were seen to do, and what the rule does not redo after an undo"`
	Notices  reason.Notices `json:"notices,omitzero" doc:"with their codes: error, problems and lock_out as failures, then warnings and notes"`
	Routine  []reason.Code  `json:"routine,omitzero" doc:"the codes of the problems against which work is scheduled"`
	Troubles []Trouble      `json:"troubles,omitzero" doc:"why it needs attention, is behind or has refused work; the worst first"`
}

func (list Findings) from(origins ...origin) Findings {
	return slices.DeleteFunc(slices.Clone(list), func(f Finding) bool { return !f.isFrom(origins...) })
}

func (list Findings) as(severity reason.Severity) (notices reason.Notices) {
	for _, f := range list {
		notices = append(notices, f.As(severity))
	}
	return notices
}

// first is the reason of the worst finding, or zero.
func (list Findings) first() reason.Reason {
	if len(list) == 0 {
		return reason.Reason{}
	}
	return list[0].Reason
}

func (t *Table) byKey(all Findings) ByKey {
	failed := all.from(fromPoll)
	problems := all.from(fromLoss, fromErasure, fromProblem, fromLockOut)
	r := ByKey{
		Error:    errorText(failed.first()),
		Blocked:  all.from(fromBlocker).first().Line(),
		LockOut:  all.from(fromLockOut).first().Line(),
		Problems: append([]string{}, problems.as(reason.Failure).Lines(reason.Failure)...),
		Troubles: t.troubles(all),
		Notices: slices.Concat(failed.as(reason.Failure), problems.as(reason.Failure),
			all.from(fromWarning).as(reason.Warning), all.from(fromNote).as(reason.Note)),
	}
	r.Warnings = r.Notices.Lines(reason.Warning)
	r.Notes = r.Notices.Lines(reason.Note)
	for _, f := range problems {
		isLeft := func(other Finding) bool { return other.Code == f.Code && other.Severity != SeverityRoutine }
		if !slices.Contains(r.Routine, f.Code) && !slices.ContainsFunc(problems, isLeft) {
			r.Routine = append(r.Routine, f.Code)
		}
	}
	return r
}

// errorText is a reason as the JSON keys named error have it. Those of a store's errors have no next step.
func errorText(why reason.Reason) string {
	if slices.Contains([]reason.Code{reason.Unreadable, reason.StoreUnreachable, reason.AccessDenied}, why.Code) {
		return why.Text()
	}
	return why.Line()
}
