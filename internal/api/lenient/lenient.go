// Package lenient rewrites JSON, as people write it, into the canonical JSON of a Go type. The type says which kind of
// value each field has, and package value parses it.
package lenient

import (
	"bytes"
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/value"
)

// Error says which part of a document cannot be read.
type Error struct {
	Path string // as .rules[0].lag, in the document's own spelling
	Err  error
}

func (e *Error) Error() string {
	return strings.TrimPrefix(fmt.Sprintf("%.200s: %v", strings.TrimPrefix(e.Path, "."), e.Err), ": ")
}

var (
	errNoObject = errors.New("write keys and values here")
	errNoScalar = errors.New("write a single value here")
)

// Rewrite returns the canonical form of a JSON document. The error for valid JSON is an *Error.
func Rewrite(document []byte, t reflect.Type) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(document))
	decoder.UseNumber()
	var given any
	if err := decoder.Decode(&given); err != nil {
		return nil, err
	}
	canonical, err := read(given, t, "")
	if err != nil {
		return nil, err
	}
	return jsonv2.Marshal(canonical)
}

// at gives an error its path, unless it has one.
func at(path string, err error) error {
	if err == nil || errors.As(err, new(*Error)) {
		return err
	}
	return &Error{path, err}
}

// read returns the canonical form of a decoded value.
func read(given any, t reflect.Type, path string) (canonical any, err error) {
	isText := reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	switch {
	case given == nil:
	case t.Kind() == reflect.Pointer:
		canonical, err = read(given, t.Elem(), path)
	case t == reflect.TypeFor[rule.Index]():
		canonical, err = index(given, path)
	case t.Kind() == reflect.Struct && !isText:
		canonical, err = object(given, t, path)
	case t.Kind() == reflect.Slice && !isText:
		canonical, err = list(given, t.Elem(), path)
	case t.Kind() == reflect.Map:
		canonical, err = texts(given)
	default:
		canonical, err = scalar(given, t)
	}
	return canonical, at(path, err)
}

// knownFields caches fieldsOf, since a list can have a thousand objects of one type.
var knownFields sync.Map

// fieldsOf returns the sorted JSON names of a struct's fields, and their types. The caller must not change them.
func fieldsOf(t reflect.Type) ([]string, map[string]reflect.Type) {
	type fields struct {
		names []string
		types map[string]reflect.Type
	}
	cached, _ := knownFields.Load(t)
	if known, ok := cached.(fields); ok {
		return known.names, known.types
	}
	types := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name != "" && name != "-" {
			types[name] = f.Type
		}
	}
	names := slices.Sorted(maps.Keys(types))
	knownFields.Store(t, fields{names, types})
	return names, types
}

func object(given any, t reflect.Type, path string) (map[string]any, error) {
	members, ok := given.(map[string]any)
	if !ok {
		return nil, errNoObject
	}
	names, types := fieldsOf(t)
	canonical := map[string]any{}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		place := path + "." + key
		name, known := value.Word(key, names...)
		if !known {
			return nil, at(place, unknownField(key, names))
		}
		name, v, err := field(members[key], name, types[name], place)
		if err != nil {
			return nil, at(place, err)
		}
		if _, twice := canonical[name]; twice {
			return nil, at(place, fmt.Errorf("%s is given twice, in different spellings; keep one", name))
		}
		canonical[name] = v
	}
	return canonical, nil
}

func unknownField(key string, names []string) error {
	const longest = 80
	key = key[:min(len(key), longest)]
	near := safetext.Nearest(key, names)
	if safetext.EditDistance(key, near) <= 2 {
		return fmt.Errorf("unknown field; did you mean %s?", near)
	}
	return fmt.Errorf("unknown field; there are %s", strings.Join(names, ", "))
}

// list reads a list, or its only item.
func list(given any, of reflect.Type, path string) ([]any, error) {
	items, isList := given.([]any)
	if !isList {
		item, err := read(given, of, path)
		return []any{item}, err
	}
	for i := range items {
		item, err := read(items[i], of, fmt.Sprintf("%s[%d]", path, i))
		if err != nil {
			return nil, err
		}
		items[i] = item
	}
	return items, nil
}

// texts reads a map of strings, such as properties or settings. A number, a boolean or a list stands for its JSON.
func texts(given any) (map[string]any, error) {
	members, ok := given.(map[string]any)
	if !ok {
		return nil, errNoObject
	}
	for _, key := range slices.Sorted(maps.Keys(members)) {
		switch member := members[key].(type) {
		case nil, string:
		case map[string]any:
			return nil, fmt.Errorf("%.80q takes a single value", key)
		default:
			text, err := json.Marshal(member)
			if err != nil {
				return nil, err
			}
			members[key] = string(text)
		}
	}
	return members, nil
}

// scalarText returns a string, a number or a boolean as it was written.
func scalarText(given any) (text string, ok bool) {
	switch given.(type) {
	case string, json.Number, bool:
		return fmt.Sprint(given), true
	}
	return "", false
}

func scalar(given any, t reflect.Type) (any, error) {
	text, ok := scalarText(given)
	_, isString := given.(string)
	target := reflect.New(t)
	unmarshaler, isText := target.Interface().(encoding.TextUnmarshaler)
	switch {
	case !ok:
		return nil, errNoScalar
	case t == reflect.TypeFor[times.Duration]() && given == json.Number("0"): // it would silently be the default
		return nil, errors.New("it cannot be 0; leave it out for the default")
	case isText:
		return text, unmarshaler.UnmarshalText([]byte(text))
	case t.Kind() == reflect.Bool:
		return value.Bool(text)
	case t.Kind() == reflect.String && !isString:
		return nil, errors.New("write a string here, in quotes")
	case !isString && strings.Trim(text, "0123456789") == "": // it is canonical, and may exceed an int64
		return given, nil
	case target.Elem().CanInt(), target.Elem().CanUint():
		return value.Count(text)
	case target.Elem().CanFloat() && isString:
		return value.Number(text)
	}
	return given, nil
}
