// Package refuse has the answer to a command or request that changes nothing: a code, the cause and the next step.
package refuse

import (
	"errors"
	"fmt"

	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// Refusal is why a command or request changes nothing. It is an answer, not a
// fault: the same command in the same state is refused the same way everywhere.
type Refusal struct {
	Code    Code
	Message string // what was refused and why
	remedy.Step
	// Holder is the id of the job that stands in the way, where one does.
	Holder int64
}

// Error returns the message and the next step.
func (r *Refusal) Error() string { return r.After(r.Message) }

// New returns a refusal: why, and what to do next.
func New(code Code, message string, next remedy.Step) *Refusal {
	return &Refusal{Code: code, Message: message, Step: next}
}

// With is [New] for a next step without a command.
func With(code Code, message, next string) *Refusal { return New(code, message, remedy.Do(next)) }

// Then replaces the next step.
func (r *Refusal) Then(step remedy.Step) *Refusal {
	r.Step = step
	return r
}

// Invalid refuses a value that is malformed or out of bounds.
func Invalid(format string, args ...any) *Refusal {
	return With(CodeInvalid, fmt.Sprintf(format, args...), "correct it and ask again")
}

// AboveLevel refuses what needs a higher feature level than the cluster has.
func AboveLevel(what string, need, level int32) *Refusal {
	return New(CodeUnsupportedLevel,
		fmt.Sprintf("%s needs feature level %d, and the cluster's is %d", what, need, level),
		remedy.Run("upgrade every master; the level rises by itself once all are online; see", remedy.Lancemaster("cluster", "status")))
}

// As returns the refusal in err's chain.
func As(err error) (*Refusal, bool) {
	var r *Refusal
	ok := errors.As(err, &r)
	return r, ok
}

// Is reports whether err is a refusal with this code.
func Is(err error, c Code) bool {
	r, ok := As(err)
	return ok && r.Code == c
}
