package settings

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/times"
)

// Type says how a setting's value is written.
type Type string

// The types of settings.
const (
	Bool     Type = "bool"     // true or false
	Int      Type = "integer"  // a positive number
	Duration Type = "duration" // like 10s, 1h or 1h30m; whole milliseconds
	Choice   Type = "choice"   // one of a few words, see Form
	Text     Type = "text"     // checked by the setting itself; may be empty
)

// Def describes a setting: how it is written and what it does.
type Def struct {
	Name    string
	Type    Type
	Default string // in canonical spelling
	Help    string
	Level   int32 // the feature level that brings it

	choices  []string                               // Choice, and a Text of words
	min, max int64                                  // Int; Duration in milliseconds
	valid    func(string) (canonical, fault string) // Text
	// get and assign reach the setting in Settings: as "true", a number or a word.
	get    func(Settings) string
	assign func(*Settings, string)
}

// since returns the setting as one that a later feature level brings.
func (d Def) since(level int32) Def {
	d.Level = level
	return d
}

// flag is a setting that is false until somebody says otherwise.
func flag(name, help string, field func(*Settings) *bool) Def {
	return Def{
		Name: name, Type: Bool, Default: "false", Help: help, Level: 1,
		get:    func(s Settings) string { return strconv.FormatBool(*field(&s)) },
		assign: func(s *Settings, v string) { *field(s) = v == "true" },
	}
}

// choice is a setting of two words; the second makes the field true.
func choice(name, def string, words [2]string, help string, field func(*Settings) *bool) Def {
	return Def{
		Name: name, Type: Choice, Default: def, Help: help, Level: 1, choices: words[:],
		get: func(s Settings) string {
			if *field(&s) {
				return words[1]
			}
			return words[0]
		},
		assign: func(s *Settings, v string) { *field(s) = v == words[1] },
	}
}

func number[T int | int32](name, def string, lowest, highest int64, help string, field func(*Settings) *T) Def {
	return Def{
		Name: name, Type: Int, Default: def, Help: help, Level: 1, min: lowest, max: highest,
		get: func(s Settings) string { return strconv.FormatInt(int64(*field(&s)), 10) },
		assign: func(s *Settings, v string) {
			n, _ := strconv.ParseInt(v, 10, 32) // canonical, so in bounds
			*field(s) = T(n)
		},
	}
}

func period(name, def string, highest time.Duration, help string, field func(*Settings) *time.Duration) Def {
	return Def{
		Name: name, Type: Duration, Default: def, Help: help, Level: 1,
		min: minInterval.Milliseconds(), max: highest.Milliseconds(),
		get:    func(s Settings) string { return times.FormatDuration(*field(&s)) },
		assign: func(s *Settings, v string) { *field(s), _ = time.ParseDuration(v) }, // canonical, so it parses
	}
}

// plain is a text, empty by default.
func plain(name, help string, valid func(string) (string, string), field func(*Settings) *string) Def {
	return Def{
		Name: name, Type: Text, Help: help, Level: 1, valid: valid,
		get:    func(s Settings) string { return *field(&s) },
		assign: func(s *Settings, v string) { *field(s) = v },
	}
}

// words is a setting of some of a few words.
func words(name, def string, all []string, help string, field func(*Settings) *string) Def {
	d := plain(name, help, func(v string) (string, string) {
		var chosen []string
		for word := range strings.SplitSeq(v, ",") {
			word = strings.TrimSpace(word)
			if !slices.Contains(all, word) {
				return "", "it must be some of " + strings.Join(all, ", ")
			}
			chosen = append(chosen, word)
		}
		slices.Sort(chosen)
		return strings.Join(slices.Compact(chosen), ","), ""
	}, field)
	d.Default = def
	d.choices = all
	return d
}

// Form says how a value is written: the type's name, or the words of a choice as in
// keep|unknown.
func (d Def) Form() string {
	if d.Type == Choice {
		return strings.Join(d.choices, "|")
	}
	return string(d.Type)
}

// check returns the canonical spelling of a value.
func (d Def) check(value string) (string, *refuse.Refusal) {
	value = strings.TrimSpace(value)
	switch d.Type {
	case Bool:
		if value == "true" || value == "false" {
			return value, nil
		}
		return "", d.invalid("it must be true or false")
	case Int:
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n < d.min || n > d.max {
			return "", d.invalid(fmt.Sprintf("it must be a whole number, at least %d and at most %d", d.min, d.max))
		}
		return strconv.FormatInt(n, 10), nil
	case Duration:
		p, err := time.ParseDuration(value)
		low := time.Duration(d.min) * time.Millisecond
		high := time.Duration(d.max) * time.Millisecond
		if err != nil || p < low || p > high || p%time.Millisecond != 0 {
			return "", d.invalid(fmt.Sprintf("it must be a duration like 10s or 1h30m in whole milliseconds, at least %s and at most %s",
				times.FormatDuration(low), times.FormatDuration(high)))
		}
		return times.FormatDuration(p), nil
	case Text:
		value, fault := d.valid(value)
		if fault != "" {
			return "", d.invalid(fault)
		}
		return value, nil
	default:
		if slices.Contains(d.choices, value) {
			return value, nil
		}
		return "", d.invalid("it must be one of " + strings.Join(d.choices, ", "))
	}
}

func (d Def) invalid(why string) *refuse.Refusal {
	next := "correct it and ask again"
	if d.Default != "" {
		next += "; the default is " + d.Default
	}
	return refuse.With(refuse.CodeInvalid, fmt.Sprintf("the value given for setting %s is refused: %s", d.Name, why), next)
}
