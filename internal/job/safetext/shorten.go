package safetext

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Bounds on stored text, in UTF-8 bytes.
const (
	MaxName    = 1024 // names and free text in general
	MaxMessage = 1024 // a result's or a failure's message
	MaxNote    = 1024 // notes and warnings
)

// Cut shortens s to at most limit bytes, between two runes.
func Cut(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}

// FirstLine is the part of a note that fits an event's one line.
func FirstLine(s string) string {
	for i, r := range s {
		if r == '\n' || r == '\r' {
			return s[:i]
		}
	}
	return s
}

// Clipped is the start of a name from outside, short enough for a message that escapes it with %+q.
func Clipped(s string) string {
	const most = 64
	kept := s[:min(len(s), most)]
	for len(strconv.QuoteToASCII(kept)) > 2*most {
		_, size := utf8.DecodeLastRuneInString(kept)
		kept = kept[:len(kept)-size]
	}
	if kept != s {
		kept += "..."
	}
	return kept
}

// Printable is a name from outside, for a message: escaped, and not long.
func Printable(s string) string { return strings.Trim(strconv.QuoteToASCII(Clipped(s)), `"`) }
