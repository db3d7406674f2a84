// Package times has instants and durations as the journal stores them and the API writes them. It reads no clock.
package times

import (
	"time"

	"github.com/lancemaster/lancemaster/internal/value"
)

// Millis is a point in time: milliseconds since the Unix epoch, UTC. Zero means
// that the event has not happened.
type Millis int64

// People and programs read these values as text; the journal keeps their numbers.

// timeLayout is RFC 3339 in UTC with milliseconds.
const timeLayout = "2006-01-02T15:04:05.000Z07:00"

// MillisOf is the inverse of Millis.Time.
func MillisOf(t time.Time) Millis {
	if t.IsZero() {
		return 0
	}
	return Millis(t.UnixMilli())
}

// Time returns the instant; the zero time where the event has not happened.
func (m Millis) Time() time.Time {
	if m == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(m)).UTC()
}

// String returns the time as RFC 3339, or "" where the event has not happened.
func (m Millis) String() string {
	if m == 0 {
		return ""
	}
	return m.Time().Format(timeLayout)
}

// MarshalText writes the text of String.
func (m Millis) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads a time with its offset from UTC, or "".
func (m *Millis) UnmarshalText(text []byte) error {
	*m = 0
	if len(text) == 0 {
		return nil
	}
	at, err := value.Instant(string(text))
	if err != nil {
		return err
	}
	*m = Millis(at.UnixMilli())
	return nil
}

// Earlier returns the earlier of two instants.
func Earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Later returns the later of two instants.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
