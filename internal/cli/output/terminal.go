package output

import (
	"os"
	"regexp"

	"golang.org/x/term"
)

// The colours of states: good, under way, needs attention.
const (
	red     = "31"
	green   = "32"
	yellow  = "33"
	magenta = "35"
	cyan    = "36"
)

var (
	stateWords   = regexp.MustCompile(`\b[A-Z]{4,}(_[A-Z]+)?\b`)
	stateColours = map[string]string{
		"COMMITTED": green, "DONE": green, "RUNNING": yellow, "REQUIRED": yellow, "UNKNOWN": red, "FAILED": red, "FAIL": red,
		"NOT_COMMITTED": magenta, "PENDING": cyan, "WARN": yellow,
	}
)

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	switch s := stream.(type) {
	case interface{ IsTerminal() bool }: // what tests use
		return s.IsTerminal()
	case *os.File:
		return term.IsTerminal(int(s.Fd()))
	}
	return false
}

// WidthOf is the number of columns that a terminal has; 0 where it is no terminal, or
// does not say.
func WidthOf(stream any) int {
	switch s := stream.(type) {
	case interface{ Width() int }:
		return s.Width()
	case *os.File:
		if columns, _, err := term.GetSize(int(s.Fd())); err == nil {
			return columns
		}
	}
	return 0
}

// coloured colours the states in a text, if the terminal wants that; see https://no-color.org.
func (c *Console) coloured(s string) string {
	if !IsTerminal(c.Out) || c.getenv("NO_COLOR", "") != "" || c.getenv("TERM", "") == "dumb" {
		return s
	}
	return stateWords.ReplaceAllStringFunc(s, func(word string) string {
		if colour := stateColours[word]; colour != "" {
			return "\x1b[" + colour + "m" + word + "\x1b[0m"
		}
		return word
	})
}
