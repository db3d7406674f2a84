package lenient

import (
	"errors"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Some fields take more than their type says. A name means the same in all requests.

// shares are the fields that may be given in percent.
var shares = map[string]bool{"recall": true, "rows_share": true}

// insteadOfZero has what people may mean by a zero that would be stored as the default. Programs, which write JSON, mean the default.
var insteadOfZero = map[string]string{
	"lag": "10s", "rows": "1", "rows_share": "rows: 1", "recall": "a target, as 0.9", "max_size": "a size, as 2GB",
	"keep_versions": "a short time, as 1h", "verify": "never: [verify]", "verify_bytes": "never: [verify]", "erase_within": "a time, as 30d",
}

var zero = regexp.MustCompile(`^0[^1-9]*$`)

// field reads one field, and returns the name under which JSON has it.
func (r *reader) field(p pair, name string, t reflect.Type) (stored string, v any, err error) {
	n := p.value
	switch single := n.Kind == yaml.ScalarNode && !null(n); {
	case name == "set" && !null(n):
		v, err = r.parameters(n)
		return name, v, err
	case single && insteadOfZero[name] != "" && zero.MatchString(n.Value) && p.key.Style != yaml.DoubleQuotedStyle:
		err = errors.New("it cannot be 0; leave it out for the default, or write " + insteadOfZero[name])
	case single && name == "rows":
		var rule rule.Rule
		if err = rule.SetRows(n.Value); rule.RowsShare != 0 {
			return "rows_share", rule.RowsShare, nil
		}
		v = rule.Rows
	case single && name == "hours":
		rule := rule.Rule{Hours: n.Value}
		err = rule.Respell()
		v = rule.Hours
	case single && (name == "max_size" || name == "verify_bytes"):
		v, err = size(p)
	default:
		v, err = r.read(n, t, name)
		return name, v, err
	}
	if err != nil {
		return "", nil, &ValueError{n.Line, name, err}
	}
	return name, v, nil
}

// size reads a size. A number in JSON counts bytes, however small it is: programs write it so.
func size(p pair) (int64, error) {
	if p.value.Value == "0" || p.key.Style == yaml.DoubleQuotedStyle && p.value.Style == 0 && !value.HasUnit(p.value.Value) {
		return value.Count(p.value.Value)
	}
	return value.Size(p.value.Value)
}

// moveMetric puts the field metric of an index among its parameters, where rules keep it.
func moveMetric(n *yaml.Node, index map[string]any) error {
	metric, given := index["metric"].(string)
	delete(index, "metric")
	if !given {
		return nil
	}
	set, _ := index["set"].([]string)
	if indextype.PairsToProperties(set)["metric"] != "" {
		return fault(n, "metric stands twice, once in set; keep one")
	}
	index["set"] = append(set, "metric="+metric)
	return nil
}

// indexWord returns COLUMN or COLUMN:TYPE for an index that is written as a word, or as COLUMN: TYPE.
func indexWord(n *yaml.Node) (string, bool) {
	if n.Kind != yaml.MappingNode || len(n.Content) != 2 {
		return n.Value, n.Kind == yaml.ScalarNode
	}
	column, kind := n.Content[0].Value, n.Content[1].Value
	_, isField := value.Word(column, slices.Collect(maps.Keys(fieldTypes(reflect.TypeFor[rule.Index]())))...)
	_, isType := indextype.Parse(indextype.Spell(kind))
	return column + ":" + kind, isType && !isField
}

// nextParameter is where a further KEY=VALUE begins in a text with several.
var nextParameter = regexp.MustCompile(`[,; ]+(\w+ ?=)`)

// parameters reads those of an index: a mapping, a text, or a list of either.
func (r *reader) parameters(n *yaml.Node) (set []string, err error) {
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = n.Content
	}
	for _, item := range items {
		var more []string
		switch item = resolve(item); {
		case item == n && n.Kind == yaml.ScalarNode:
			more = strings.Split(nextParameter.ReplaceAllString(item.Value, "\x00$1"), "\x00")
		case item.Kind == yaml.ScalarNode:
			more = []string{item.Value}
		default:
			given, err := r.texts(item, "set")
			if err != nil {
				return nil, err
			}
			for _, key := range slices.Sorted(maps.Keys(given)) {
				if given[key] == nil {
					return nil, wrongForm(item, "set", "")
				}
				more = append(more, key+"="+*given[key])
			}
		}
		rule := rule.Rule{Indexes: []rule.Index{{Set: more}}}
		if err := rule.Respell(); err != nil {
			return nil, &ValueError{item.Line, "set", err}
		}
		set = append(set, rule.Indexes[0].Set...)
	}
	return set, nil
}
