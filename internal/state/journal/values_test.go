package journal

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/lancemaster/lancemaster/internal/job"
	"github.com/lancemaster/lancemaster/internal/job/authz"
	"github.com/lancemaster/lancemaster/internal/job/catalog"
	"github.com/lancemaster/lancemaster/internal/job/indextype"
	"github.com/lancemaster/lancemaster/internal/job/mutation"
	"github.com/lancemaster/lancemaster/internal/job/rule"
	"github.com/lancemaster/lancemaster/internal/job/usage"
)

// source chooses the leaves of a generated value. What higher levels add to a type
// stays at its zero unless the source is of type upTo.
type source interface {
	text(path string) string
	number(path string, bits int) int64
	pick(path string, n int) int
	// size is how many elements a list gets, and whether a pointer is set.
	size(path string) int
}

// enums are the valid numbers of each enum, so that a generated value is valid.
var enums = map[reflect.Type][]uint64{}

func enum[E ~uint8](valid func(E) bool) {
	var numbers []uint64
	for n := range 256 {
		if valid(E(n)) {
			numbers = append(numbers, uint64(n))
		}
	}
	enums[reflect.TypeFor[E]()] = numbers
}

func init() {
	enum(job.State.Valid)
	enum(job.RefreshState.Valid)
	enum(mutation.Kind.Valid)
	enum(job.ResultCode.Valid)
	enum(job.Reason.Valid)
	enum(job.Proof.Valid)
	enum(job.SnapshotSource.Valid)
	enum(job.BackendState.Valid)
	enum(authz.Role.Valid)
}

// words are the values of the enums that are texts.
var words = map[reflect.Type][]string{
	reflect.TypeFor[indextype.Type]():        {string(indextype.IVFPQ), string(indextype.BTree), string(indextype.Bitmap), string(indextype.Inverted), ""},
	reflect.TypeFor[catalog.RefresherKind](): {string(catalog.RefresherNone), string(catalog.RefresherHTTP), string(catalog.RefresherDoris)},
}

// fill sets every field of v by reflection. So the tests fail when the codec forgets a new field.
func fill(s source, path string, v reflect.Value) {
	if words, ok := words[v.Type()]; ok {
		v.SetString(words[s.pick(path, len(words))])
		return
	}
	if numbers, ok := enums[v.Type()]; ok {
		v.SetUint(numbers[s.pick(path, len(numbers))])
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for _, f := range pinnedFields(v.Type()) {
			field := v.FieldByIndex(f.Index)
			name := path + "." + f.Name
			if f.Name != "Header" && job.FieldLevel(f) > levelOf(s) {
				continue
			}
			if strings.HasSuffix(name, ".Level") {
				field.SetInt(1) // a higher one is refused
				continue
			}
			fill(s, name, field)
			if limit, err := strconv.Atoi(f.Tag.Get("max")); err == nil && field.Kind() == reflect.String && field.Len() > limit {
				field.SetString(field.String()[:limit])
			}
		}
	case reflect.Pointer:
		if s.size(path) > 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(s, path, v.Elem())
		}
	case reflect.Slice:
		for n := range s.size(path) {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			fill(s, fmt.Sprintf("%s[%d]", path, n), v.Index(n))
		}
	case reflect.Array:
		for n := range v.Len() {
			fill(s, fmt.Sprintf("%s[%d]", path, n), v.Index(n))
		}
	case reflect.String:
		v.SetString(s.text(path))
	case reflect.Bool:
		v.SetBool(s.pick(path, 2) == 1)
	case reflect.Int32, reflect.Int64:
		v.SetInt(s.number(path, v.Type().Bits()))
	case reflect.Float64:
		v.SetFloat(float64(s.number(path, 32)) / 1000)
	case reflect.Uint8, reflect.Uint64:
		v.SetUint(uint64(s.number(path, v.Type().Bits())) & (1<<v.Type().Bits() - 1))
	default:
		panic(fmt.Sprintf("no way to fill %s of type %s", path, v.Type()))
	}
}

// pinnedFields lists a struct's fields as the golden files do. A job's options stand among the others, by their numbers.
func pinnedFields(t reflect.Type) []reflect.StructField {
	if t != reflect.TypeFor[job.Spec]() {
		return slices.Collect(t.Fields())
	}
	number := func(f reflect.StructField) int {
		text, _, _ := strings.Cut(f.Tag.Get("cbor"), ",")
		n, _ := strconv.Atoi(text)
		return n
	}
	fields := slices.DeleteFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return f.Anonymous })
	slices.SortFunc(fields, func(a, b reflect.StructField) int { return number(a) - number(b) })
	return fields
}

// full makes every field different from its zero, and from its neighbours'.
type full struct{ n int64 }

func (f *full) text(path string) string { return path[strings.LastIndexByte(path, '.')+1:] }

func (f *full) number(_ string, bits int) int64 {
	f.n++
	if bits == 8 {
		return f.n%255 + 1
	}
	return 1000 + f.n
}

func (f *full) pick(_ string, n int) int {
	if n == 2 {
		return 1 // true
	}
	return min(1, n-1)
}
func (f *full) size(string) int { return 2 }

// upTo is a source for the fields of all levels up to one.
type upTo struct {
	level int32
	source
}

func levelOf(s source) int32 {
	if s, ok := s.(upTo); ok {
		return s.level
	}
	return 1
}

// least leaves everything at its zero that may be.
type least struct{}

func (least) text(string) string       { return "" }
func (least) number(string, int) int64 { return 0 }
func (least) pick(string, int) int     { return 0 }
func (least) size(string) int          { return 0 }

// as is a type assertion that says what it met instead.
func as[T any](v any) T {
	t, ok := v.(T)
	if !ok {
		panic(fmt.Sprintf("%T is no %s", v, reflect.TypeFor[T]()))
	}
	return t
}

// subject is one type that is encoded, as the tests see it.
type subject struct {
	name   string // "command CANCEL", "record Member"
	zero   any
	encode func(any) ([]byte, error)
	decode func([]byte) (any, error)
}

func recordSubject[D any]() subject {
	var zero D
	return subject{
		name: "record " + reflect.TypeFor[D]().Name(), zero: zero, encode: EncodeRecord,
		decode: func(b []byte) (any, error) { return DecodeRecord[D](b) },
	}
}

func commandSubject(c job.Command) subject {
	return subject{
		name: "command " + c.Name(), zero: c,
		encode: func(v any) ([]byte, error) { return Encode(as[job.Command](v)) },
		decode: func(b []byte) (any, error) { return Decode(b) },
	}
}

func subjects() []subject {
	list := []subject{
		recordSubject[job.Record](), recordSubject[job.Event](), recordSubject[catalog.Catalog](), recordSubject[job.Backend](),
		recordSubject[job.Cluster](), recordSubject[job.SettingChange](), recordSubject[job.Member](), recordSubject[job.Token](),
		recordSubject[rule.Rule](), recordSubject[job.RuleChange](), recordSubject[job.TableRecord](), recordSubject[usage.Table](),
	}
	for _, c := range commands[1:] {
		list = append(list, commandSubject(c))
	}
	return list
}

func (s subject) isCommand() bool { return strings.HasPrefix(s.name, "command ") }

// make makes a value of the subject's type.
func (s subject) make(from source) any {
	v := reflect.New(reflect.TypeOf(s.zero)).Elem()
	fill(from, s.name, v)
	return v.Interface()
}
