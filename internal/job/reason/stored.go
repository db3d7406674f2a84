package reason

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// PartsLevel is the feature level from which the journal stores [Parts] and [Remarks].
const PartsLevel = 5

// Bounds on what a worker sends.
const (
	maxCode      = 64  // bytes
	maxStep      = 512 // bytes of the action and the command together
	maxArguments = 24
)

// Parts are what happened and the next step, as the journal stores them. Beside a released field with the whole line,
// Detail is left out if the line is just that and the step.
type Parts struct {
	Detail  string         `cbor:"1,keyasint,omitzero" json:"detail,omitzero"`
	Action  string         `cbor:"2,keyasint,omitzero" json:"action,omitzero"`
	Command remedy.Command `cbor:"3,keyasint,omitzero" json:"command,omitzero"`
}

// PartsOf returns what happened and a step as parts.
func PartsOf(detail string, step remedy.Step) Parts {
	return Parts{Detail: detail, Action: step.Words(), Command: step.Command}
}

// Step returns the case's own next step, which may be empty.
func (p Parts) Step() remedy.Step { return remedy.Run(p.Action, p.Command) }

// Line is what happened and the next step.
func (p Parts) Line() string { return p.Step().After(p.Detail) }

// Beside returns the parts to store beside a line.
func (p Parts) Beside(line string) *Parts {
	if p.Line() == line {
		p.Detail = ""
	}
	return &p
}

// With is the inverse of [Parts.Beside].
func (p Parts) With(line string) Parts {
	if p.Detail == "" {
		p.Detail = strings.TrimSuffix(line, p.Step().Suffix())
	}
	return p
}

// Reason returns the parts with a code, whose usual step applies if they have none.
func (p Parts) Reason(code Code) Reason {
	r := code.With(p.Detail)
	return r.Then(p.Step().Or(r.Step))
}

// Bounded passes every text through clean, and makes the line fit a message. A step that is too long is dropped, since
// a command that was cut could do something else.
func (p Parts) Bounded(clean func(string) string) Parts {
	kept := Parts{Action: clean(p.Action)}
	for _, arg := range p.Command {
		kept.Command = append(kept.Command, clean(arg))
	}
	if len(kept.Command) > maxArguments || len(kept.Step().Next) > maxStep {
		kept = Parts{}
	}
	kept.Detail = safetext.Cut(clean(p.Detail), safetext.MaxMessage-len(kept.Step().Suffix()))
	return kept
}

// Remark is a [Notice] as the journal stores it, without what follows from its other fields. Its JSON is the notice's.
type Remark struct {
	Severity Severity `cbor:"1,keyasint,omitzero"`
	Code     Code     `cbor:"2,keyasint,omitzero"`
	Subject  string   `cbor:"3,keyasint,omitzero"`
	Parts    Parts    `cbor:"4,keyasint,omitzero"`
}

// Notice returns the remark with its own step only: most remarks ask for nothing.
func (r Remark) Notice() Notice {
	return r.Code.With(r.Parts.Detail).Then(r.Parts.Step()).As(r.Severity).About(r.Subject)
}

// MarshalJSON writes the notice.
func (r Remark) MarshalJSON() ([]byte, error) { return json.Marshal(r.Notice()) }

// UnmarshalJSON reads a notice. Its next may be left out, as the engine does.
func (r *Remark) UnmarshalJSON(data []byte) error {
	var n Notice
	if err := json.Unmarshal(data, &n); err != nil {
		return err
	}
	parts := Parts{Detail: n.Detail, Action: cmp.Or(n.Action, n.Words()), Command: n.Command}
	*r = Remark{Severity: n.Severity, Code: n.Code, Subject: n.Subject, Parts: parts}
	return nil
}

// Remarks are those of a result, a measurement or a report.
type Remarks []Remark

// Notices returns them all.
func (list Remarks) Notices() Notices {
	var notices Notices
	for _, r := range list {
		notices = append(notices, r.Notice())
	}
	return notices
}

// For returns a copy that names a table in the commands.
func (list Remarks) For(table string) Remarks {
	var named Remarks
	for _, r := range list {
		r.Parts = PartsOf(r.Parts.Detail, r.Parts.Step().For(table))
		named = append(named, r)
	}
	return named
}

// Bounded returns the first ones, each within the bounds of [Parts.Bounded]. An unknown severity counts as a warning.
func (list Remarks) Bounded(most int, clean func(string) string) Remarks {
	var kept Remarks
	for _, r := range list[:min(len(list), most)] {
		if r.Severity != Failure && r.Severity != Note {
			r.Severity = Warning
		}
		r.Code = Code(safetext.Cut(clean(string(r.Code)), maxCode))
		r.Subject = safetext.Cut(safetext.WithoutControls(r.Subject), safetext.MaxName) // a name must equal what it names
		r.Parts = r.Parts.Bounded(clean)
		kept = append(kept, r)
	}
	return kept
}
