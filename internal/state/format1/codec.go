package format1

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/lancemaster/lancemaster/internal/job/times"
	"github.com/lancemaster/lancemaster/internal/state/journal"
)

// A command or record of format 1 is a mark, its feature level and its kind in two bytes each, and a struct in Thrift's
// compact protocol. Field n of that struct is the nth field of today's type, in the order of the CBOR keys.
const (
	commandMark = 0xC1 // as today
	recordMark  = 0xD1
	headSize    = 5
)

// isCommand looks at the upper byte of the kind, where today's commands begin their map.
func isCommand(data []byte) bool {
	return len(data) > headSize && data[0] == commandMark && data[3] == 0
}

func isRecord(data []byte) bool { return len(data) > headSize && data[0] == recordMark }

// decode reads a command or record. kinds has a value of each type, by its number.
func decode(what string, data []byte, kinds []any) (any, error) {
	level, kind := binary.BigEndian.Uint16(data[1:]), int(binary.BigEndian.Uint16(data[3:]))
	if level != 1 || kind == 0 || kind >= len(kinds) {
		return nil, &journal.UnsupportedError{What: what, Why: fmt.Sprintf("format 1 has no kind %d at feature level %d", kind, level)}
	}
	rest := &thrift.TMemoryBuffer{Buffer: bytes.NewBuffer(data[headSize:])}
	r := reader{thrift.NewTCompactProtocolConf(rest, &thrift.TConfiguration{MaxMessageSize: journal.MaxSize})}
	value := reflect.New(reflect.TypeOf(kinds[kind])).Elem()
	err := r.read(context.Background(), thrift.STRUCT, value)
	if err == nil && rest.Len() > 0 {
		err = errors.New("something follows its end")
	}
	if err != nil {
		return nil, &journal.CorruptError{What: what, Err: err}
	}
	return value.Interface(), nil
}

type reader struct{ *thrift.TCompactProtocol }

func (r reader) read(ctx context.Context, wire thrift.TType, v reflect.Value) error {
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return r.read(ctx, wire, v.Elem())
	case wire == thrift.STRUCT && kind == reflect.Struct:
		return r.readStruct(ctx, v)
	case wire == thrift.LIST && kind == reflect.Slice:
		return r.readList(ctx, v)
	case wire == thrift.BOOL && kind == reflect.Bool:
		b, err := r.ReadBool(ctx)
		v.SetBool(b)
		return err
	case wire == thrift.STRING && kind == reflect.String:
		s, err := r.ReadString(ctx)
		v.SetString(s)
		return err
	case wire == thrift.STRING && kind == reflect.Array:
		b, err := r.ReadBinary(ctx)
		if copy(v.Bytes(), b); err == nil && len(b) != v.Len() {
			err = fmt.Errorf("a hash has %d bytes", len(b))
		}
		return err
	case wire == thrift.I32, wire == thrift.I64: // both are zigzag varints
		n, err := r.ReadI64(ctx)
		return cmp.Or(err, setNumber(v, n))
	}
	return fmt.Errorf("it has a %s in place of a %s", wire, v.Type())
}

func setNumber(v reflect.Value, n int64) error {
	const mostMillis = math.MaxInt64 / int64(time.Millisecond)
	switch {
	case v.Type() == reflect.TypeFor[times.Duration]():
		v.SetInt(min(max(n, -mostMillis), mostMillis) * int64(time.Millisecond))
	case v.CanInt() && !v.OverflowInt(n):
		v.SetInt(n)
	case v.CanUint() && !v.OverflowUint(uint64(n)):
		v.SetUint(uint64(n))
	default:
		return fmt.Errorf("%d is no %s", n, v.Type())
	}
	return nil
}

func (r reader) readList(ctx context.Context, v reflect.Value) error {
	wire, n, err := r.ReadListBegin(ctx)
	for i := 0; i < n && err == nil; i++ {
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		err = r.read(ctx, wire, v.Index(i))
	}
	return err
}

func (r reader) readStruct(ctx context.Context, v reflect.Value) error {
	fields := fieldsOf(v.Type())
	if _, err := r.ReadStructBegin(ctx); err != nil {
		return err
	}
	for {
		_, wire, id, err := r.ReadFieldBegin(ctx)
		switch {
		case err != nil:
			return err
		case wire == thrift.STOP:
			return r.ReadStructEnd(ctx)
		case id < 1 || int(id) > len(fields):
			return fmt.Errorf("%s has no field %d", v.Type(), id)
		}
		if err := r.read(ctx, wire, v.FieldByIndex(fields[id-1].Index)); err != nil {
			return err
		}
	}
}

var fieldsByType sync.Map

// fieldsOf returns a type's fields in the order of their keys. An embedded struct counts as one.
func fieldsOf(t reflect.Type) []reflect.StructField {
	known, _ := fieldsByType.Load(t)
	fields, ok := known.([]reflect.StructField)
	if !ok {
		fields = slices.DeleteFunc(slices.Collect(t.Fields()), func(f reflect.StructField) bool { return !f.IsExported() })
		slices.SortFunc(fields, func(a, b reflect.StructField) int { return cmp.Compare(keyOf(a), keyOf(b)) })
		fieldsByType.Store(t, fields)
	}
	return fields
}

func keyOf(f reflect.StructField) int {
	if f.Anonymous {
		f = f.Type.Field(0)
	}
	number, _, _ := strings.Cut(f.Tag.Get("cbor"), ",")
	key, _ := strconv.Atoi(number)
	return key
}
