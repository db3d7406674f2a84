// Package value reads what people type: durations, counts, shares, sizes, booleans, hours, lists and names.
//
// Flags, files, settings, the API and forms all call it, so a spelling that works in one place works in all. A spelling
// with two readings is refused, and the error offers both. The journal holds canonical spellings only, so the state
// machine needs no parser but ReadWindow, and the others may change.
package value

import (
	"fmt"
	"slices"
	"strings"
)

// Clean trims a value, and turns each run of white space into one space.
func Clean(s string) string { return strings.Join(strings.Fields(s), " ") }

// Bool reads true, yes, on or 1, or their opposites, in any case.
func Bool(s string) (bool, error) {
	switch strings.ToLower(Clean(s)) {
	case "true", "yes", "on", "1":
		return true, nil
	case "false", "no", "off", "0":
		return false, nil
	}
	return false, isNot(s, "true or false")
}

// List reads words with commas or spaces between them. They may be in brackets and quotes, as in JSON.
func List(s string) []string {
	return strings.FieldsFunc(Clean(s), func(r rune) bool { return strings.ContainsRune(`, []"`, r) })
}

// Word returns the one of some names that s spells, whatever its case and separators: IvfPq and ivf-pq are IVF_PQ.
func Word(s string, names ...string) (string, bool) {
	if slices.Contains(names, s) {
		return s, true
	}
	letters := fold(s)
	for _, name := range names {
		if fold(name) == letters {
			return name, true
		}
	}
	return s, false
}

var separators = strings.NewReplacer("_", "", "-", "", " ", "")

func fold(s string) string { return separators.Replace(strings.ToLower(Clean(s))) }

// isNot says that s is no value of a kind.
func isNot(s, kind string) error { return fmt.Errorf("%.40q is not %s", s, kind) }

// AmbiguousError refuses a spelling that has two readings.
type AmbiguousError struct {
	Given   string
	One, Or string // the readings, each in a spelling that has no other
}

func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("%.40q is ambiguous: write %s or %s", e.Given, e.One, e.Or)
}
