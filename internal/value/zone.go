package value

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // a container may have no zone database
)

var (
	canonicalZone = regexp.MustCompile(`^([-+](0\d|1[0-4]):[0-5]\d|[A-Z][A-Za-z]+(/[A-Za-z][-\w]*){1,2})$`)
	zoneWord      = regexp.MustCompile(`[a-z]+`)
)

// zoneName returns the canonical spelling of a time zone: Area/City, +HH:MM, or nothing for UTC.
func zoneName(s string) (string, error) {
	if s == "" || strings.EqualFold(s, "UTC") || s == "+00:00" || s == "-00:00" {
		return "", nil
	}
	// Capitals come first: a file system that ignores case would also find europe/berlin.
	given := strings.ReplaceAll(s, " ", "_")
	for _, name := range []string{zoneWord.ReplaceAllStringFunc(strings.ToLower(given), capital), given} {
		if !canonicalZone.MatchString(name) || strings.HasPrefix(name, "Etc/") { // Etc/GMT-2 is two hours ahead
			continue
		}
		if _, err := location(name); err == nil {
			return name, nil
		}
	}
	return "", fmt.Errorf("the time zone %.40q is unknown or ambiguous: write a name like Europe/Berlin, an offset like +01:00, or UTC", s)
}

func capital(word string) string {
	if word == "us" {
		return "US"
	}
	return strings.ToUpper(word[:1]) + word[1:]
}

// locations keeps the zones that were loaded: the planner asks for each table.
var locations sync.Map

// location returns the zone with a canonical name.
func location(name string) (*time.Location, error) {
	if known, ok := locations.Load(name); ok {
		zone, _ := known.(*time.Location)
		return zone, nil
	}
	var zone *time.Location
	if t, err := time.Parse("-07:00", name); err == nil {
		_, offset := t.Zone()
		zone = time.FixedZone(name, offset)
	} else if zone, err = time.LoadLocation(name); err != nil {
		return nil, err
	}
	locations.Store(name, zone)
	return zone, nil
}
