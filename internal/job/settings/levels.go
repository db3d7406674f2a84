package settings

import (
	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// LevelDefaults returns the defaults of the settings that came with the levels after above, up to upTo, sorted by name.
// RaiseLevel journals them, and so does Form with above 0.
func LevelDefaults(above, upTo int32) []Value {
	var values []Value
	for _, d := range defs {
		if d.Level > above && d.Level <= upTo {
			values = append(values, Value{Name: d.Name, Value: d.Default})
		}
	}
	return values
}

// CheckLevelValues returns the first values of the settings of the levels above from, up to to, in canonical spelling. The
// values must be those settings', all of them and no other.
func CheckLevelValues(values []Value, from, to int32) ([]Value, *refuse.Refusal) {
	checked := LevelDefaults(from, to)
	if len(values) != len(checked) {
		return nil, refuse.Invalid("level %d brings %d settings, and %d were given", to, len(checked), len(values))
	}
	var s Settings
	for i, v := range values {
		if v.Name != checked[i].Name {
			return nil, refuse.Invalid("setting %d is %+q where %q is due: settings are given sorted by name, all of the level's",
				i+1, safetext.Clipped(v.Name), checked[i].Name)
		}
		canonical, refusal := SetAt(&s, to, v)
		if refusal != nil {
			return nil, refusal
		}
		checked[i].Value = canonical
	}
	if from > 0 {
		return checked, nil // a constraint between settings is between those of one level
	}
	return checked, checkTogether(s)
}
