// Package exit has the exit statuses of commands, and the errors that choose them.
package exit

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/job/reason"
	"github.com/lancemaster/lancemaster/internal/job/remedy"
)

// The exit statuses. They never change.
const (
	OK             = 0
	Failed         = 1
	WrongUsage     = 2
	NotCommitted   = 3
	NeedsAttention = 3 // of scan and run
	Unknown        = 4
	TimedOut       = 5
	Damaged        = 6 // also: an index gives wrong rows
	HoldBroken     = 7 // maintenance has landed while a hold had lapsed, or a pin has lost its version
)

// UsageError says that the command line is wrong.
type UsageError struct {
	Message string
	Command string // whose help to read
}

func (e *UsageError) Error() string { return e.Message }

// Usagef returns a [UsageError].
func Usagef(format string, args ...any) *UsageError {
	return &UsageError{Message: fmt.Sprintf(format, args...)}
}

// Of names the command whose help to read.
func (e *UsageError) Of(cmd *cobra.Command) *UsageError {
	e.Command = cmd.CommandPath()
	return e
}

// Error ends the program with a status of its own.
type Error struct {
	Status int
	Why    reason.Reason   // zero: the output has said it all
	Also   []reason.Reason // further failures or next steps
}

func (e *Error) Error() string { return e.Why.Text() }

// With returns an error without a reason code.
func With(status int, format string, args ...any) *Error {
	return &Error{Status: status, Why: reason.Reason{Detail: fmt.Sprintf(format, args...)}}
}

// Silently returns an error that prints nothing.
func Silently(status int) *Error { return &Error{Status: status} }

// Next sets the next step, with its command if there is one.
func (e *Error) Next(action string, command ...string) *Error {
	e.Why.Step = remedy.Run(action, command)
	return e
}

// Parts returns the errors that were joined into one, such as those of a configuration. An error that wraps several
// others in words of its own stays whole, since those words would be lost.
func Parts(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok || err.Error() != errors.Join(joined.Unwrap()...).Error() {
		return []error{err}
	}
	var parts []error
	for _, e := range joined.Unwrap() {
		parts = append(parts, Parts(e)...)
	}
	return parts
}
