package indextype

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job/refuse"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/settings"
)

// MaxProperties bounds the JSON of an index's properties, in bytes.
const MaxProperties = 4096

// TypeProperty repeats the index type among the properties. Where it is left out, a job's type is only a guess.
const TypeProperty = "index_type"

// properties returns the one stored form of an index's properties: JSON with sorted keys and string values. It includes
// the index type and the default of each parameter that is not optional. It is empty if it would hold the type alone.
func (d Def) properties(given map[string]string, c Column, s settings.Settings) (string, *refuse.Refusal) {
	values, refusal := d.given(given, c, s)
	if refusal != nil {
		return "", refusal
	}
	kind, _ := d.kindOf(c)
	implied := impliedBy(values, kind, c, s)
	for _, p := range d.Params {
		if _, ok := values[p.Name]; ok || p.Optional {
			continue
		}
		value, ok := implied[p.Name]
		if !ok {
			if value, refusal = p.standard(c, s); refusal != nil {
				return "", refusal
			}
		}
		if value != "" {
			values[p.Name] = value
		}
	}
	if len(values) == 0 {
		return "", nil
	}
	if refusal := contradiction(values, kind, c); refusal != nil {
		return "", refusal
	}
	values[TypeProperty] = string(d.Name)
	text, _ := json.Marshal(values) // strings always encode
	if len(text) > MaxProperties {
		return "", refuse.Invalid("the properties have more than %d bytes", MaxProperties)
	}
	return string(text), nil
}

// given reads the properties of a request, and returns them in their canonical spelling.
func (d Def) given(given map[string]string, c Column, s settings.Settings) (map[string]string, *refuse.Refusal) {
	if len(d.Params) == 0 && len(given) > 0 {
		return nil, refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s takes no properties", d.Name), "leave them out")
	}
	values := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		i := slices.IndexFunc(d.Params, func(p Param) bool { return p.Name == safetext.Lower(key) })
		if i < 0 {
			return nil, refuse.With(refuse.CodeInvalid, fmt.Sprintf("%s has no property %+q", d.Name, safetext.Clipped(key)), "its properties are "+d.paramNames())
		}
		p := d.Params[i]
		if _, twice := values[p.Name]; twice {
			return nil, refuse.Invalid("property %q is given more than once", p.Name)
		}
		value, refusal := p.read(given[key], c, s)
		if refusal != nil {
			return nil, refusal
		}
		values[p.Name] = value
	}
	return values, nil
}

// accepts reports whether KEY=VALUE is right on some column.
func (d Def) accepts(pair string) bool {
	key, value, _ := strings.Cut(pair, "=")
	return slices.ContainsFunc(d.Params, func(p Param) bool {
		if p.Name != safetext.Lower(key) {
			return false
		}
		if _, ok := p.word(value); ok || p.Words != nil || p.parse != nil {
			return ok
		}
		n, err := strconv.ParseInt(value, 10, 64)
		return err == nil && n >= cmp.Or(p.MoreMin, p.Min)
	})
}

func (d Def) paramNames() string {
	names := make([]string, len(d.Params))
	for i, p := range d.Params {
		names[i] = p.Name
	}
	return strings.Join(names, ", ")
}

// word returns the canonical spelling of a value that is not read as a number.
func (p Param) word(value string) (string, bool) {
	if p.parse != nil {
		return p.parse(value)
	}
	for _, word := range slices.Concat(p.Words, p.MoreWords) {
		if safetext.Lower(word) == safetext.Lower(value) {
			return word, true
		}
	}
	return "", false
}

// advice says what to give in the place of a bad value.
func (p Param) advice() string {
	switch {
	case p.Words != nil:
		return "choose one of " + strings.Join(slices.Concat(p.Words, p.MoreWords), ", ")
	case p.parse != nil:
		return "give " + p.Form
	}
	return fmt.Sprintf("give a number of at least %d", cmp.Or(p.MoreMin, p.Min))
}

// read returns the canonical spelling of a value that a request gives.
func (p Param) read(value string, c Column, s settings.Settings) (string, *refuse.Refusal) {
	if word, ok := p.word(value); ok {
		return word, nil
	}
	if p.Words != nil || p.parse != nil {
		return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("the property %s cannot be %+q", p.Name, safetext.Clipped(value)), p.advice())
	}
	n, err := strconv.ParseInt(value, 10, 64)
	least := cmp.Or(p.MoreMin, p.Min)
	most := cmp.Or(p.MoreMax, p.most(s))
	if err != nil || strings.Trim(value, "0123456789") != "" || n < least || n > most {
		if least == most {
			return "", refuse.Invalid("the property %s must be %s", p.Name, strings.Join(append([]string{strconv.FormatInt(most, 10)}, p.MoreWords...), " or "))
		}
		return "", refuse.Invalid("the property %s must be a number from %d to %d", p.Name, least, most)
	}
	if p.Divides && int64(c.Dimension)%n != 0 {
		return "", refuse.With(refuse.CodeColumn, fmt.Sprintf("%s %d does not divide dimension %d of column %+q", p.Name, n, c.Dimension, safetext.Clipped(c.Name)),
			"choose a divisor, or leave it out")
	}
	return strconv.FormatInt(n, 10), nil
}

// standard returns the value where the request gives none.
func (p Param) standard(c Column, s settings.Settings) (string, *refuse.Refusal) {
	if p.derive == nil {
		return p.Default, nil
	}
	n := p.derive(c, p.most(s))
	if n == 0 {
		return "", refuse.With(refuse.CodeInvalid, fmt.Sprintf("the property %s is missing, and the number of rows is not known", p.Name),
			fmt.Sprintf("give it; a good value is %s", p.Default))
	}
	return strconv.FormatInt(n, 10), nil
}

// most is the highest value of a number.
func (p Param) most(s settings.Settings) int64 {
	if p.Setting == "" {
		return p.Max
	}
	n, _ := strconv.ParseInt(s.Get(p.Setting), 10, 64) // a number's canonical spelling
	return n
}

// Accepts reports whether KEY=VALUE is right for the type, or for any if t is empty. If not, advice says what is.
func (t Type) Accepts(pair string) (advice string, ok bool) {
	candidates := t.candidates()
	if slices.ContainsFunc(candidates, func(d Def) bool { return d.accepts(pair) }) {
		return "", true
	}
	var names []string
	for _, d := range candidates {
		for _, p := range d.Params {
			if strings.HasPrefix(safetext.Lower(pair), p.Name+"=") {
				return p.advice(), false
			}
			names = append(names, p.Name)
		}
	}
	if len(names) == 0 {
		return string(t) + " takes no parameters: leave it out", false
	}
	slices.Sort(names)
	return "there are " + strings.Join(slices.Compact(names), ", "), false
}

// PairsToProperties turns KEY=VALUE pairs into the properties of a request.
func PairsToProperties(pairs []string) map[string]string {
	given := make(map[string]string, len(pairs))
	for _, pair := range pairs {
		key, text, _ := strings.Cut(pair, "=")
		given[key] = text
	}
	return given
}

// DecodeProperties reads the stored form of an index's properties.
func DecodeProperties(stored string) (named map[string]string) {
	_ = json.Unmarshal([]byte(stored), &named) // a type without parameters has none
	return named
}
