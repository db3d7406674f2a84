package value

import (
	"strings"
	"time"
)

// Instant reads a time with its offset from UTC: RFC 3339, also with spaces, without seconds, or with +0200.
func Instant(s string) (time.Time, error) {
	text := strings.ToUpper(Clean(s))
	if date, rest, spaced := strings.Cut(text, " "); spaced && !strings.Contains(date, "T") {
		text = date + "T" + rest
	}
	for _, clock := range []string{"15:04:05", "15:04"} {
		for _, zone := range []string{"Z07:00", "Z0700"} {
			if t, err := time.Parse(time.DateOnly+"T"+clock+zone, strings.ReplaceAll(text, " ", "")); err == nil {
				return t, nil
			}
		}
	}
	return time.Time{}, isNot(s, "a time like 2026-01-31T08:00:00Z")
}
