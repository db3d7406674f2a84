package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"

	"github.com/fxamacker/cbor/v2"

	"github.com/lancemaster/lancemaster/internal/job"
)

// MaxSize bounds an encoded command or record, in bytes.
const MaxSize = 1 << 20

// A command begins with its format and its number.
const (
	format     = byte(0xC1)
	lastFormat = byte(0xEF) // the bytes up to this one are kept for other formats
	headerSize = 3
	cborMap    = 5 // the major type of a map
)

var (
	encoder = must(cbor.CoreDetEncOptions().EncMode())
	decoder = must(cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		IndefLength: cbor.IndefLengthForbidden, TagsMd: cbor.TagsForbidden, UTF8: cbor.UTF8DecodeInvalid,
		MaxArrayElements: maxList, MaxMapPairs: maxList, MaxNestedLevels: 16,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options above are constants
	}
	return v
}

// Encode returns a command's bytes. The error is an *InvalidError: what Encode refuses must not be proposed.
func Encode(c job.Command) ([]byte, error) {
	number, ok := numbers[reflect.TypeOf(c)]
	if !ok {
		return nil, &InvalidError{What: fmt.Sprintf("a command of type %T", c), Err: errors.New("it is not in the table of commands")}
	}
	if level := puts(c); level > MaxLevel {
		return nil, &InvalidError{What: c.Name(), Err: fmt.Errorf("this build supports feature level %d, not %d", MaxLevel, level)}
	}
	if err := checkTexts(c); err != nil {
		return nil, &InvalidError{What: c.Name(), Err: err}
	}
	return encode(c.Name(), binary.BigEndian.AppendUint16([]byte{format}, number), c)
}

// EncodeAt is Encode for a journal in which a feature level is in force. It refuses what needs a higher one: masters
// of older builds could not read it, and would stop. That error is a *refuse.Refusal.
func EncodeAt(level int32, c job.Command) ([]byte, error) {
	data, err := Encode(c)
	if err != nil {
		return nil, err
	}
	if refusal := job.CheckLevel(level, c); refusal != nil {
		return nil, refusal
	}
	return data, nil
}

// Decode reads what Encode wrote. The error is an *UnsupportedError or a *CorruptError.
func Decode(data []byte) (job.Command, error) {
	if err := CheckFormat("a command", data); err != nil {
		return nil, err
	}
	if len(data) <= headerSize || data[0] != format {
		return nil, &CorruptError{What: "a command", Err: errors.New("it does not begin as commands do")}
	}
	number := binary.BigEndian.Uint16(data[1:])
	kind, ok := byNumber[number]
	if !ok {
		return nil, &UnsupportedError{What: fmt.Sprintf("command %d", number), Why: "it is not known here"}
	}
	value := reflect.New(reflect.TypeOf(kind))
	if err := decode(kind.Name(), data, headerSize, value.Interface()); err != nil {
		return nil, err
	}
	c, _ := value.Elem().Interface().(job.Command)
	if err := checkTexts(c); err != nil {
		return nil, &CorruptError{What: c.Name(), Err: err}
	}
	return c, inForce(c)
}

// CheckFormat returns an *UnsupportedError for a command or record that begins with the mark of another format.
func CheckFormat(what string, data []byte) error {
	if len(data) == 0 || data[0] <= format || data[0] > lastFormat {
		return nil
	}
	return &UnsupportedError{What: what, Why: fmt.Sprintf("its format, 0x%02X, is unknown", data[0])}
}

// EncodeRecord returns a record's bytes. The error is an *InvalidError.
func EncodeRecord(v any) ([]byte, error) {
	if r := reflect.ValueOf(v); !r.IsValid() || r.Kind() == reflect.Pointer && r.IsNil() {
		return nil, &InvalidError{What: "a record", Err: errors.New("it is nil")}
	}
	return encode(nameOf(v), nil, v)
}

// DecodeRecord reads a record of type T. The error is an *UnsupportedError or a *CorruptError.
func DecodeRecord[T any](data []byte) (T, error) {
	var v T
	if len(data) > 0 && data[0]>>5 != cborMap {
		if err := CheckFormat(nameOf(v), data); err != nil {
			return v, err
		}
	}
	if err := decode(nameOf(v), data, 0, &v); err != nil {
		var none T
		return none, err
	}
	return v, inForce(v)
}

// nameOf names a record by its type: job.Record.
func nameOf(v any) string { return "a " + reflect.TypeOf(v).String() }

func encode(what string, header []byte, v any) ([]byte, error) {
	if err := checkValue(v); err != nil {
		return nil, &InvalidError{What: what, Err: err}
	}
	body, err := encoder.Marshal(v)
	if err == nil && len(header)+len(body) > MaxSize {
		err = fmt.Errorf("it is %d bytes long, at most %d are allowed", len(header)+len(body), MaxSize)
	}
	if err != nil {
		return nil, &InvalidError{What: what, Err: err}
	}
	if len(header) == 0 {
		return body, nil
	}
	return append(header, body...), nil
}

// decode reads the map behind a header and holds it to its one encoding.
func decode(what string, data []byte, header int, into any) error {
	if len(data) > MaxSize {
		return &CorruptError{What: what, Err: fmt.Errorf("it is %d bytes long, at most %d are allowed", len(data), MaxSize)}
	}
	if len(data) <= header || data[header]>>5 != cborMap {
		return &CorruptError{What: what, Err: errors.New("it does not begin as a record does")}
	}
	err := decoder.Unmarshal(data[header:], into)
	if errors.As(err, new(*cbor.UnknownFieldError)) {
		// New fields have the highest numbers, so the level has been read.
		if newer := inForce(reflect.ValueOf(into).Elem().Interface()); newer != nil {
			return newer
		}
		return &UnsupportedError{What: what, Why: "it has a field that is not known here"}
	}
	if err != nil {
		return &CorruptError{What: what, Err: err}
	}
	again, err := encode(what, bytes.Clone(data[:header]), into)
	if err == nil && !bytes.Equal(again, data) {
		err = errors.New("its bytes are not those that encode its content")
	}
	if err != nil {
		return &CorruptError{What: what, Err: err}
	}
	return nil
}

// puts returns the feature level that a command or the cluster's record puts in force, or 0.
func puts(v any) int32 {
	switch v := v.(type) {
	case job.Form:
		return v.Level
	case job.RaiseLevel:
		return v.Level
	case job.Cluster:
		return v.Level
	}
	return 0
}

// inForce stops a node where a level begins that it does not know: what follows may be unreadable here.
func inForce(v any) error {
	if level := puts(v); level > MaxLevel {
		return &UnsupportedError{What: nameOf(v), Why: fmt.Sprintf("feature level %d is in force", level)}
	}
	return nil
}
