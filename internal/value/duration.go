package value

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

const (
	day          = 24 * time.Hour
	durationKind = "a duration like 90s, 1h30m or 7d"
)

var (
	// timeUnits has the names in the singular.
	timeUnits = map[string]time.Duration{
		"ms": time.Millisecond, "s": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hour": time.Hour, "d": day, "day": day, "w": 7 * day, "week": 7 * day,
	}
	// calendarDays are units without a fixed length, and the days to suggest for them.
	calendarDays = map[string]int64{"month": 30, "y": 365, "year": 365}

	durationTerm = regexp.MustCompile(`^([\d.,]+) ?([a-zA-Z]+) ?`)
	isoDuration  = regexp.MustCompile(`^p([\d.]+[wd])?(?:t((?:[\d.]+[hms])+))?$`)
	clockLength  = regexp.MustCompile(`^(\d+):([0-5]\d)(:[0-5]\d)?$`)
)

// Duration reads a length of time: 90s, 1h30m, 1.5d, 30 min, 1 week, 01:30:00 or PT30M. A day has 24 hours.
func Duration(s string) (time.Duration, error) {
	text := Clean(s)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if _, err := Number(text); err == nil {
		return 0, fmt.Errorf("%.40q is not a duration: it needs a unit, as in %[2]ss, %[2]sm, %[2]sh or %[2]sd", s, text)
	}
	if parts := clockLength.FindStringSubmatch(text); parts != nil {
		if parts[3] == "" {
			return 0, &AmbiguousError{s, parts[1] + "h" + parts[2] + "m", parts[1] + "m" + parts[2] + "s"}
		}
		text = parts[1] + "h" + parts[2] + "m" + parts[3][1:] + "s"
	}
	if parts := isoDuration.FindStringSubmatch(strings.ToLower(text)); parts != nil {
		text = parts[1] + parts[2]
	}
	sum, err := sumOfTerms(s, text)
	if err != nil {
		return 0, explain(err, s, durationKind)
	}
	n, ok := rounded(sum)
	if !ok {
		return 0, fmt.Errorf("%.40q is too long: a duration has at most 292 years", s)
	}
	return time.Duration(n), nil
}

// sumOfTerms adds up the nanoseconds of a text such as 1 hour 30 minutes. The units must descend.
func sumOfTerms(given, text string) (*big.Rat, error) {
	sum := new(big.Rat)
	var last time.Duration
	for last == 0 || text != "" {
		term := durationTerm.FindStringSubmatch(text)
		if term == nil {
			return nil, errNoNumber
		}
		text = text[len(term[0]):]
		n, err := number(given, term[1], term[2], false)
		if err != nil {
			return nil, err
		}
		name := strings.ToLower(term[2])
		if len(name) > len("ms") {
			name = strings.TrimSuffix(name, "s")
		}
		unit := timeUnits[name]
		days := func(each int64) string { return new(big.Rat).Mul(n, big.NewRat(each, 1)).FloatString(0) + "d" }
		switch {
		case calendarDays[name] != 0:
			return nil, fmt.Errorf("%.40q has no fixed length: write it in days, as %s", given, days(calendarDays[name]))
		case unit == 0 || last != 0 && unit >= last:
			return nil, errNoNumber
		case term[2] == "M" && last != time.Hour && !strings.HasSuffix(text, "S"):
			return nil, &AmbiguousError{given, term[1] + "m for minutes", days(30) + " for months"}
		}
		sum.Add(sum, n.Mul(n, big.NewRat(int64(unit), 1)))
		last = unit
	}
	return sum, nil
}
