package value

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	hoursKind = "a span of the day like 22:00-06:00 or 22:00-06:00 Europe/Berlin"
	clockText = `(\d{1,2})(?:[:.h]?([0-5]\d)(?::00)?|h)? ?([ap]\.?m\b\.?)?`
)

var (
	hoursText = regexp.MustCompile(`(?i)^(?:from |between )?` + clockText + ` ?(z|utc)? ?(?:-+|~|\.\.|to|until|and) ?` + clockText + `,? ?\(?([-+\pL].*?)?\)?$`)
	noon      = strings.NewReplacer("noon", "12:00", "midnight", "00:00")
)

// Hours reads a span of the day, such as 22:00 - 6:00, 22:00-24:00 or 10pm-6am Europe/Berlin. It returns the canonical
// spelling: HH:MM-HH:MM, and then the zone, unless that is UTC. The whole day is "".
func Hours(s string) (string, error) {
	text := Clean(s)
	if _, always := Word(text, "", "always"); always {
		return "", nil
	}
	parts := hoursText.FindStringSubmatch(noon.Replace(text))
	if parts == nil {
		return "", isNot(s, hoursKind)
	}
	a, b := clock{parts[1], parts[2], parts[3]}, clock{parts[5], parts[6], parts[7]}
	from, fromOK := a.minutes()
	to, toOK := b.minutes()
	zone, err := zoneName(parts[8])
	switch {
	case err != nil:
		return "", fmt.Errorf("%.60q: %w", s, err)
	case !fromOK || !toOK || parts[4] != "" && zone != "":
		return "", isNot(s, hoursKind)
	case to-from == minutesOfDay:
		return "", nil
	case from%minutesOfDay == to%minutesOfDay:
		return "", fmt.Errorf("%.60q begins when it ends: write 00:00-24:00 for the whole day", s)
	}
	if otherFrom, otherTo, ok := otherReading(a, b, from, to); ok {
		return "", &AmbiguousError{s, span(from, to, zone), span(otherFrom, otherTo, zone)}
	}
	return span(from, to, zone), nil
}

const (
	minutesOfDay = 24 * 60
	halfDay      = minutesOfDay / 2
)

func span(from, to int, zone string) string {
	return strings.TrimSpace(fmt.Sprintf("%02d:%02d-%02d:%02d %s", from/60%24, from%60, to/60%24, to%60, zone))
}

// clock is a time of the day as it was written.
type clock struct{ hour, minute, half string }

func (c clock) minutes() (int, bool) {
	hour, _ := strconv.Atoi(c.hour) // both are digits
	minute, _ := strconv.Atoi(cmp.Or(c.minute, "0"))
	if c.half == "" {
		return 60*hour + minute, 60*hour+minute <= minutesOfDay
	}
	valid := 1 <= hour && hour <= 12
	if hour %= 12; strings.EqualFold(c.half[:1], "p") {
		hour += 12
	}
	return 60*hour + minute, valid
}

// eitherHalf reports whether the time could be meant as pm without saying so.
func (c clock) eitherHalf() bool {
	hour, _ := strconv.Atoi(c.hour)
	return c.half == "" && c.hour[0] != '0' && hour <= 12
}

// otherReading is what 9-5 or 1-5pm mean to people who count twelve hours.
func otherReading(a, b clock, from, to int) (int, int, bool) {
	switch {
	case a.eitherHalf() && b.half != "":
		return from + halfDay, to, true
	case b.eitherHalf() && a.half != "", a.eitherHalf() && b.eitherHalf() && a.minute+b.minute == "" && from > to:
		return from, to + halfDay, true
	}
	return 0, 0, false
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
