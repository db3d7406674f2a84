package safetext

import (
	"strconv"
	"strings"
)

// ShortQuote makes a text from outside safe and short enough for a message.
func ShortQuote(s string) string { return strconv.Quote(clipRaw(s)) }

// ShortEscape is ShortQuote without the quotation marks.
func ShortEscape(s string) string {
	q := ShortQuote(s)
	return q[1 : len(q)-1]
}

func clipRaw(s string) string {
	const most = 128
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…"
}
