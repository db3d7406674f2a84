package value

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	hoursKind    = "a span of the day like 22:00-06:00 or 22:00-06:00 Europe/Berlin"
	clockText    = `([\d:]+(?: ?[ap]m\b)?)`
	minutesOfDay = 24 * 60
)

var (
	hoursText = regexp.MustCompile(`(?i)^` + clockText + ` ?- ?` + clockText + ` ?(.*)$`)
	bareHours = regexp.MustCompile(`^(1[0-2]|[1-9]) ?- ?(1[01]|[1-9])$`)
)

// Hours reads a span of the day, such as 22:00-06:00 or 10pm-6am Europe/Berlin. It returns the canonical spelling:
// HH:MM-HH:MM, and then the zone, unless that is UTC. The whole day is "".
func Hours(s string) (string, error) {
	text := strings.Trim(Clean(s), `'"`) // a form gets the quotes that a shell would remove
	if text == "" || strings.EqualFold(text, "always") {
		return "", nil
	}
	if bare := bareHours.FindStringSubmatch(text); bare != nil {
		from, _ := strconv.Atoi(bare[1]) // both are digits
		to, _ := strconv.Atoi(bare[2])
		return "", &AmbiguousError{s, span(60*from, 60*to, ""), span(60*from, 60*(to+12), "")}
	}
	parts := hoursText.FindStringSubmatch(text)
	if parts == nil {
		return "", isNot(s, hoursKind)
	}
	// Both ends count the same way, since 1:00-5pm has two readings.
	layouts := []string{"15:04"}
	if strings.ContainsAny(parts[1], "mM") {
		layouts = []string{"3pm", "3:04pm"}
	}
	from, fromOK := minutes(parts[1], layouts)
	to, toOK := minutes(parts[2], layouts)
	if !fromOK || !toOK {
		return "", isNot(s, hoursKind)
	}
	zone, err := zoneName(parts[3])
	switch {
	case err != nil:
		return "", fmt.Errorf("%.60q: %w", s, err)
	case to-from == minutesOfDay:
		return "", nil
	case from%minutesOfDay == to%minutesOfDay:
		return "", fmt.Errorf("%.60q begins when it ends: write 00:00-24:00 for the whole day", s)
	}
	return span(from, to, zone), nil
}

// minutes reads a time of the day as the minutes since midnight.
func minutes(clock string, layouts []string) (int, bool) {
	if clock == "24:00" {
		return minutesOfDay, true
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, fold(clock)); err == nil {
			return 60*t.Hour() + t.Minute(), true
		}
	}
	return 0, false
}

func span(from, to int, zone string) string {
	return strings.TrimSpace(fmt.Sprintf("%02d:%02d-%02d:%02d %s", from/60%24, from%60, to/60%24, to%60, zone))
}

// Window is a span of each day, by the clocks of a time zone.
type Window struct {
	from, to time.Duration
	zone     string // empty: UTC
}

// ReadWindow reads the canonical spelling of hours. It looks up no zone, so its answer is the same on every machine.
func ReadWindow(canonical string) (Window, bool) {
	times, zone, zoned := strings.Cut(canonical, " ")
	a, b, _ := strings.Cut(times, "-")
	x, bad := time.Parse("15:04", a)
	y, worse := time.Parse("15:04", b)
	if bad != nil || worse != nil || x.Equal(y) || zoned && !canonicalZone.MatchString(zone) {
		return Window{}, false
	}
	return Window{x.Sub(x.Truncate(day)), y.Sub(y.Truncate(day)), zone}, true
}

// Zoned reports whether the window is in another zone than UTC.
func (w Window) Zoned() bool { return w.zone != "" }

// Within reports whether the window lies inside another one of the same time zone.
func (w Window) Within(other Window) bool {
	return w.zone == other.zone && (w.from-other.from+day)%day+w.length() <= other.length()
}

// Opens returns the first instant in the window that is not before now. A window in a zone that this program does not
// know is closed, and is said to open in a day.
func (w Window) Opens(now time.Time) time.Time {
	zone, err := location(w.zone)
	if err != nil {
		return now.Add(day)
	}
	for now = now.UTC(); ; {
		offset, end := offsetAt(now, zone)
		since := w.sinceOpening(now.Add(offset))
		if since < w.length() {
			return now
		}
		if next := now.Add(day - since); next.Before(end) {
			return next
		}
		now = end
	}
}

// OpenTime returns how much of the time between two instants lies in the window.
func (w Window) OpenTime(since, until time.Time) (sum time.Duration) {
	zone, err := location(w.zone)
	for err == nil && since.Before(until) {
		offset, end := offsetAt(since, zone)
		if end.After(until) {
			end = until
		}
		begun := w.sinceOpening(since.Add(offset))
		passed := begun + end.Sub(since)
		sum += time.Duration(int64(passed/day)*int64(w.length())) + min(passed%day, w.length()) - min(begun, w.length())
		since = end
	}
	return sum
}

func (w Window) length() time.Duration { return (w.to - w.from + day) % day }

// sinceOpening is how long ago the window last opened, for a time on the zone's clocks that is given as if in UTC.
func (w Window) sinceOpening(wall time.Time) time.Duration {
	return (wall.Sub(wall.Truncate(day)) - w.from + day) % day
}

// offsetAt returns how far a zone's clocks are ahead of UTC at an instant, and a later instant until which that holds.
func offsetAt(t time.Time, zone *time.Location) (offset time.Duration, until time.Time) {
	local := t.In(zone)
	_, seconds := local.Zone()
	switch _, until = local.ZoneBounds(); {
	case until.IsZero(): // for ever
		until = t.AddDate(100, 0, 0)
	case !until.After(t): // the library ends a leap year a day early
		until = t.Add(day)
	}
	return time.Duration(seconds) * time.Second, until.UTC()
}
