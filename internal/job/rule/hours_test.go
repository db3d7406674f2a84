package rule

import (
	"testing"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/times"
)

func TestOpenTimeCountsTheMinutesWithinTheHours(t *testing.T) {
	begin := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for _, hours := range []string{"", "22:00-06:00", "01:30-02:00", "00:00-23:00"} {
		rule := Rule{Hours: hours}
		for since := begin; since.Before(begin.Add(times.Day)); since = since.Add(50 * time.Minute) {
			var want time.Duration
			for at := since; at.Before(since.Add(3 * times.Day)); at = at.Add(10 * time.Minute) {
				if got := rule.OpenTime(since, at); got != want {
					t.Fatalf("%q has %s between %s and %s, want %s", hours, got, since, at, want)
				}
				if rule.Opens(at).Equal(at) {
					want += 10 * time.Minute
				}
			}
		}
	}
}
