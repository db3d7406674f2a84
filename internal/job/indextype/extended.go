package indextype

import (
	"slices"

	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// The table of index types has two parts. The basic part is what masters of level 1, workers without a protocol and other
// backends know. A job that uses anything beyond it is extended: it needs level 2, and a worker of job.GoalProtocol.

// basic returns the type without its extensions.
func (d Def) basic() Def {
	if d.Extended {
		return Def{Name: d.Name}
	}
	d.MoreColumns = nil
	d.Params = slices.DeleteFunc(slices.Clone(d.Params), func(p Param) bool { return p.Optional })
	for i := range d.Params {
		d.Params[i].MoreWords = nil
		d.Params[i].MoreMin = 0
		d.Params[i].MoreMax = 0
	}
	return d
}

// extends reports whether an index on a column, with the properties that a request gives, is beyond the basic part.
func (d Def) extends(given map[string]string, c Column, s settings.Settings) bool {
	basic := d.basic()
	_, refusal := basic.given(given, c, s)
	return !basic.takes(c) || refusal != nil
}

// IsBasic reports whether the basic part has the type, and the type has parameters exactly if there are properties.
func (t Type) IsBasic(properties string) bool {
	d, _ := Find(string(t))
	return !d.Extended && (len(d.basic().Params) > 0) == (properties != "")
}

// FeatureLevel is the feature level of the masters that know the type.
func (t Type) FeatureLevel() int32 {
	if d, _ := Find(string(t)); d.Extended {
		return 2
	}
	return 1
}

// PairLevel is the feature level of the masters that accept KEY=VALUE for a type, or for any if t is empty.
func (t Type) PairLevel(pair string) int32 {
	candidates := t.candidates()
	known := slices.ContainsFunc(candidates, func(d Def) bool { return d.accepts(pair) })
	basic := slices.ContainsFunc(candidates, func(d Def) bool { return d.basic().accepts(pair) })
	if known && !basic {
		return 2
	}
	return 1
}
