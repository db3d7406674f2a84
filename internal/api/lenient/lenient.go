// Package lenient turns a request or a file of rules, as people write it, into the JSON that its Go type reads. The type
// says which kind of value each field has, and package value reads it.
package lenient

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/lancemaster/lancemaster/internal/api/yamlfile"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// ValueError says that a field has the right form, but a value that cannot be read.
type ValueError struct {
	Line  int
	Field string
	Err   error
}

func (e *ValueError) Error() string { return e.Field + ": " + e.Err.Error() }

// Request rewrites a JSON body for a type. A body that the type reads as it is, or that has a wrong form, is returned as it
// is. The error is a *ValueError.
func Request(body []byte, t reflect.Type) ([]byte, error) {
	if json.Unmarshal(body, reflect.New(t).Interface()) == nil {
		return body, nil
	}
	top, ok := yamlfile.FromJSON(body)
	if !ok {
		return body, nil
	}
	rewritten, err := (&reader{}).json(top, t)
	if err != nil && !errors.As(err, new(*ValueError)) {
		return body, nil
	}
	return rewritten, err
}

// Decode reads a document of a file into what v points to. The error is a *yamlfile.Error.
func Decode(top *yaml.Node, v any) error {
	text, err := (&reader{file: true}).json(top, reflect.TypeOf(v))
	if bad, ok := errors.AsType[*ValueError](err); ok {
		return &yamlfile.Error{Line: bad.Line, Message: bad.Error()}
	}
	if err == nil {
		if err = json.Unmarshal(text, v); err != nil {
			return fault(top, "%v", err)
		}
	}
	return err
}

// Bounds on what aliases may multiply a document to.
const (
	maxNodes = 1 << 20
	maxDepth = 32
)

type reader struct {
	file  bool // any scalar may stand for a text
	nodes int
}

func fault(n *yaml.Node, format string, args ...any) error {
	return &yamlfile.Error{Line: n.Line, Message: fmt.Sprintf(format, args...)}
}

func (r *reader) json(top *yaml.Node, t reflect.Type) ([]byte, error) {
	tree, err := r.read(top, t, "the document")
	if err != nil {
		return nil, err
	}
	return json.Marshal(tree)
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func null(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

// read returns what JSON has for a node, in a field of some name and type.
func (r *reader) read(n *yaml.Node, t reflect.Type, name string) (any, error) {
	if r.nodes++; r.nodes > maxNodes {
		return nil, fault(n, "its aliases stand for too much")
	}
	for n = resolve(n); t.Kind() == reflect.Pointer; {
		t = t.Elem()
	}
	_, textual := reflect.New(t).Interface().(encoding.TextUnmarshaler)
	switch {
	case null(n):
		return json.RawMessage("null"), nil
	case textual:
	case t.Kind() == reflect.Struct:
		return r.fields(n, t, name)
	case t.Kind() == reflect.Slice:
		return r.list(n, t.Elem(), name)
	case t.Kind() == reflect.Map:
		return r.texts(n, name)
	}
	if n.Kind != yaml.ScalarNode || !r.file && t.Kind() == reflect.String && n.Style == 0 {
		return nil, wrongForm(n, name, "a single value")
	}
	v, err := scalar(n, t, name)
	if err != nil {
		return nil, &ValueError{n.Line, name, err}
	}
	return v, nil
}

func scalar(n *yaml.Node, t reflect.Type, name string) (any, error) {
	target := reflect.New(t)
	if u, ok := target.Interface().(encoding.TextUnmarshaler); ok {
		if t == reflect.TypeFor[times.Duration]() && n.Style == 0 && n.Value == "0" { // it would silently be the default
			return nil, errors.New("it cannot be 0; leave it out for the default")
		}
		return n.Value, u.UnmarshalText([]byte(n.Value))
	}
	switch v := target.Elem(); {
	case t.Kind() == reflect.Bool:
		return value.Bool(n.Value)
	case v.CanInt(), v.CanUint():
		return value.Count(n.Value)
	case v.CanFloat() && shares[name]:
		return value.Share(n.Value)
	case v.CanFloat():
		if n.Style == 0 && json.Valid([]byte(n.Value)) {
			return json.RawMessage(n.Value), nil
		}
		return value.Number(n.Value)
	}
	return n.Value, nil
}

func (r *reader) list(n *yaml.Node, of reflect.Type, name string) (any, error) {
	items := n.Content
	switch {
	case n.Kind == yaml.ScalarNode && of == reflect.TypeFor[rule.Index]():
		items = nil
		for word := range strings.SplitSeq(n.Value, ",") {
			items = append(items, &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: word, Line: n.Line})
		}
	case n.Kind != yaml.SequenceNode: // one item needs no brackets
		items = []*yaml.Node{n}
	}
	out := make([]any, len(items))
	for i, item := range items {
		var err error
		if out[i], err = r.read(item, of, name); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// texts reads a mapping to texts, such as properties or settings. Numbers, booleans and lists stand for their text.
func (r *reader) texts(n *yaml.Node, name string) (map[string]*string, error) {
	all, err := r.pairs(n, name, 0)
	out := map[string]*string{}
	for _, p := range all {
		text := p.value.Value
		switch p.value.Kind {
		case yaml.MappingNode:
			return nil, wrongForm(p.value, p.key.Value, "a single value")
		case yaml.SequenceNode:
			items, err := r.list(p.value, reflect.TypeFor[string](), p.key.Value)
			if err != nil {
				return nil, err
			}
			list, _ := json.Marshal(items) //nolint:errchkjson // texts always encode
			text = string(list)
		default:
		}
		if out[p.key.Value] = &text; null(p.value) {
			out[p.key.Value] = nil
		}
	}
	return out, err
}
