package journal

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/safetext"
)

// maxList bounds every list.
const maxList = 256

var validFields, boundedTexts = checker{rule: validField}, checker{rule: boundedText}

// checkValue checks a value against its type: enums must have a known value, and lists are bounded. An enum may be
// missing if its field is tagged omitzero.
func checkValue(v any) error { return validFields.check(v) }

// checkTexts bounds the texts of a command: by a field's tag max, else by job.MaxName. The texts of a record are not
// bounded: a transition that composes one a little too long must not stop every node.
func checkTexts(c job.Command) error { return boundedTexts.check(c) }

// test returns the path and the fault of the first field in a value that breaks a rule. A nil test has nothing to find.
type test func(reflect.Value) (path, fault string)

// checker applies a rule to every field, also in nested structs. Reading types and tags costs more than the encoding, so
// it is done once for each type.
type checker struct {
	rule  func(reflect.Type, reflect.StructTag) test
	tests sync.Map // by reflect.Type
}

func (c *checker) check(v any) error {
	t := reflect.TypeOf(v)
	known, ok := c.tests.Load(t)
	if !ok {
		known, _ = c.tests.LoadOrStore(t, c.compile(t, ""))
	}
	if run, _ := known.(test); run != nil {
		if path, fault := run(reflect.ValueOf(v)); fault != "" {
			return fmt.Errorf("%s %s", strings.TrimPrefix(path, "."), fault)
		}
	}
	return nil
}

// compile makes a type's test. No stored type contains itself.
func (c *checker) compile(t reflect.Type, tag reflect.StructTag) test {
	var tests []test
	if own := c.rule(t, tag); own != nil {
		tests = append(tests, own)
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		if inner := c.compile(t.Elem(), tag); inner != nil {
			tests = append(tests, ofElements(inner))
		}
	case reflect.Struct:
		for field := range t.Fields() {
			if inner := c.compile(field.Type, field.Tag); inner != nil {
				tests = append(tests, ofField(field, inner))
			}
		}
	default:
	}
	return all(tests)
}

func all(tests []test) test {
	switch len(tests) {
	case 0:
		return nil
	case 1:
		return tests[0]
	}
	return func(v reflect.Value) (path, fault string) {
		for i := 0; i < len(tests) && fault == ""; i++ {
			path, fault = tests[i](v)
		}
		return path, fault
	}
}

func ofElements(inner test) test {
	return func(v reflect.Value) (path, fault string) {
		switch {
		case v.IsNil():
		case v.Kind() == reflect.Pointer:
			return inner(v.Elem())
		default:
			for i := 0; i < v.Len() && fault == ""; i++ {
				path, fault = inner(v.Index(i))
			}
		}
		return path, fault
	}
}

func ofField(field reflect.StructField, inner test) test {
	return func(v reflect.Value) (path, fault string) {
		if path, fault = inner(v.Field(field.Index[0])); fault != "" {
			path = "." + field.Name + path
		}
		return path, fault
	}
}

type validator interface{ Valid() bool }

func validField(t reflect.Type, tag reflect.StructTag) test {
	switch kind := t.Kind(); {
	case kind == reflect.Slice && t != reflect.TypeFor[[]byte](): // MaxSize bounds those
		return func(v reflect.Value) (path, fault string) {
			if v.Len() > maxList {
				fault = fmt.Sprintf("has %d entries, at most %d are allowed", v.Len(), maxList)
			}
			return "", fault
		}
	case (kind == reflect.Uint8 || kind == reflect.String) && t.Implements(reflect.TypeFor[validator]()):
		optional := strings.HasSuffix(tag.Get("cbor"), ",omitzero")
		return func(v reflect.Value) (path, fault string) {
			if optional && v.IsZero() {
				return "", ""
			}
			if e, _ := v.Interface().(validator); !e.Valid() {
				fault = fmt.Sprintf("has no value %v", e)
			}
			return "", fault
		}
	}
	return nil
}

func boundedText(t reflect.Type, tag reflect.StructTag) test {
	if t.Kind() != reflect.String {
		return nil
	}
	limit := safetext.MaxName
	if given := tag.Get("max"); given != "" {
		limit, _ = strconv.Atoi(given)
	}
	return func(v reflect.Value) (path, fault string) {
		if v.Len() > limit {
			fault = fmt.Sprintf("is %d bytes long, at most %d are allowed", v.Len(), limit)
		}
		return "", fault
	}
}
