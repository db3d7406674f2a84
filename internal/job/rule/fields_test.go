package rule

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// someValue returns a value of a type that is not its zero.
func someValue(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	switch {
	case t.Kind() == reflect.Slice:
		v.Set(reflect.Append(v, someValue(t.Elem())))
	case t.Kind() == reflect.Struct:
		v.Field(0).Set(someValue(t.Field(0).Type))
	case t.Kind() == reflect.String:
		v.SetString("x")
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(1).Convert(t))
	}
	return v
}

func TestEveryFieldHasARow(t *testing.T) {
	for _, sf := range reflect.VisibleFields(reflect.TypeFor[Rule]()) {
		if slices.Contains([]string{"Tables", "Implied", "UpdatedAt", "UpdatedBy"}, sf.Name) {
			continue
		}
		key, _, _ := strings.Cut(sf.Tag.Get("json"), ",")
		var r, copied Rule
		reflect.ValueOf(&r).Elem().FieldByIndex(sf.Index).Set(someValue(sf.Type))
		rows := slices.DeleteFunc(slices.Clone(fields), func(f Field) bool { return f.IsDefault(&r) })
		if len(rows) != 1 || !rows[0].hasKey(key) {
			t.Errorf("Rule.%s needs one row in fields.go, with the name %q", sf.Name, key)
			continue
		}
		rows[0].stored.copy(&copied, &r)
		if !reflect.DeepEqual(copied, r) || Same(&r, &Rule{}) {
			t.Errorf("the row %s does not copy and compare Rule.%s", rows[0].Name, sf.Name)
		}
	}
	for _, sf := range reflect.VisibleFields(reflect.TypeFor[Index]()) {
		var x Index
		reflect.ValueOf(&x).Elem().FieldByIndex(sf.Index).Set(someValue(sf.Type))
		if sameIndex(x, Index{}) {
			t.Errorf("sameIndex does not compare Index.%s", sf.Name)
		}
	}
}

// The example of each field is valid, survives its text form and the JSON of an edit, and can be reset.
func TestEveryRowIsComplete(t *testing.T) {
	for _, f := range fields {
		if f.Kind == Nested {
			continue
		}
		t.Run(f.Name, func(t *testing.T) {
			if f.Label == "" || f.Help == "" || f.Kind != List && f.Default == "" || f.Kind != Text && len(f.Choices) == 0 {
				t.Error("it lacks a label, help, a default or choices")
			}
			set := Edit{Rule: Rule{Tables: "lake/t"}}
			if err := set.Set(f, f.Example); err != nil {
				t.Fatal(err)
			}
			r := mustMerge(t, nil, overTheWire(t, set)).Rules[0]
			if f.IsDefault(&r) || !f.OwnColumn && len(f.Describe(&r)) == 0 {
				t.Fatalf("%q is not stored or not shown: %+v", f.Example, r)
			}
			again := Edit{Rule: Rule{Tables: "lake/t"}}
			if err := again.Set(f, f.Format(&r)); err != nil || !Same(&r, &mustMerge(t, nil, again).Rules[0]) {
				t.Errorf("%q does not read back: %v", f.Format(&r), err)
			}
			reset := Edit{Rule: Rule{Tables: "lake/t"}}
			if err := reset.Set(f, ""); err != nil || !f.IsDefault(&mustMerge(t, []Rule{r}, overTheWire(t, reset)).Rules[0]) {
				t.Errorf("empty text does not bring back the default: %v", err)
			}
			if heir := New("lake/t", []Rule{withTables(r, "lake/**")}, nil); len(heir.Lacks(&r)) > 0 {
				t.Errorf("a narrower rule does not inherit %q", heir.Lacks(&r))
			}
		})
	}
}

func withTables(r Rule, tables string) Rule {
	r.Tables = tables
	return r
}

func overTheWire(t *testing.T, e Edit) (got Edit) {
	t.Helper()
	data, err := json.Marshal(e)
	if err == nil {
		err = json.Unmarshal(data, &got)
	}
	if err != nil {
		t.Fatal(err)
	}
	return got
}
