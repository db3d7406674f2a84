package lenient

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/value"
)

type pair struct{ key, value *yaml.Node }

// afterComma is the rest of a number with a comma, as in {rows: 100,000}, which YAML takes for a key.
var afterComma = regexp.MustCompile(`^\d`)

// pairs returns the entries of a mapping, with those that it merges.
func (r *reader) pairs(n *yaml.Node, name string, depth int) (own []pair, err error) {
	if r.nodes += len(n.Content); r.nodes > maxNodes || depth > maxDepth {
		return nil, fault(n, "its aliases stand for too much")
	}
	if n.Kind != yaml.MappingNode {
		return nil, wrongForm(n, name, "keys and values")
	}
	var merged []*yaml.Node
	seen := map[string]bool{}
	for entry := range slices.Chunk(n.Content, 2) {
		switch k, v := resolve(entry[0]), resolve(entry[1]); {
		case k.ShortTag() == "!!merge" && v.Kind == yaml.SequenceNode:
			merged = append(merged, v.Content...)
		case k.ShortTag() == "!!merge":
			merged = append(merged, v)
		case n.Style == yaml.FlowStyle && len(own) > 0 && afterComma.MatchString(k.Value) && v.Value == "" && null(v):
			whole := *own[len(own)-1].value
			whole.Value += "," + k.Value
			own[len(own)-1].value = &whole
		case seen[k.Value]:
			return nil, fault(k, "%.80s stands twice; keep one", k.Value)
		default:
			own, seen[k.Value] = append(own, pair{k, v}), true
		}
	}
	for _, m := range merged {
		more, err := r.pairs(resolve(m), name, depth+1)
		if err != nil {
			return nil, err
		}
		for _, p := range more {
			if !seen[p.key.Value] {
				own, seen[p.key.Value] = append(own, p), true
			}
		}
	}
	return own, nil
}

// fieldTypes returns the fields of a struct by their names in JSON.
func fieldTypes(t reflect.Type) map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			types[name] = f.Type
		}
	}
	return types
}

func (r *reader) fields(n *yaml.Node, t reflect.Type, name string) (any, error) {
	isIndex := t == reflect.TypeFor[rule.Index]()
	if word, ok := indexWord(n); ok && isIndex {
		var rule rule.Rule
		if rule.AskFor([]string{word}); len(rule.Indexes) == 1 {
			return rule.Indexes[0], nil
		}
	}
	all, err := r.pairs(n, name, 0)
	if err != nil {
		return nil, err
	}
	types, out := fieldTypes(t), map[string]any{}
	if isIndex {
		types["metric"] = reflect.TypeFor[string]()
	}
	names := slices.Sorted(maps.Keys(types))
	for _, p := range all {
		field, known := value.Word(p.key.Value, names...)
		if !known {
			return nil, unknownField(p.key, names)
		}
		stored, v, err := r.field(p, field, types[field])
		if err != nil {
			return nil, err
		}
		if _, twice := out[stored]; twice {
			return nil, fault(p.key, "%s stands twice, in different case or spelling; keep one", stored)
		}
		out[stored] = v
	}
	if isIndex {
		return out, moveMetric(n, out)
	}
	return out, nil
}

// examples show the form of the fields that people write otherwise.
var examples = map[string]string{
	"the document": `rules: [{tables: "**"}]`,
	"rules":        `rules: [{tables: "**"}]`,
	"tables":       `rules: [{tables: "**"}], with one pattern for each rule`,
	"indexes":      "indexes: [{column: vector}]",
	"set":          "indexes: [{column: vector, set: {metric: cosine}}]",
	"metric":       "indexes: [{column: vector, metric: cosine}]",
	"recall":       "indexes: [{column: vector, recall: 0.95}]",
	"filters":      "indexes: [{column: vector, filters: [tenant]}]",
	"filter":       "indexes: [{column: vector, filters: [tenant]}]",
	"max_size":     "indexes: [{column: vector, max_size: 500MB}]",
	"never":        "never: [WORK, ...], with any of optimize, replace, compact, cleanup, check and verify",
}

// example shows how a field is written, or is empty.
func example(name string) string {
	if own := examples[name]; own != "" {
		return own
	}
	for _, f := range rule.Fields() {
		if f.Name == name {
			return name + ": " + f.Example
		}
	}
	return ""
}

func wrongForm(n *yaml.Node, name, form string) error {
	if right := example(name); right != "" {
		return fault(n, "write it as %s", right)
	}
	return fault(n, "%.80s takes %s", name, form)
}

func unknownField(key *yaml.Node, names []string) error {
	advice := "; there are " + strings.Join(names, ", ")
	switch near := safetext.Nearest(key.Value[:min(len(key.Value), 80)], names); {
	case example(key.Value) != "": // in the wrong place
		advice = "; write it as " + example(key.Value)
	case strings.Contains(key.Value, ":"):
		advice = "; a space is missing after the colon"
	case len(key.Value) < 80 && safetext.EditDistance(key.Value, near) <= 2:
		advice = "; did you mean " + near + "?"
	}
	return fault(key, "unknown field %.80q%s", key.Value, advice)
}
