package cli

import (
	"os"

	"golang.org/x/term"
)

// isTerminal reports whether a stream is a terminal.
func isTerminal(stream any) bool {
	switch s := stream.(type) {
	case interface{ IsTerminal() bool }: // what tests use
		return s.IsTerminal()
	case *os.File:
		return term.IsTerminal(int(s.Fd()))
	}
	return false
}

// widthOf is the number of columns that a terminal has; 0 where it is no terminal, or
// does not say.
func widthOf(stream any) int {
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

// colours reports whether to colour the output; see https://no-color.org.
func (a *cli) colours() bool {
	if color := a.line.Color(); color == "always" || color == "never" {
		return color == "always"
	}
	return isTerminal(a.Out) && a.getenv("NO_COLOR", "") == "" && a.getenv("TERM", "") != "dumb"
}
