package report

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/reason"
)

// Released are the keys that said what is wrong with a table before there were findings. They are derived from those, for the
// programs that read them.
type Released struct {
	Error      string         `json:"error,omitzero" doc:"why the last poll failed"`
	Blocked    string         `json:"blocked,omitzero" doc:"what is damaged or needs a newer Lance; most work stops until a person has acted"`
	BlockedWhy reason.Reason  `json:"blocked_why,omitzero" doc:"blocked, with its code"`
	LockOut    string         `json:"lock_out,omitzero" doc:"why the table's application can no longer open or write it, and what to do"`
	Problems   []string       `json:"problems"`
	Warnings   []string       `json:"warnings,omitzero" doc:"of indexes whose distances the application may not expect"`
	Notes      []string       `json:"notes,omitzero" doc:"what others were seen to do, and what the rule does not redo after an undo"`
	Notices    reason.Notices `json:"notices,omitzero" doc:"with their codes: error, problems and lock_out as failures, then warnings and notes"`
	Routine    []reason.Code  `json:"routine,omitzero" doc:"the codes of the problems against which work is scheduled"`
	Troubles   []Trouble      `json:"troubles,omitzero" doc:"why it needs attention, is behind or has refused work; the worst first"`
}

// releasedKeys are those of [Released] that have a finding.
type releasedKeys uint8

const (
	inError releasedKeys = 1 << iota
	inBlocked
	inLockOut
	inProblems
	inWarnings
	inNotes
	inTroubles
)

func (f Finding) isIn(keys releasedKeys) bool { return f.keys&keys != 0 }

func (list Findings) in(keys releasedKeys) Findings {
	return slices.DeleteFunc(slices.Clone(list), func(f Finding) bool { return !f.isIn(keys) })
}

func (list Findings) notices(keys releasedKeys, as reason.Severity) (notices reason.Notices) {
	for _, f := range list.in(keys) {
		notices = append(notices, f.As(as))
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

func (t *Table) released(all Findings) Released {
	problems := all.notices(inProblems, reason.Failure)
	r := Released{
		Error: errorText(all.in(inError).first()), BlockedWhy: all.in(inBlocked).first(), LockOut: all.in(inLockOut).first().Line(),
		Problems: append([]string{}, problems.Lines(reason.Failure)...), Troubles: t.troubles(all),
		Notices: slices.Concat(all.notices(inError, reason.Failure), problems, all.notices(inWarnings, reason.Warning), all.notices(inNotes, reason.Note)),
	}
	r.Blocked = r.BlockedWhy.Line()
	r.Warnings = r.Notices.Lines(reason.Warning)
	r.Notes = r.Notices.Lines(reason.Note)
	for _, f := range all.in(inProblems) {
		isLeft := func(other Finding) bool { return other.Code == f.Code && other.Severity != SeverityRoutine }
		if !slices.Contains(r.Routine, f.Code) && !slices.ContainsFunc(all.in(inProblems), isLeft) {
			r.Routine = append(r.Routine, f.Code)
		}
	}
	return r
}

// errorText is a reason as the released fields named error have it. Those of a store's errors have no next step.
func errorText(why reason.Reason) string {
	if slices.Contains([]reason.Code{reason.Unreadable, reason.StoreUnreachable, reason.AccessDenied}, why.Code) {
		return why.Text()
	}
	return why.Line()
}
