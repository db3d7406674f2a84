package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// jsonValue is JSON that keeps the order of its fields. Nil is a value that is missing: it can be read, and not changed.
type jsonValue struct {
	key   string       // of a field
	token json.Token   // a scalar, or the delimiter that opens an object or a list
	items []*jsonValue // fields or elements
}

const (
	jsonObject = json.Delim('{')
	jsonList   = json.Delim('[')
)

func encodeJSON(v any, indent string) ([]byte, error) {
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	err := e.Encode(v)
	return out.Bytes(), err
}

func jsonOf(v any) (*jsonValue, error) {
	text, err := encodeJSON(v, "")
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return readJSON(d)
}

func readJSON(d *json.Decoder) (*jsonValue, error) {
	token, err := d.Token()
	v := &jsonValue{token: token}
	if _, nested := token.(json.Delim); err != nil || !nested {
		return v, err
	}
	for d.More() {
		var key json.Token
		if token == jsonObject {
			if key, err = d.Token(); err != nil {
				return nil, err
			}
		}
		item, err := readJSON(d)
		if err != nil {
			return nil, err
		}
		item.key, _ = key.(string)
		v.items = append(v.items, item)
	}
	_, err = d.Token() // the closing delimiter
	return v, err
}

// MarshalJSON writes it.
func (v *jsonValue) MarshalJSON() ([]byte, error) {
	end, nested := map[json.Token]string{jsonObject: "}", jsonList: "]"}[v.token]
	if !nested {
		return encodeJSON(v.token, "")
	}
	parts := make([][]byte, len(v.items))
	for i, item := range v.items {
		var err error
		if parts[i], err = item.MarshalJSON(); err != nil {
			return nil, err
		}
		if v.token == jsonObject {
			key, _ := encodeJSON(item.key, "") // a string
			parts[i] = slices.Concat(key, []byte(":"), parts[i])
		}
	}
	return fmt.Appendf(nil, "%v%s%s", v.token, bytes.Join(parts, []byte(",")), end), nil
}

// MarshalYAML gives the same fields in the same order.
func (v *jsonValue) MarshalYAML() (any, error) { return v.yaml() }

func (v *jsonValue) yaml() (*yaml.Node, error) {
	n := &yaml.Node{Kind: yaml.SequenceNode}
	switch token := v.token.(type) {
	case json.Delim:
		if token == jsonObject {
			n.Kind = yaml.MappingNode
		}
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: token.String()}, nil
	default:
		return n, n.Encode(token) // it quotes what older parsers take for something else than text, such as yes
	}
	for _, item := range v.items {
		pair := []*jsonValue{{token: item.key}, item}
		if n.Kind == yaml.SequenceNode {
			pair = pair[1:]
		}
		for _, part := range pair {
			child, err := part.yaml()
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
	}
	return n, nil
}

// at returns the value at a path of keys with dots between them.
func (v *jsonValue) at(path string) *jsonValue {
	for key := range strings.SplitSeq(path, ".") {
		if v == nil || key == "" {
			break
		}
		i := slices.IndexFunc(v.items, func(item *jsonValue) bool { return item.key == key })
		if i < 0 || v.items[i].token == nil {
			return nil
		}
		v = v.items[i]
	}
	return v
}

// text returns the scalar at a path; empty where there is none.
func (v *jsonValue) text(path string) string {
	if v = v.at(path); v == nil || v.token == jsonObject || v.token == jsonList {
		return ""
	}
	return fmt.Sprint(v.token)
}

func (v *jsonValue) on(path string) bool { return v.text(path) == "true" }

// each returns the elements of the list at a path, or else the one value there.
func (v *jsonValue) each(path string) []*jsonValue {
	switch v = v.at(path); {
	case v == nil:
		return nil
	case v.token == jsonList:
		return v.items
	}
	return []*jsonValue{v}
}

// set gives a field a value: a scalar, a *jsonValue, or a list of these. With a missing value it does nothing.
func (v *jsonValue) set(key string, value any) *jsonValue {
	field := jsonValue{token: value}
	switch value := value.(type) {
	case *jsonValue:
		if value == nil {
			return v
		}
		field = *value
	case []*jsonValue:
		field = jsonValue{token: jsonList, items: value}
	case int:
		field.token = json.Number(fmt.Sprint(value))
	}
	if v == nil {
		return nil
	}
	field.key = key
	if i := slices.IndexFunc(v.items, func(item *jsonValue) bool { return item.key == key }); i >= 0 {
		v.items[i] = &field
	} else {
		v.items = append(v.items, &field)
	}
	return v
}

// add is set for a field that is missing.
func (v *jsonValue) add(key string, value any) *jsonValue {
	if v.at(key) == nil {
		v.set(key, value)
	}
	return v
}

func (v *jsonValue) remove(key string) {
	v.items = slices.DeleteFunc(v.items, func(item *jsonValue) bool { return item.key == key })
}

func newObject() *jsonValue { return &jsonValue{token: jsonObject} }

func newList() *jsonValue { return &jsonValue{token: jsonList} }
