package job

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// RowsUnknown stands for a number of rows that is not known.
const RowsUnknown = -1

// Column is what the choice of an index depends on.
type Column struct {
	Name      string
	Type      string // as a schema contract spells it; a vector's is "fixed_size_list of float32"
	Dimension int32  // of a vector
	Rows      int64  // of the table, or RowsUnknown
}

// KnownColumnType reports whether there are indexes on columns of a type.
func KnownColumnType(spelling string) bool {
	return slices.ContainsFunc(indexTypes, func(d IndexTypeDef) bool { return d.takes(Column{Type: spelling}) })
}

func (d IndexTypeDef) takes(c Column) bool {
	_, ok := d.kindOf(c)
	return ok
}

func (d IndexTypeDef) kindOf(c Column) (ColumnKind, bool) {
	for _, k := range slices.Concat(d.Columns, d.MoreColumns) {
		if k.has(c) {
			return k, true
		}
	}
	return ColumnKind{}, false
}

func (d IndexTypeDef) hasRows(c Column) bool { return c.Rows == RowsUnknown || c.Rows >= d.MinRows }

// ChooseIndex returns the type and the properties of the index that a request asks for on a column. What the request
// leaves open is filled in. workers tells whether there are any.
func ChooseIndex(
	asked string, given map[string]string, c Column, s Settings, workers bool,
) (IndexType, string, *Refusal) {
	d, refusal := chooseType(asked, c)
	if refusal != nil {
		return "", "", refusal
	}
	switch {
	case strings.HasPrefix(c.Type, "list<float") && (asked == "" || d.Name.Takes("metric")):
		return "", "", refuse(CodeColumn, fmt.Sprintf("column %+q is %s, and a vector index needs lists of a fixed size", clipped(c.Name), c.Type),
			"write the table with the column as pa.list_(pa.float32(), DIMENSION), which is Vector(DIMENSION) in LanceDB;"+
				" if the numbers are labels and no vectors, ask for --type label_list")
	case !d.takes(c):
		return "", "", refuse(CodeColumn, fmt.Sprintf("%s cannot be built on column %+q, which is %s", d.Name, clipped(c.Name), c.typeText()),
			instead(c, workers, "choose another column"))
	case !d.hasRows(c):
		return "", "", refuse(CodeColumn, fmt.Sprintf("the table has %d rows, and %s needs at least %d", c.Rows, d.Name, d.MinRows),
			instead(c, workers, "search without an index, which is fast with so few rows"))
	case d.Multiple > 0 && c.Dimension%d.Multiple != 0:
		return "", "", refuse(CodeColumn, fmt.Sprintf("%s needs a dimension that is a multiple of %d, and that of column %+q is %d", d.Name, d.Multiple, clipped(c.Name), c.Dimension),
			instead(c, workers, "choose another column"))
	case d.Announced && !workers:
		return "", "", refuse(CodeInvalid, fmt.Sprintf("only workers build %s indexes, and none is registered", d.Name),
			instead(c, false, "start one with: lancemaster worker"))
	case !workers && !d.basic().takes(c):
		return "", "", refuse(CodeColumn, fmt.Sprintf("only workers build %s on column %+q, which is %s, and none is registered", d.Name, clipped(c.Name), c.typeText()),
			instead(c, false, "start one with: lancemaster worker"))
	}
	properties, refusal := d.properties(given, c, s)
	if refusal == nil && !workers && d.extends(given, c, s) {
		return "", "", refuse(CodeInvalid, fmt.Sprintf("only workers build %s with these properties, and none is registered", d.Name),
			"start one with: lancemaster worker")
	}
	return d.Name, properties, refusal
}

func chooseType(asked string, c Column) (IndexTypeDef, *Refusal) {
	if asked != "" {
		d, ok := findIndexType(asked)
		if !ok {
			return d, refuse(CodeInvalid, fmt.Sprintf("there is no index type %s", printable(asked)), "choose one of "+indexTypeNames())
		}
		return d, nil
	}
	for _, fits := range []func(IndexTypeDef) bool{
		func(d IndexTypeDef) bool { return d.basic().takes(c) && !d.Announced },
		func(d IndexTypeDef) bool { return d.basic().takes(c) },
		func(d IndexTypeDef) bool { return d.takes(c) },
	} {
		if i := slices.IndexFunc(indexTypes, fits); i >= 0 {
			return indexTypes[i], nil
		}
	}
	return IndexTypeDef{}, refuse(CodeColumn, fmt.Sprintf("no index can be built on column %+q, which is %s", clipped(c.Name), c.typeText()),
		"choose another column")
}

// typeText is the column's type for a message; a time zone may be anything.
func (c Column) typeText() string { return strings.ReplaceAll(printable(c.Type), `\"`, `"`) }

// instead names the types that every backend builds on this column, and one way more.
func instead(c Column, workers bool, way string) string {
	var names, ofWorkers []string
	for _, d := range indexTypes {
		switch {
		case !d.takes(c) || !d.hasRows(c):
		case !d.Announced && d.basic().takes(c):
			names = append(names, string(d.Name))
		case workers:
			ofWorkers = append(ofWorkers, string(d.Name))
		}
	}
	if len(names) == 0 {
		names = ofWorkers
	}
	if len(names) == 0 {
		return way
	}
	return "choose " + strings.Join(names, " or ") + ", or " + way
}

// properties returns the one stored form of an index's properties: JSON with sorted keys and string values. It includes
// the index type and the default of each parameter that is not optional. It is empty if it would hold the type alone.
func (d IndexTypeDef) properties(given map[string]string, c Column, s Settings) (string, *Refusal) {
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
		return "", invalid("the properties have more than %d bytes", MaxProperties)
	}
	return string(text), nil
}

// given reads the properties of a request, and returns them in their canonical spelling.
func (d IndexTypeDef) given(given map[string]string, c Column, s Settings) (map[string]string, *Refusal) {
	if len(d.Params) == 0 && len(given) > 0 {
		return nil, refuse(CodeInvalid, fmt.Sprintf("%s takes no properties", d.Name), "leave them out")
	}
	values := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		i := slices.IndexFunc(d.Params, func(p Param) bool { return p.Name == lower(key) })
		if i < 0 {
			return nil, refuse(CodeInvalid, fmt.Sprintf("%s has no property %+q", d.Name, clipped(key)), "its properties are "+d.paramNames())
		}
		p := d.Params[i]
		if _, twice := values[p.Name]; twice {
			return nil, invalid("property %q is given more than once", p.Name)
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
func (d IndexTypeDef) accepts(pair string) bool {
	key, value, _ := strings.Cut(pair, "=")
	return slices.ContainsFunc(d.Params, func(p Param) bool {
		if p.Name != lower(key) {
			return false
		}
		if _, ok := p.word(value); ok || p.Words != nil || p.parse != nil {
			return ok
		}
		n, err := strconv.ParseInt(value, 10, 64)
		return err == nil && n >= cmp.Or(p.MoreMin, p.Min)
	})
}

func (d IndexTypeDef) paramNames() string {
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
		if lower(word) == lower(value) {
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
func (p Param) read(value string, c Column, s Settings) (string, *Refusal) {
	if word, ok := p.word(value); ok {
		return word, nil
	}
	if p.Words != nil || p.parse != nil {
		return "", refuse(CodeInvalid, fmt.Sprintf("the property %s cannot be %+q", p.Name, clipped(value)), p.advice())
	}
	n, err := strconv.ParseInt(value, 10, 64)
	least, most := cmp.Or(p.MoreMin, p.Min), cmp.Or(p.MoreMax, p.most(s))
	if err != nil || strings.Trim(value, "0123456789") != "" || n < least || n > most {
		if least == most {
			return "", invalid("the property %s must be %s", p.Name, strings.Join(append([]string{strconv.FormatInt(most, 10)}, p.MoreWords...), " or "))
		}
		return "", invalid("the property %s must be a number from %d to %d", p.Name, least, most)
	}
	if p.Divides && int64(c.Dimension)%n != 0 {
		return "", refuse(CodeColumn, fmt.Sprintf("%s %d does not divide dimension %d of column %+q", p.Name, n, c.Dimension, clipped(c.Name)),
			"choose a divisor, or leave it out")
	}
	return strconv.FormatInt(n, 10), nil
}

// standard returns the value where the request gives none.
func (p Param) standard(c Column, s Settings) (string, *Refusal) {
	if p.derive == nil {
		return p.Default, nil
	}
	n := p.derive(c, p.most(s))
	if n == 0 {
		return "", refuse(CodeInvalid, fmt.Sprintf("the property %s is missing, and the number of rows is not known", p.Name),
			fmt.Sprintf("give it; a good value is %s", p.Default))
	}
	return strconv.FormatInt(n, 10), nil
}

// most is the highest value of a number.
func (p Param) most(s Settings) int64 {
	d, ok := findSetting(p.Setting)
	if !ok {
		return p.Max
	}
	n, _ := strconv.ParseInt(d.get(s), 10, 64) // a number's canonical spelling
	return n
}
