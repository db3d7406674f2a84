package times

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/value"
)

// Day is 24 hours.
const Day = 24 * time.Hour

// Duration is a length of time that is written like 90s or 1h30m.
type Duration time.Duration

// Forever is the longest duration, and is written as that word.
const Forever Duration = math.MaxInt64

const foreverWord = "forever"

// String returns the shortest spelling.
func (d Duration) String() string {
	if d == Forever {
		return foreverWord
	}
	return FormatDuration(time.Duration(d))
}

// InDays is String, but counts in days where there are several whole ones.
func (d Duration) InDays() string {
	if days := time.Duration(d) / Day; days > 1 && time.Duration(d)%Day == 0 {
		return fmt.Sprintf("%d days", days)
	}
	return d.String()
}

// AsFlag is String, but counts in days where there are whole ones, as 7d.
func (d Duration) AsFlag() string {
	if d > 0 && time.Duration(d)%Day == 0 {
		return fmt.Sprintf("%dd", time.Duration(d)/Day)
	}
	return d.String()
}

// MarshalText writes the text of String.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText reads any spelling of a duration.
func (d *Duration) UnmarshalText(text []byte) error {
	if _, isForever := value.Word(string(text), foreverWord); isForever {
		*d = Forever
		return nil
	}
	v, err := value.Duration(string(text))
	if err == nil {
		*d = Duration(v)
	}
	return err
}

// FormatDuration spells a duration as settings do: 10s, 1h30m, 168h, 250ms.
func FormatDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
