package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lancemaster/lancemaster/internal/api"
)

// The exit statuses.
const (
	exitOK           = 0
	exitFailed       = 1
	exitUsage        = 2
	exitNotCommitted = 3
	exitUnknown      = 4
	exitTimedOut     = 5
	exitWrongRows    = 6 // of a check
	exitDamaged      = 6 // of verify and repair
	exitNeedsCare    = 3 // of scan
)

// What help says of them.
const (
	exitPlain = "Exit status: 0 done, 1 failed, 2 wrong usage."
	exitWait  = `Exit status: 0 committed or nothing to do, 1 failed, 2 wrong usage, 3 not committed,
4 unknown, 5 timed out.`
)

// usageError says that the command line is wrong.
type usageError struct {
	message string
	command string // whose help to read
}

func (e *usageError) Error() string { return e.message }

func usagef(format string, args ...any) *usageError {
	return &usageError{message: fmt.Sprintf(format, args...)}
}

func (e *usageError) of(cmd *cobra.Command) *usageError {
	e.command = cmd.CommandPath()
	return e
}

// statusError ends the program with a status of its own.
type statusError struct {
	status  int
	message string // empty: all has been said
	next    string
}

func (e *statusError) Error() string { return e.message }

// report tells a failure of a command and returns the exit status.
func (a *cli) report(err error) int {
	var (
		usage  *usageError
		status *statusError
		failed *api.Problem
	)
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &usage):
		a.say(usage.message, "see "+usage.command+" --help")
		return exitUsage
	case errors.As(err, &status):
		if status.message != "" {
			a.say(status.message, status.next)
		}
		return status.status
	case errors.As(err, &failed):
		a.say(failed.Code.String()+": "+failed.Detail, failed.Next)
		return exitFailed
	}
	for _, e := range parts(err) {
		a.say(e.Error(), "")
	}
	return exitFailed
}

// parts are the errors that were joined into one, such as every fault of a
// configuration.
func parts(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return []error{err}
	}
	var out []error
	for _, e := range joined.Unwrap() {
		out = append(out, parts(e)...)
	}
	return out
}

func (a *cli) say(message, next string) {
	a.note("lancemaster: %s", message)
	if next != "" {
		a.note("next: %s", next)
	}
}

// note writes a line on stderr.
func (a *cli) note(format string, args ...any) {
	fmt.Fprintln(a.Err, wrapped(clean(fmt.Sprintf(format, args...)), widthOf(a.Err)))
}
