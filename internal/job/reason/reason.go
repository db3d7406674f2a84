// Package reason says why something failed, was refused or waits. Only a [Code] is sent, stored and exported as a label.
// Its message and its next step are defined here, once.
package reason

import (
	"cmp"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// Level is the feature level from which the journal stores codes.
const Level = 4

// Code identifies a reason for programs. It never changes.
type Code string

// Reason is a code with its texts.
type Reason struct {
	Code    Code   `json:"code" doc:"stable; later releases add more"`
	Message string `json:"message"`
	Next    string `json:"next,omitzero" doc:"what to do; missing: nothing"`
	Detail  string `json:"detail,omitzero" doc:"the particulars of this case"`
}

var defined = map[Code]Reason{}

// define adds a code. TABLE in its next step stands for the table's name.
func define(code Code, message, next string) Code {
	defined[code] = Reason{Code: code, Message: message, Next: next}
	return code
}

// Known reports whether this build defines the code.
func (c Code) Known() bool { return defined[c].Code != "" }

// With returns the reason of a code. One that a newer master has stored gets the texts of [Failed].
func (c Code) With(detail string) Reason {
	r := cmp.Or(defined[c], defined[Failed])
	r.Code = c
	r.Detail = detail
	return r
}

// For names a table in the next step.
func (r Reason) For(table string) Reason {
	if before, after, found := strings.Cut(defined[r.Code].Next, "TABLE"); found {
		r.Next = before + safetext.Quoted(table) + after
	}
	return r
}

// Text is the most precise one that the reason has.
func (r Reason) Text() string { return cmp.Or(r.Detail, r.Message) }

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
