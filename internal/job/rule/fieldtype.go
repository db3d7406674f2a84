package rule

import (
	"slices"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
)

// Kind says how a field is entered, as a flag or in a form.
type Kind int

// The kinds of fields.
const (
	Text   Kind = iota // one value
	Switch             // true or false
	List               // any of its choices
	Nested             // records, which have flags and inputs of their own
)

// Field describes one field of a rule. Its zero value in a rule always stands for the default.
type Field struct {
	Name      string // in JSON, files and forms
	Kind      Kind
	Label     string   // in a form
	Help      string   // of the flag and the input
	Default   string   // in words
	Choices   []string // of a List; for a Switch, what a form calls it when it is on
	Otherwise string   // of a Switch: what Help says, but of the default
	Example   string   // a value, in YAML
	OwnColumn bool     // the page of rules has a column for it

	otherKey string // a second JSON key that holds the value
	stored   storage

	// These are not called for the default. The last two are optional.
	parse    func(r *Rule, text string) error
	format   func(r *Rule) string                     // as parse reads it
	describe func(r *Rule) []string                   // in phrases for people
	check    func(r *Rule, of string) *refuse.Refusal // may also bring the value into its stored spelling

	// A field with lacks is a protection.
	lacks         func(r, other *Rule) []string // names what other protects and r does not
	inherit       func(r, other *Rule)          // gives r the protection of other
	ownValueStays bool                          // a stored rule that sets the field inherits nothing for it
	isNotPassed   bool                          // no stored rule inherits anything for it
}

// Fields returns the fields of a rule. The caller must not change them.
func Fields() []Field { return fields }

// Flag is the name of the field's flag.
func (f Field) Flag() string { return strings.ReplaceAll(f.Name, "_", "-") }

// hasKey reports whether a JSON key is the field's. As in encoding/json, case does not matter.
func (f Field) hasKey(key string) bool {
	return strings.EqualFold(key, f.Name) || f.otherKey != "" && strings.EqualFold(key, f.otherKey)
}

// IsDefault reports whether a rule leaves the field out.
func (f Field) IsDefault(r *Rule) bool { return f.stored.equal(r, &defaults) }

// Parse sets the field from text. Empty text stands for the default.
func (f Field) Parse(r *Rule, text string) error {
	f.stored.copy(r, &defaults)
	if text == "" {
		return nil
	}
	return f.parse(r, text)
}

// Format returns the field as Parse reads it.
func (f Field) Format(r *Rule) string {
	if f.IsDefault(r) {
		return ""
	}
	return f.format(r)
}

// Describe says what a rule sets the field to, in phrases for people.
func (f Field) Describe(r *Rule) []string {
	if f.describe == nil || f.IsDefault(r) {
		return nil
	}
	return f.describe(r)
}

// defaults is the rule that leaves every field out.
var defaults Rule

// storage compares and copies the part of a Rule that holds a field.
type storage struct {
	equal func(a, b *Rule) bool
	copy  func(to, from *Rule)
}

func single[T comparable](at func(*Rule) *T) storage {
	return storage{
		equal: func(a, b *Rule) bool { return *at(a) == *at(b) },
		copy:  func(to, from *Rule) { *at(to) = *at(from) },
	}
}

func list[T any](at func(*Rule) *[]T, same func(a, b T) bool) storage {
	return storage{
		equal: func(a, b *Rule) bool { return slices.EqualFunc(*at(a), *at(b), same) },
		copy:  func(to, from *Rule) { *at(to) = slices.Clone(*at(from)) },
	}
}

func both(first, second storage) storage {
	return storage{
		equal: func(a, b *Rule) bool { return first.equal(a, b) && second.equal(a, b) },
		copy: func(to, from *Rule) {
			first.copy(to, from)
			second.copy(to, from)
		},
	}
}
