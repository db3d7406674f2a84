// Package reason is the one shape of failures, warnings and notes: a code, what happened, and the next step with its
// command. Code decides by the [Code] alone, never by a text. Each code's usual texts are defined here, once.
package reason

import (
	"cmp"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Level is the feature level from which the journal stores codes.
const Level = 4

// Code identifies a reason for programs. It never changes.
type Code string

// Reason is a code with its texts.
type Reason struct {
	Code    Code   `json:"code" doc:"stable; later releases add more"`
	Message string `json:"message" doc:"what the code means"`
	remedy.Step
	Detail string `json:"detail,omitzero" doc:"what happened in this case"`
}

var defined = map[Code]Reason{}

// define adds a code. The arguments, if any, are those of the command that follows the action.
func define(code Code, message, action string, args ...string) Code {
	step := remedy.Do(action)
	if len(args) > 0 {
		step = remedy.Run(action, remedy.Lancemaster(args...))
	}
	defined[code] = Reason{Code: code, Message: message, Step: step}
	return code
}

// Known reports whether this build defines the code.
func (c Code) Known() bool { return defined[c].Code != "" }

// With returns the reason of a code. One that a newer master has stored gets the texts of [Failed].
func (c Code) With(detail string) Reason {
	r, known := defined[c]
	if !known {
		r = defined[Failed]
	}
	r.Code = c
	r.Detail = detail
	return r
}

// Withf is [Code.With] with a format.
func (c Code) Withf(format string, args ...any) Reason { return c.With(fmt.Sprintf(format, args...)) }

// Then replaces the code's usual next step with one for this case. An empty step says that there is nothing to do.
func (r Reason) Then(step remedy.Step) Reason {
	r.Step = step
	return r
}

// Or returns the reason, or another one if it is zero.
func (r Reason) Or(other Reason) Reason {
	if r.Code == "" {
		return other
	}
	return r
}

// For names a table in the command.
func (r Reason) For(table ...string) Reason { return r.Then(r.Step.For(table...)) }

// Line is what happened and the next step, for logs and for the text fields of released JSON.
func (r Reason) Line() string { return r.After(r.Text()) }

// Text is the most precise one that the reason has.
func (r Reason) Text() string { return cmp.Or(r.Detail, r.Message) }

// Of returns a refusal of admission as a reason.
func Of(r *refuse.Refusal) Reason {
	why := OfRefusal(r).With(r.Message)
	return why.Then(r.Or(why.Step))
}

// OfRefusal returns the code for a refusal of admission. Most have the same name in both.
func OfRefusal(r *refuse.Refusal) Code {
	switch code := Code(r.Code.String()); {
	case code.Known():
		return code
	case r.Code == refuse.CodeDatasetDamaged:
		return TableDamaged
	case r.Code == refuse.CodeIndexExists, r.Code == refuse.CodeIndexMissing:
		return TableChanged
	}
	return Refused
}
